package past

import (
	"context"
	"errors"
	"time"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/store"
)

// This file replays the changes that a watch has missed.

// ErrGap means that a change may be missing in the journal, or that a revision jump has followed the rev.
var ErrGap = errors.New("the journal does not have all changes")

// Missed calls visit with the changes after a rev that match the glob and are allowed, as a watch would have got them: one
// transaction at a time, and with More set on all but the last. It omits pulses, as journals do. It returns the rev up to
// which visit has got everything, even with an error. The rev must have left the history, and the error is ErrGap otherwise.
//
// Watches take turns, in the order of their calls. So a fleet that resumes at once takes one processor, and one of the places
// of [MaxReaders].
func (r *Reader) Missed(ctx context.Context, glob *store.Glob, allows func(path string) bool, after int64, visit func([]store.Event) error) (upTo int64, err error) {
	select {
	case r.limits.watchTurn <- struct{}{}:
		defer func() { <-r.limits.watchTurn }()
	case <-ctx.Done():
		return after, ctx.Err()
	}
	f := Filter{Glob: glob, HasCtl: glob.MayMatchCtl(), allows: allows}
	f.has = func(path string) bool { return glob.Match(path) && !store.IsPulse(path) }
	w := &watcher{upTo: after, visit: visit, hasCtl: f.HasCtl}
	for err = errBusy; errors.Is(err, errBusy); { // unlike a person, a watch can wait
		err = r.replayFor(ctx, f, w)
	}
	return w.upTo, err
}

func (r *Reader) replayFor(ctx context.Context, f Filter, w *watcher) error {
	q, err := r.askAbout(ctx, f, false)
	defer q.close()
	if err != nil {
		return err
	}
	q.hasWatchTurn = true
	h := q.history
	if w.upTo >= max(h.Edge.Rev, h.CtlEdge.Rev) || w.upTo/store.JumpSize < ctl.FirstKeptEpoch(h.Tree) {
		return ErrGap
	}
	err = q.widen(time.Time{}, func(segments int, isAll bool) error {
		w.isAll = isAll
		_, err := q.replay(segments, w)
		return err
	})
	if err == nil {
		w.upTo = h.Rev
	}
	return err
}

// A watcher passes on the changes after a rev, and ends a replay at the first gap.
type watcher struct {
	upTo     int64
	visit    func([]store.Event) error
	hasCtl   bool
	isAll    bool // the replay begins with the oldest segment
	hasBegun bool
}

func (w *watcher) edge(e Edge, _ time.Time) error {
	switch {
	case e.Rev <= w.upTo, e.IsBeginning() && !w.hasCtl:
		w.hasBegun = true
		return nil
	case w.hasBegun:
		w.upTo = max(w.upTo, e.After) // another node may have the rest
	case !w.isAll:
		return errEarlier
	}
	return ErrGap
}

func (w *watcher) transaction(_ int64, _ time.Time, changes []Change) error {
	var events []store.Event
	for i, c := range changes {
		if c.Rev > w.upTo {
			c.More = i < len(changes)-1
			events = append(events, c.Event)
		}
	}
	if len(events) == 0 {
		return nil
	}
	w.upTo = events[len(events)-1].Rev
	return w.visit(events)
}
