package leased

import (
	"context"
	"errors"
	"os"
	"syscall"
	"time"
)

// processPulse is the time between two looks at a process that is no child.
const processPulse = 200 * time.Millisecond

// IsRunning reports whether there is a process with this id.
func IsRunning(pid int) bool { return !hasEnded(pid, 0) }

// AwaitProcess waits until a process ends that need not be a child. A later process with the same id is another one, where the system says when
// it was started.
func AwaitProcess(ctx context.Context, pid int) error {
	since, _ := startOf(pid)
	pulse := time.NewTicker(processPulse)
	defer pulse.Stop()
	for !hasEnded(pid, since) {
		select {
		case <-pulse.C:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}

// isGone reports whether the system knows no process with this id.
func isGone(pid int) bool {
	p, err := os.FindProcess(pid)
	if err != nil {
		return true
	}
	defer func() { _ = p.Release() }()
	return errors.Is(p.Signal(syscall.Signal(0)), os.ErrProcessDone)
}
