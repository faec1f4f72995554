package server

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ha/doozerd/internal/access"
	"github.com/ha/doozerd/internal/memory"
	"github.com/ha/doozerd/internal/visibility"
	"github.com/ha/doozerd/internal/wire"
	"github.com/ha/doozerd/store"
)

const (
	// partSize is how many bytes of responses the writer reads for a watch that is behind before it
	// writes them.
	partSize = 256 << 10

	// heldShare is the part of [Config.MaxUnread] that the held events of a connection may take:
	// one heldShare-th.
	heldShare = 4

	// positionShare is the part of the store's history after which watches get a position: one
	// positionShare-th.
	positionShare = 4

	// maxDelay is how long a watch may collect events at most, whatever the client allows.
	maxDelay = time.Second

	// maxCollected is how many bytes of events it collects. Then it sends them at once.
	maxCollected = 256 << 10
)

// A watch is a WATCH in progress. It is in one of two states:
//
//   - Current: the client has been sent, or the outbox has, everything that has happened. deliver
//     queues each further event in the outbox.
//   - Behind: the watch has just begun, or the client reads too slowly. The connection's writer
//     reads what comes next, one part after the other: first the files of the state or the events
//     in history, then the events that deliver holds meanwhile. So a large state or a long history
//     is never in memory at once.
//
// If the history is too short for a watch that is behind, a [replay] may take the writer's place for a while.
//
// If the client allows a delay, deliver first collects events for that time.
type watch struct {
	conn    *conn
	request *pendingRequest
	glob    *store.Glob
	tree    *store.Store
	state   *store.Hold    // the files with which the watch begins; nil if it begins at a rev
	rights  *access.Rights // select among these files, so that their ranks stay

	// Used by the goroutine that begins the watch, and then only by the writer.
	inState   bool      // files of the state are still to be written
	rank      int       // of the next file
	deadline  time.Time // for the files
	wantsTime bool      // of the files
	next, to  int64     // the revs to read from history

	delay        time.Duration // 0: each event is sent at once
	extras       extras
	wantsJournal bool

	// Guarded by conn.mu.
	collected   []byte // frames of events that are sent together
	expected    int    // size of the next ones, according to the last ones
	first, last int64  // revs of the first and the last event in collected
	behind      bool
	watcher     *store.Watcher
	held        []*sharedEvents
	missed      int64 // the first rev that was not held, because the limit was reached; 0 if there is none
	late        bool  // the store has ended the watch after the held events
	sent        int64 // up to this rev, all that the client wants is written, queued or held, or will be read

	replayed  *replayedPart      // nil if none waits for the writer
	endReplay context.CancelFunc // nil before the first replay
}

// startWatch responds with the files that match, unless r has a rev, and with all later events.
func startWatch(c *conn, r *request) error {
	glob := visibility.Restrict(r.glob, func(path string) bool { return c.rights().SeesAll(path) })
	w := &watch{conn: c, tree: c.storeFor(r), glob: glob, rights: r.rights, wantsTime: r.wantsTime, delay: min(r.delay, maxDelay), extras: r.extras, wantsJournal: r.wantsJournal}
	from, hasRev := max(r.rev, 1), r.hasRev
	c.startPending(r, func(p *pendingRequest) (canceller, error) {
		w.request = p
		c.srv.positions.Do(func() { c.srv.workers.running.Go(c.srv.sendPositions) })
		c.mu.Lock()
		defer c.mu.Unlock()
		p.watch = w
		if s := w.register(from); !hasRev {
			w.state, w.inState, w.deadline = c.node.Store().Hold(s), true, time.Now().Add(maxStateTime)
			w.next = w.to + 1
		}
		if w.mustRead() {
			w.fallBehind()
		}
		return w, nil
	})
	return nil
}

// register makes the store call deliver with the events from a rev on, except for those up to the
// returned snapshot, which are to be read from history. The caller holds conn.mu.
func (w *watch) register(from int64) *store.Snapshot {
	watcher, s := w.tree.Watch(w.glob, from, w.deliver)
	w.watcher, w.next, w.to, w.missed = watcher, from, s.Rev(), 0
	w.sent = max(w.sent, s.Rev(), from-1)
	return s
}

// isOfJournal reports whether w gets changes before they are committed.
func (w *watch) isOfJournal() bool { return w.tree != w.conn.node.Store() }

func (w *watch) mustRead() bool { return w.inState || w.next <= w.to }

