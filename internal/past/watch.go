package past

import (
	"context"
	"errors"
	"time"

	"github.com/ha/doozerd/store"
)

// This file has the watches that wait for the changes which they have missed. A [pass] serves them.

// ErrGap means that a change may be missing in the journal, or that a revision jump has followed the rev.
var ErrGap = errors.New("the journal does not have all changes")

// A Watch asks for the changes after a rev, and up to another.
type Watch struct {
	Glob   *store.Glob
	Allows func(path string) bool // nil allows all
	After  int64                  // must have left the history; the error is ErrGap otherwise
	UpTo   int64                  // a rev that the store has had

	// Visit gets one transaction at a time, with More set on all events but the last. It must not keep the slice.
	// Other watches wait for it, so it must return by the deadline, if necessary with an error.
	Visit func(events []store.Event, deadline time.Time) error
}

// Missed passes on the changes that a watch would have got. It omits pulses, as journals do. It returns the rev up to
// which Visit has got everything, even with an error.
//
// One pass over the journal runs at a time, and serves the watches that have waited for it. So a fleet that resumes at
// once costs about as much as two watches.
func (r *Reader) Missed(ctx context.Context, watch Watch) (upTo int64, err error) {
	w := &watcher{Watch: watch, ctx: ctx, reached: watch.After, result: make(chan error, 1)}
	hasCtl := w.Glob.MayMatchCtl()
	queue := r.passes.queues[hasCtl]
	select {
	case queue <- w:
	case r.passes.turn <- struct{}{}:
		go func() { // the pass may outlast w
			defer func() { <-r.passes.turn }()
			r.runPass(gather(w, queue), hasCtl)
		}()
	case <-ctx.Done():
		return w.After, ctx.Err()
	}
	err = <-w.result
	if w.reached >= w.UpTo {
		return w.UpTo, nil
	}
	return w.reached, err
}

// gather takes watchers from the head of the queue until the pass is full. It never waits, so a lone watch begins at once.
func gather(first *watcher, queue <-chan *watcher) []*watcher {
	watchers := []*watcher{first}
	for len(watchers) < maxWatchesOfPass {
		select {
		case w := <-queue:
			watchers = append(watchers, w)
		default:
			return watchers
		}
	}
	return watchers
}

// A watcher is a Watch that is being served. An error of its methods ends it.
type watcher struct {
	Watch
	ctx     context.Context
	reached int64 // Visit has got everything up to here
	result  chan error
}

func (w *watcher) has(path string) bool {
	return w.Glob.Match(path) && (w.Allows == nil || w.Allows(path))
}

// lacksChangesBefore reports whether w wants changes that an edge leaves out.
func (w *watcher) lacksChangesBefore(e Edge) bool {
	isBeginning := e.IsBeginning() && !w.Glob.MayMatchCtl()
	return e.Rev > w.reached && !isBeginning
}

func (w *watcher) edge(e Edge) error {
	if !w.lacksChangesBefore(e) {
		return nil
	}
	w.reached = max(w.reached, e.After) // another node may have the rest
	return ErrGap
}

// transaction passes on w's part of a transaction. It may use the memory of scratch, which has room for all changes.
func (w *watcher) transaction(first int64, changes []Change, scratch []store.Event, deadline time.Time) error {
	if first > w.UpTo {
		w.reached = w.UpTo
		return errDone
	}
	events := scratch[:0]
	for i := range changes {
		if c := &changes[i]; c.Rev > w.reached && w.has(c.Path) {
			events = append(events, c.Event)
			events[len(events)-1].More = true
		}
	}
	if len(events) == 0 {
		return w.ctx.Err()
	}
	last := &events[len(events)-1]
	last.More, w.reached = false, last.Rev
	return w.Visit(events, deadline)
}
