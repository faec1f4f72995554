package quota

import (
	"context"
	"time"

	"github.com/ha/doozerd/internal/backend"
	"github.com/ha/doozerd/internal/wire"
	"github.com/ha/doozerd/store"
)

// MaxUncommittedBytes limits the memory of the changes that wait for a disk quorum. A node with less memory for history
// uses that limit. Without one, clients that keep writing while disks stall would fill all nodes.
const MaxUncommittedBytes = 64 << 20

// IsBacklogFull reports whether s has no room for another uncommitted change.
func IsBacklogFull(s *store.Store) bool {
	return s.UncommittedBytes() > min(MaxUncommittedBytes, s.HistoryBytes())
}

// errBacklog reports a write that was not proposed, because earlier ones still wait for the disks.
var errBacklog error = backend.OverloadError(wire.DetailBacklog)

// BacklogTimeout is how long a write waits for room. Its connection answers nothing meanwhile. After 3 seconds of that, the client
// would give up its server, and could not know that the write was never proposed.
const BacklogTimeout = 2 * time.Second

// AwaitBacklog returns when s has room for another uncommitted change, or fails after the timeout.
func AwaitBacklog(ctx context.Context, s *store.Store, timeout time.Duration) error {
	if !IsBacklogFull(s) {
		return nil
	}
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, errBacklog)
	defer cancel()
	ticker := time.NewTicker(backlogInterval)
	defer ticker.Stop()
	for IsBacklogFull(s) {
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}

// backlogInterval is short compared with the time that a disk takes for a full backlog.
const backlogInterval = 20 * time.Millisecond