// fallBehind lets the connection's writer read for w. The caller holds conn.mu.
func (w *watch) fallBehind() {
	o := &w.conn.outbox
	w.behind = true
	o.behind = append(o.behind, w)
	w.conn.startWriter()
}

// deliver queues, holds or collects events. The node's loop calls it.
func (w *watch) deliver(events []store.Event, err error) {
	if len(events) > store.MaxEventsAtOnce {
		w.readLater(events[0].Rev)
		return
	}
	c := w.conn
	rights := c.rights()
	if events = rights.Filter(events); !rights.ReadsAny() {
		err = access.ErrDenied
	}
	if len(events) == 0 && err == nil {
		return
	}
	var shared *sharedEvents
	if err == nil && w.delay <= 0 {
		shared = w.encode(events)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case err == nil && (w.missed > 0 || events[len(events)-1].Rev <= w.sent):
		// The timer of a delay has cancelled the watcher at this moment, so these events are read from history.
	case shared != nil:
		w.send(shared)
	case err == nil:
		w.collect(events)
	default:
		w.sendCollected()
		w.endLate(err)
	}
}

// readLater lets the writer read the events from a rev on from history, in parts. The loop has no time to encode them.
func (w *watch) readLater(rev int64) {
	w.conn.mu.Lock()
	defer w.conn.mu.Unlock()
	if w.sendCollected(); !w.request.listed || w.missed > 0 || rev <= w.sent {
		return
	}
	if !w.behind {
		w.fallBehind()
	}
	w.watcher.Cancel()
	w.missed = rev
}

// send queues or holds events. The caller holds conn.mu.
func (w *watch) send(shared *sharedEvents) {
	c := w.conn
	switch {
	case !w.request.listed:
	case !c.rights().ReadsAny():
		w.deny()
	case w.behind || c.outbox.size+shared.size > pauseUnread:
		w.hold(shared)
	default:
		c.enqueueEvents(w.request.tag, shared.responses...)
		w.sent = shared.last
	}
}

// endLate is called when the store has ended the watch. The caller holds conn.mu.
func (w *watch) endLate(err error) {
	switch {
	case !w.request.listed:
	case !w.conn.rights().ReadsAny():
		w.deny()
	case w.behind:
		w.late = true
	default:
		w.fail(errorOf(err))
	}
}

// collect keeps events until the delay is over. So thousands of events a second need only a few writes. The caller holds conn.mu.
func (w *watch) collect(events []store.Event) {
	if !w.request.listed {
		return
	}
	if slices.ContainsFunc(events, func(e store.Event) bool { return len(e.Body) > maxInlineValue }) {
		w.sendCollected()
		w.send(w.encode(events))
		return
	}
	if len(w.collected) == 0 {
		w.collected, w.first = newCollected(w.expected), events[0].Rev
		time.AfterFunc(w.delay, func() {
			w.conn.mu.Lock()
			defer w.conn.mu.Unlock()
			w.sendCollected()
		})
	}
	for i := range events {
		e := watchEvent(w.request.tag, events[i], w.extras)
		w.collected = wire.AppendEvent(w.collected, &e)
	}
	w.last = events[len(events)-1].Rev
	if len(w.collected) > maxCollected {
		w.sendCollected()
	}
}

// largeBuffer is the size of a buffer for as many events as a watch collects, and a few more.
const largeBuffer = maxCollected + maxCollected/4

// largeBuffers has the buffers whose events are written. The next ones come at once.
var largeBuffers = sync.Pool{New: func() any { return new([largeBuffer]byte) }}

// newCollected returns a buffer for about this many bytes of events.
func newCollected(expected int) []byte {
	if expected < maxCollected/4 {
		return make([]byte, 0, expected)
	}
	return largeBuffers.Get().(*[largeBuffer]byte)[:0]
}

// releaseCollected is called when the events in b are written.
func releaseCollected(b []byte) {
	if cap(b) == largeBuffer {
		largeBuffers.Put((*[largeBuffer]byte)(b[:largeBuffer]))
	}
}

// sendCollected sends the events that were collected. The caller holds conn.mu.
func (w *watch) sendCollected() {
	if len(w.collected) == 0 {
		return
	}
	r := response{framed: true, value: w.collected}
	w.expected = max(len(w.collected)+len(w.collected)/8, w.expected-w.expected/8) // some are only what a full buffer left over
	w.collected = nil
	w.send(&sharedEvents{first: w.first, last: w.last, responses: []response{r}, size: r.size()})
}

