package daemon

import (
	"context"
	"errors"
	"time"

	"github.com/ha/doozerd/cmd/internal/recorder"
)

// claimPatience is how long a node that starts waits for another node to leave its journal.
var claimPatience = 10 * time.Second

// claimRetry is the time between two attempts. It is short, because a process that was just killed may still have the lock.
const claimRetry = 5 * time.Millisecond

// claimJournal waits until no other node has the journal, and fails if that takes too long. Other errors do not stop the
// start: the guard repeats the claim before each use of the disk, and the node reports them there.
func (d *daemon) claimJournal(ctx context.Context) error {
	begin := time.Now()
	err := d.tryClaim(ctx)
	if errors.Is(err, recorder.ErrKept) {
		d.log.Info("waiting for the node that uses this journal to stop", "file", d.Recover, "limit", claimPatience)
	}
	for errors.Is(err, recorder.ErrKept) {
		if time.Since(begin) > claimPatience || !pause(ctx, claimRetry) {
			return err
		}
		err = d.tryClaim(ctx)
	}
	return nil
}

// tryClaim makes one attempt. If the mount hangs, a node with a list of hosts does not wait: it can join without its disk.
func (d *daemon) tryClaim(ctx context.Context) error {
	result := make(chan error, 1)
	go func() { result <- d.guard.claim.Take() }()
	hangs := time.After(guardPatience)
	for {
		select {
		case err := <-result:
			return err
		case <-ctx.Done():
			return ctx.Err()
		case <-hangs:
			if len(d.Attach) > 0 {
				return nil
			}
			d.log.Info("waiting for the disk of the journal", "file", d.Recover)
		}
	}
}
