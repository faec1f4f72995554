package turns

import (
	"context"
	"sync/atomic"
	"time"
)

const (
	// overloadWait is the wait of a request that shows an overload. A node that is merely busy has shorter ones.
	overloadWait = 50 * time.Millisecond

	// shortSlice is the length of a time slice under overload. A renewal waits for one slice at each hop.
	shortSlice = time.Millisecond

	// longSlice is the length up to which slices double otherwise. Short slices cost a quarter of the throughput.
	longSlice = 100 * time.Millisecond

	// maxPause limits the pause after a process has stood still.
	maxPause = 500 * time.Millisecond
)

// Slices lets small requests begin during time slices. Between two slices, a processor serves the connections that
// are ready. So under overload the requests wait here, oldest first, and not in the run queue, where members and
// renewals would wait behind them.
type Slices interface {
	// IsOver reports whether the current slice has ended, so that Wait would block.
	IsOver() bool

	// Wait returns when a request may begin. It returns the error of ctx if the client leaves during the wait.
	Wait(ctx context.Context) error
}

type timeSlices struct {
	pauses  bool // see NewSlicesWithPauses
	origin  time.Time
	end     atomic.Int64 // of the current slice, as the time since origin
	waiting atomic.Int32
	first   chan struct{} // the oldest waiter has an element in it
	length  time.Duration // of the current slice; only the oldest waiter uses it
}

// NewSlices returns the slices of one port. They need no goroutine.
func NewSlices() Slices { return newSlices(false) }

// NewSlicesWithPauses is for requests that take much longer than a short slice. Under overload, the port pauses for as
// long as they have overrun their slice. So it takes at most half of the time.
func NewSlicesWithPauses() Slices { return newSlices(true) }

func newSlices(pauses bool) *timeSlices {
	s := &timeSlices{pauses: pauses, origin: time.Now(), first: make(chan struct{}, 1), length: longSlice}
	s.end.Store(int64(longSlice))
	return s
}

// IsOver implements [Slices].
func (s *timeSlices) IsOver() bool { return int64(time.Since(s.origin)) >= s.end.Load() }

// Wait implements [Slices].
func (s *timeSlices) Wait(ctx context.Context) error {
	if !s.IsOver() {
		return nil
	}
	arrived := time.Now()
	s.waiting.Add(1)
	defer s.waiting.Add(-1)
	select {
	case s.first <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	if s.IsOver() {
		s.beginNext(arrived)
	}
	<-s.first // the next waiter runs when a processor is free
	return ctx.Err()
}

// beginNext begins a slice for the oldest waiter.
func (s *timeSlices) beginNext(arrived time.Time) {
	var y yielder
	y.yield()
	y.close()
	s.length = nextLength(s.length, time.Since(arrived), s.waiting.Load())
	if s.pauses && s.length == shortSlice {
		overrun := time.Since(s.origin) - time.Duration(s.end.Load())
		<-time.After(min(overrun, time.Since(arrived), maxPause))
	}
	s.end.Store(int64(time.Since(s.origin) + s.length))
}

// nextLength never slows a single client down: its wait is for other work, and it cannot fill the run queue.
func nextLength(length, waited time.Duration, waiting int32) time.Duration {
	if waited >= overloadWait && waiting > 1 {
		return shortSlice
	}
	return min(2*length, longSlice)
}