// hold keeps events for the writer. Beyond the limit, the writer reads them from history later. The
// caller holds conn.mu.
func (w *watch) hold(shared *sharedEvents) {
	c := w.conn
	if w.missed > 0 {
		return // the writer reads these from history, too
	}
	if !w.behind {
		w.fallBehind()
	}
	if c.held+shared.size > c.config().MaxUnread/heldShare || !shared.acquire(&c.srv.unreadMemory) {
		w.watcher.Cancel()
		w.missed = shared.first
		return
	}
	c.held += shared.size
	w.held = append(w.held, shared)
	w.sent = shared.last
}

// nextPart returns the next responses of a watch that is behind. Only the writer calls it.
func (w *watch) nextPart() *responseList {
	part := responseLists.Get().(*responseList)
	if w.takeReplayed(part) {
		return part
	}
	err := w.read(part)
	c := w.conn
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.rights().ReadsAny() {
		w.deny()
	}
	switch {
	case !w.request.listed: // nothing may follow the error that has ended the watch
		clear(part.responses)
		part.responses = part.responses[:0]
		return part
	case errors.Is(err, store.ErrTooLate) && w.mayReplay():
		w.beginReplay()
		return part
	case err != nil:
		w.fail(errorOf(err))
		return part
	case w.mustRead():
	case len(w.held) > 0:
		w.takeHeld(part)
	case w.late:
		w.fail(errorOf(store.ErrTooLate))
		return part
	case w.missed > 0:
		w.register(w.missed)
	default:
		w.behind = false
		return part
	}
	c.outbox.behind = append(c.outbox.behind, w)
	return part
}

// read adds files of the state, or events in history, to part.
func (w *watch) read(part *responseList) error {
	if w.inState {
		return w.readFiles(part)
	}
	if w.next > w.to {
		return nil
	}
	read := w.tree.Events
	if w.isOfJournal() {
		read = w.tree.OwnEvents
	}
	events, next, err := read(w.glob, w.next, w.to, partSize)
	if err != nil {
		return err
	}
	events = w.conn.rights().Filter(events)
	for _, e := range events {
		part.responses = append(part.responses, watchResponse(w.request.tag, e, w.extras))
	}
	if w.next = next; next > w.to && (len(events) == 0 || events[len(events)-1].Rev < w.to) {
		part.responses = append(part.responses, positionResponse(w.request.tag, w.to))
	}
	return nil
}

func (w *watch) readFiles(part *responseList) error {
	files, err := w.state.Snapshot()
	if err != nil || time.Now().After(w.deadline) {
		return store.ErrTooLate
	}
	if !w.rights.SeesAllOf(w.glob) {
		files = w.rights.View(files)
	}
	size, rights := 0, w.conn.rights()
	for rank, e := range files.From(w.glob, w.rank) {
		if rights != w.rights && !rights.Sees(&e) {
			continue
		}
		r := watchResponse(w.request.tag, e, extras{})
		r.flags |= wire.FlagState
		if !w.wantsTime {
			r.time = time.Time{}
		}
		part.responses = append(part.responses, r)
		w.rank = rank + 1
		if size += r.size(); size >= partSize {
			return nil
		}
	}
	part.responses = append(part.responses, positionResponse(w.request.tag, files.Rev()))
	w.inState = false
	w.state.Release()
	return nil
}

// takeHeld moves held events to part, until they have partSize bytes. The caller holds conn.mu.
func (w *watch) takeHeld(part *responseList) {
	for size := 0; len(w.held) > 0 && size < partSize; {
		shared := w.held[0]
		for _, r := range shared.responses {
			r.tag = w.request.tag
			part.responses = append(part.responses, r)
		}
		size += shared.size
		w.release(shared)
		w.held[0] = nil // else the array would keep it alive
		w.held = w.held[1:]
	}
}

// fail ends the watch with an error, unless it has ended. The caller holds conn.mu.
func (w *watch) fail(err responseError) {
	w.end()
	w.conn.complete(w.request, errorResponse(w.request.tag, err))
}

// deny is fail for a client that may not read anything any more.
func (w *watch) deny() {
	w.end()
	w.conn.complete(w.request, w.conn.deny(w.request.tag, access.ToRead))
}

