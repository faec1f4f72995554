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

// useCleanStop lets r keep revs and sessions if the journal ends with a clean stop. It fails if that cannot be read.
func (d *daemon) useCleanStop(r *peer.Recovery, state *journal.State) error {
	isClean := false
	stop, err := diskmark.TakeCleanStop(d.Recover)
	if err == nil {
		isClean, err = r.Continue(stop, func(similar *store.Snapshot) (*store.Builder, error) {
			return state.Builder(similar, d.Hist, int(memory.AtMost(memory.Total(d.Memory).Log(), store.MaxUndoBytes)))
		})
		if localfile.IsSystemError(err) { // no cluster begins with this journal now, so the next start may rely on the stop
			return errors.Join(err, stop.Store(d.Recover))
		}
	}
	switch {
	case localfile.IsSystemError(err) && !errors.Is(err, diskmark.ErrUnusableStop):
		return err
	case err != nil:
		d.log.Warn("the record of a clean shutdown cannot be used, so this start is as after a crash", "cause", err)
	case isClean:
		d.log.Info("the last voter shut down cleanly here, so revs, sessions and history are kept")
	}
	return nil
}
