package leased

import (
	"context"
	"time"

	"github.com/ha/doozerd/cmd/doozer/internal/process"
)

// processPulse is the time between two looks at a process that is no child.
const processPulse = 200 * time.Millisecond

// IsRunning reports whether there is a process with this id.
func IsRunning(pid int) bool { return !process.HasEnded(pid, 0) }

// AwaitProcess waits until a process ends that need not be a child. A later process with the same id is another one, where the system says when
// it was started.
func AwaitProcess(ctx context.Context, pid int) error {
	p, _ := process.Read(pid)
	pulse := time.NewTicker(processPulse)
	defer pulse.Stop()
	for !process.HasEnded(pid, p.Started) {
		select {
		case <-pulse.C:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}
