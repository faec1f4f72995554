package peer

import (
	"context"
	"time"

	"github.com/ha/doozerd/internal/wire"
	"github.com/ha/doozerd/store"
)

// MaxUncommittedBytes limits the memory of the changes that wait for a disk quorum. A node with less memory for history
// uses that limit. Without one, clients that keep writing while disks stall would fill all nodes.
const MaxUncommittedBytes = 64 << 20

func isBacklogFull(s *store.Store) bool {
	return s.UncommittedBytes() > min(MaxUncommittedBytes, s.HistoryBytes())
}

// A backlogError reports a write that was not proposed, because earlier ones still wait for the disks.
type backlogError struct{}

func (backlogError) Error() string { return wire.DetailBacklog }

// Forbidden marks the error for package server, which sends the text to the client.
func (backlogError) Forbidden() bool { return true }

// Timeout says that the write may succeed later.
func (backlogError) Timeout() bool { return true }

// awaitBacklog returns when s has room for another uncommitted change, or fails after SyncTimeout.
func awaitBacklog(ctx context.Context, s *store.Store) error {
	if !isBacklogFull(s) {
		return nil
	}
	ctx, cancel := context.WithTimeoutCause(ctx, SyncTimeout, backlogError{})
	defer cancel()
	ticker := time.NewTicker(backlogInterval)
	defer ticker.Stop()
	for isBacklogFull(s) {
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
