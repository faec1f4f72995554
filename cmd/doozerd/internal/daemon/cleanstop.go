package daemon

import (
	"errors"
	"time"

	"github.com/ha/doozerd/internal/journal"
	"github.com/ha/doozerd/internal/journal/diskmark"
	"github.com/ha/doozerd/internal/memory"
	"github.com/ha/doozerd/internal/sys/localfile"
	"github.com/ha/doozerd/peer"
	"github.com/ha/doozerd/store"
)

// markPatience is how long a node that stops waits for the mark of a clean stop.
const markPatience = 3 * time.Second

// closeNode closes the node, and marks its journal if it was the last voter.
func (d *daemon) closeNode(node *peer.Node) {
	stop, isLast := node.CleanStop()
	if !isLast || !d.keepsJournal() {
		return
	}
	stored := make(chan error, 1)
	go func() {
		err := d.guard.check()
		if err == nil {
			err = stop.Store(d.Recover)
		}
		stored <- err
	}()
	err := errors.New("the disk does not answer")
	select {
	case err = <-stored:
	case <-time.After(markPatience):
	}
	if err != nil {
		d.log.Warn("the clean shutdown cannot be recorded, so the next start is as after a crash", "cause", err)
	}
}

// useCleanStop lets r keep revs and sessions if the journal ends with a clean stop. It fails if a file cannot be read. The
// record of the stop then stays for the next start.
func (d *daemon) useCleanStop(r *peer.Recovery, state *journal.State) error {
	file, err := localfile.ResolveExisting(d.Recover)
	if err != nil {
		return err
	}
	stop, err := diskmark.ReadCleanStop(file)
	if err == nil && stop == (diskmark.CleanStop{}) {
		return nil
	}
	continued, isClean := *r, false // r changes only once the record is gone
	if err == nil {
		isClean, err = continued.Continue(stop, func(similar *store.Snapshot) (*store.Builder, error) {
			return state.Builder(similar, d.Hist, int(memory.AtMost(memory.Total(d.Memory).Log(), store.MaxUndoBytes)))
		})
	}
	if localfile.IsSystemError(err) {
		return err
	}
	if err := errors.Join(err, diskmark.RemoveCleanStop(file)); err != nil {
		d.log.Warn("the record of a clean shutdown cannot be used, so this start is as after a crash", "cause", err)
	} else if isClean {
		*r = continued
		d.log.Info("the last voter shut down cleanly here, so revs, sessions and history are kept")
	}
	return nil
}
