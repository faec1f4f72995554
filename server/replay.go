package server

import (
	"context"
	"errors"
	"time"

	"github.com/ha/doozerd/internal/past"
	"github.com/ha/doozerd/store"
)

// This file continues a watch from the node's journal, if its client asks for that. A goroutine reads the journal, and hands
// one part at a time to the connection's writer. The watch stays registered and holds its live events meanwhile, so the
// changes of other files cannot leave it behind again, however long the replay takes.

// A replay belongs to a watch that is behind, but is not among those for which the writer reads.
type replay struct {
	*watch
	ctx context.Context

	events []store.Event   // of the next part
	size   int             // of those, in bytes
	taken  <-chan struct{} // is closed when the writer has taken the last part; nil before the first
}

// A replayedPart waits for the writer.
type replayedPart struct {
	events   []store.Event
	position int64 // 0 if none follows
	taken    chan struct{}
}

var errSlowReader = errors.New("the client does not read the replayed events")

// mayReplay reports whether the journal may have what the history lacks.
func (w *watch) mayReplay() bool {
	reader := w.conn.node.Past()
	return w.wantsJournal && !w.inState && !w.isOfJournal() && reader != nil && reader.HasJournal()
}

// beginReplay replays the changes from w.next to w.to. The caller holds conn.mu.
func (w *watch) beginReplay() {
	r := &replay{watch: w}
	r.ctx, w.endReplay = context.WithCancel(w.conn.ctx)
	go r.run(w.next-1, w.to) // the connection does not wait for it, because the disk may hang
}

func (r *replay) run(after, to int64) {
	c := r.conn
	select { // so a connection has one part in memory, and one place in the node's queue
	case c.replaying <- struct{}{}:
		defer func() { <-c.replaying }()
	case <-r.ctx.Done():
		return
	}
	allows := func(path string) bool { return c.rights().SeesAll(path) }
	upTo, err := c.node.Past().Missed(r.ctx, past.Watch{Glob: r.glob, Allows: allows, After: after, UpTo: to, Visit: r.add})
	if r.awaitWriter(nil) != nil {
		return
	}
	if upTo > after {
		r.handOver(upTo)
	}
	if r.awaitWriter(nil) != nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case !r.request.listed, r.ctx.Err() != nil:
	case err == nil, errors.Is(err, errSlowReader):
		r.goOn(upTo + 1)
	default:
		r.fail(errorOf(store.ErrTooLate))
	}
}

// goOn gives the watch back to the writer. The caller holds conn.mu.
func (r *replay) goOn(next int64) {
	r.endReplay()
	r.next = next
	if r.late { // a snapshot has replaced the history, but the journal may have those changes, too
		r.end()
		r.late = false
		r.register(next)
	}
	r.fallBehind()
}

// add takes a transaction. The first one leaves at once, because doozer wait needs no more. The replay ends if the client is
// slow, because other watches wait for the journal.
func (r *replay) add(events []store.Event, deadline time.Time) error {
	r.events = append(r.events, events...)
	for i := range events {
		r.size += responseOverhead + len(events[i].Path) + len(events[i].Body)
	}
	if r.taken != nil && r.size < partSize {
		return nil
	}
	if err := r.awaitWriter(time.After(time.Until(deadline))); err != nil {
		return err
	}
	r.handOver(0)
	return nil
}

// awaitWriter returns nil when no part waits for the writer.
func (r *replay) awaitWriter(timeout <-chan time.Time) error {
	if r.taken == nil {
		return r.ctx.Err()
	}
	select {
	case <-r.taken: // counts even if the timeout is over
		return nil
	default:
	}
	select {
	case <-r.taken:
		return nil
	case <-timeout:
		return errSlowReader
	case <-r.ctx.Done():
		return r.ctx.Err()
	}
}

func (r *replay) handOver(position int64) {
	p := &replayedPart{r.events, position, make(chan struct{})}
	r.events, r.size, r.taken = nil, 0, p.taken
	r.conn.mu.Lock()
	defer r.conn.mu.Unlock()
	if r.request.listed {
		r.replayed = p
		r.fallBehind()
	}
}

// takeReplayed moves the part of a replay to the writer's list, and reports whether there was one. The client's rights may
// have changed since the journal was read.
func (w *watch) takeReplayed(part *responseList) bool {
	c := w.conn
	c.mu.Lock()
	defer c.mu.Unlock()
	p := w.replayed
	if p == nil {
		return false
	}
	w.replayed = nil
	close(p.taken)
	if !c.rights().ReadsAny() {
		w.deny()
	}
	if w.request.listed {
		for _, e := range c.rights().Filter(p.events) {
			part.responses = append(part.responses, watchResponse(w.request.tag, e, w.extras))
		}
		if p.position > 0 {
			part.responses = append(part.responses, positionResponse(w.request.tag, p.position))
		}
	}
	return true
}
