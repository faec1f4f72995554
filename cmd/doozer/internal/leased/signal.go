package leased

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"syscall"
)

// A SignalError is the cause of a context that a signal has cancelled.
type SignalError struct{ Signal syscall.Signal }

func (e SignalError) Error() string { return fmt.Sprintf("ended by signal: %v", e.Signal) }

// Status returns the exit status that a shell reports for this signal.
func (e SignalError) Status() int { return 128 + int(e.Signal) }

// IsInterrupted reports whether SIGINT has cancelled a context of [UntilSignal].
func IsInterrupted(ctx context.Context) bool {
	return errors.Is(context.Cause(ctx), SignalError{syscall.SIGINT})
}

// UntilSignal returns a context that the first SIGINT, SIGTERM, SIGHUP or SIGQUIT cancels, with a SignalError as
// its cause. So waits end, and children too. A second signal has its default effect.
//
// SIGPIPE is caught rather than ignored, since children inherit ignored signals. A write to a closed pipe then
// returns an error.
func UntilSignal(parent context.Context) context.Context {
	ctx, cancel := context.WithCancelCause(parent)
	ended := make(chan os.Signal, 1)
	signal.Notify(ended, heeded(syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT)...)
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
	go func() {
		s := <-ended
		signal.Stop(ended)
		cancel(SignalError{s.(syscall.Signal)})
	}()
	return ctx
}

// heeded returns the signals without SIGHUP if doozer has to ignore that, because nohup has started it.
func heeded(signals ...os.Signal) []os.Signal {
	return slices.DeleteFunc(slices.Clone(signals), func(s os.Signal) bool { return s == syscall.SIGHUP && signal.Ignored(s) })
}