// Cancel ends the watch after its request was removed from the pending ones.
func (w *watch) Cancel() bool {
	w.conn.mu.Lock()
	defer w.conn.mu.Unlock()
	w.end()
	return true
}

// end releases what the watch holds. The caller holds conn.mu.
func (w *watch) end() {
	w.watcher.Cancel()
	w.collected = nil
	for _, shared := range w.held {
		w.release(shared)
	}
	w.held = nil
	if w.endReplay != nil {
		w.endReplay()
	}
	if w.state != nil {
		w.state.Release()
	}
}

// release is called for events that the watch no longer holds. The caller holds conn.mu.
func (w *watch) release(shared *sharedEvents) {
	w.conn.held -= shared.size
	if shared.holders.Add(-1) == 0 {
		w.conn.srv.unreadMemory.Release(int64(shared.size))
	}
}

// sharedEvents are the events of one delivery, encoded once for all watches.
type sharedEvents struct {
	events      []store.Event
	first, last int64        // revs of the first and the last event
	responses   []response   // without tags
	size        int          // bytes that the responses take
	holders     atomic.Int32 // number of watches that hold them
}

// acquire adds a holder, unless there is no memory for that. The events count once, however many watches hold them.
// Calls for the same events are not concurrent.
func (e *sharedEvents) acquire(b *memory.Budget) bool {
	if e.holders.Add(1) == 1 && !b.Take(int64(e.size)) {
		e.holders.Add(-1)
		return false
	}
	return true
}

// encode returns events as w wants them. Journals do not share theirs: they are few, and most of the time they collect events.
func (w *watch) encode(events []store.Event) *sharedEvents {
	if w.extras == (extras{}) {
		return w.conn.srv.shareEvents(events)
	}
	own := &sharedEvents{first: events[0].Rev, last: events[len(events)-1].Rev}
	for _, e := range events {
		r := watchResponse(tag{}, e, w.extras)
		own.responses = append(own.responses, r)
		own.size += r.size()
	}
	return own
}

// shareEvents encodes events, or returns the result of the last call if that was for the same ones.
// Only the goroutine that writes the store calls it.
func (s *Server) shareEvents(events []store.Event) *sharedEvents {
	if s.lastShared == nil || !sameEvents(events, s.lastShared.events) {
		shared := &sharedEvents{events: events, first: events[0].Rev, last: events[len(events)-1].Rev, responses: make([]response, len(events))}
		var fields [128]byte // usually enough
		for i := range events {
			e := watchEvent(tag{}, events[i], extras{})
			r := response{value: e.Value, encoded: bytes.Clone(e.AppendFields(fields[:0]))}
			shared.responses[i] = r
			shared.size += r.size()
		}
		s.lastShared = shared
	}
	return s.lastShared
}

// sameEvents reports whether two deliveries have the same events. Watches of one glob share a
// slice. For different globs, that is worth finding out only for a single event.
func sameEvents(a, b []store.Event) bool {
	return len(a) == len(b) && (&a[0] == &b[0] || len(a) == 1 && a[0].Rev == b[0].Rev)
}

// sendPositions tells all watches from time to time how far they are, until the server is closed. A
// client that loses its server goes on from there. Otherwise a watch for which nothing happens could
// not continue anywhere, because its rev has left all histories.
func (s *Server) sendPositions() {
	ticker := time.NewTicker(positionInterval)
	defer ticker.Stop()
	tree := s.node.Store()
	for last := int64(0); ; {
		select {
		case <-ticker.C:
		case <-s.ctx.Done():
			return
		}
		if rev := tree.Delivered(); rev-last >= int64(tree.History()/positionShare) {
			last = rev
			for _, c := range s.openConns() {
				c.sendPositions(rev)
			}
		}
	}
}

func (s *Server) openConns() []*conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	open := make([]*conn, 0, len(s.conns))
	for c := range s.conns {
		open = append(open, c)
	}
	return open
}

// sendPositions sends rev to each watch that is current and has sent nothing as new. Everything up to
// rev has been delivered. A client that does not read gets none.
func (c *conn) sendPositions(rev int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.outbox.size > pauseUnread {
		return
	}
	for _, q := range c.pending.tags {
		for p := q.first; p != nil; p = p.next {
			if w := p.watch; w != nil && !w.behind && len(w.collected) == 0 && w.sent < rev {
				w.sent = rev
				c.enqueueEvents(p.tag, positionResponse(p.tag, rev))
			}
		}
	}
}
