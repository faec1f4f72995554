package server

import (
	"fmt"
	"strconv"

	"github.com/ha/doozerd/internal/access"
	"github.com/ha/doozerd/internal/memory"
	"github.com/ha/doozerd/internal/wire"
	"github.com/ha/doozerd/store"
)

// A pendingRequest is a WAIT, a WATCH, or a read at a future rev. It is listed in its connection until it is
// completed, cancelled or dropped, whichever comes first.
type pendingRequest struct {
	tag        tag
	length     int // of its path, in bytes
	need       need
	waiter     canceller       // set by the reader, under conn.mu
	watch      *watch          // nil unless it is a WATCH
	evaluate   func() response // set once it is a due read
	listed     bool
	denied     bool            // denyForbidden has ended it
	prev, next *pendingRequest // with the same tag
}

// waitOverhead is about the memory of a pending request without its path, here and in the store, in bytes.
const waitOverhead = 1024

// assuredWaits is how many requests may wait on a connection even if other clients have used up the memory for that.
const assuredWaits = 8

func (p *pendingRequest) cost() int64 { return int64(waitOverhead + p.length) }

// A canceller is what makes a request wait: a *store.Waiter or a *watch.
type canceller interface{ Cancel() bool }

// pendingRequests holds the pending requests of a connection. Those with the same tag are in the
// order of their arrival.
type pendingRequests struct {
	memory *memory.Budget // of all connections
	tags   map[tag]*tagQueue
	count  int
	length int // of all paths, in bytes
}

// A tagQueue holds the pending requests with one tag.
type tagQueue struct{ first, last *pendingRequest }

func (w *pendingRequests) add(p *pendingRequest) {
	if w.tags == nil {
		w.tags = make(map[tag]*tagQueue)
	}
	l := w.tags[p.tag]
	if l == nil {
		l = new(tagQueue)
		w.tags[p.tag] = l
	}
	if p.prev = l.last; p.prev == nil {
		l.first = p
	} else {
		p.prev.next = p
	}
	l.last = p
	p.listed = true
	w.count++
	w.length += p.length
	w.memory.Add(p.cost())
}

func (w *pendingRequests) remove(p *pendingRequest) {
	l := w.tags[p.tag]
	if p.prev == nil {
		l.first = p.next
	} else {
		p.prev.next = p.next
	}
	if p.next == nil {
		l.last = p.prev
	} else {
		p.next.prev = p.prev
	}
	p.prev, p.next, p.listed = nil, nil, false
	if l.first == nil {
		delete(w.tags, p.tag)
	}
	w.count--
	w.length -= p.length
	w.memory.Release(p.cost())
}

// sendCollected sends what the watches have collected, because the connection is to end. A journal must get the last changes.
func (w *pendingRequests) sendCollected() {
	for _, l := range w.tags {
		for p := l.first; p != nil; {
			next := p.next // sendCollected may end the watch
			if p.watch != nil {
				p.watch.sendCollected()
			}
			p = next
		}
	}
}

// takeTag removes and returns the requests with tag t.
func (w *pendingRequests) takeTag(t tag) []*pendingRequest {
	var taken []*pendingRequest
	for w.tags[t] != nil {
		p := w.tags[t].first
		w.remove(p)
		taken = append(taken, p)
	}
	return taken
}

// takeIf removes and returns the requests that match.
func (w *pendingRequests) takeIf(matches func(*pendingRequest) bool) []*pendingRequest {
	var taken []*pendingRequest
	for _, l := range w.tags {
		for p := l.first; p != nil; p = p.next {
			if matches(p) {
				taken = append(taken, p)
			}
		}
	}
	for _, p := range taken {
		w.remove(p)
	}
	return taken
}

func (w *pendingRequests) takeAll() []*pendingRequest {
	var taken []*pendingRequest
	for t := range w.tags {
		taken = append(taken, w.takeTag(t)...)
	}
	w.tags = nil
	return taken
}

// waitForEvent responds with the first event at or after r.rev that matches the glob.
func waitForEvent(c *conn, r *request) error {
	t, g, rev := r.tag, r.glob, r.rev
	c.startPending(r, func(p *pendingRequest) (canceller, error) {
		return c.caller.Load().Tree().Wait(g, rev, func(e store.Event, err error) {
			c.completePending(p, waitResponse(t, e, err))
		})
	})
	return nil
}

// maxPendingPaths limits the total length of the paths of a connection's pending requests, in
// bytes. The store keeps these paths and matches events against them.
const maxPendingPaths = 4 << 20

// startPending lists r and calls start, which arranges for completePending to be called, now or
// later.
func (c *conn) startPending(r *request, start func(*pendingRequest) (canceller, error)) {
	t := r.tag
	p, limit := c.addPending(r)
	if p == nil {
		c.respond(errorResponse(t, otherError("too many waiting requests: the limit is "+limit)))
		return
	}
	w, err := start(p)
	if err != nil {
		c.completePending(p, errorResponse(t, errorOf(err)))
		return
	}
	if r.resumes && r.rev > 1 {
		w = c.checkResumed(p, w, r.rev-1)
	}
	c.mu.Lock()
	p.waiter = w
	isDenied := p.denied
	c.mu.Unlock()
	if isDenied {
		w.Cancel()
	} else if c.rights().HasLost(r.rights) { // before p was listed
		c.denyForbidden()
	}
}

// denyForbidden ends the pending requests that the client may not make any more. The node's loop may call it.
func (c *conn) denyForbidden() {
	rights := c.rights()
	c.mu.Lock()
	var waiters []canceller
	for _, p := range c.pending.takeIf(func(p *pendingRequest) bool { return !p.need.isMetBy(rights) }) {
		c.enqueue(c.deny(p.tag, access.ToRead))
		if p.denied = true; p.waiter != nil { // otherwise startPending cancels it
			waiters = append(waiters, p.waiter)
		}
	}
	c.mu.Unlock()
	for _, w := range waiters {
		w.Cancel()
	}
}

// checkResumed fails p if the cluster has not reached a rev that the client has seen. It returns the new waiter of p.
func (c *conn) checkResumed(p *pendingRequest, waiter canceller, seen int64) canceller {
	return checkedWaiter{waiter, c.srv.resumes.Check(seen, func(newest int64) {
		detail := fmt.Sprintf("%sthis cluster is at rev %d, and has never had rev %d", wire.DetailUnknownRev, newest, seen)
		c.completePending(p, errorResponse(p.tag, otherError(detail)))
		waiter.Cancel()
	})}
}

// A checkedWaiter waits while its rev is checked.
type checkedWaiter struct {
	waiter      canceller
	cancelCheck func()
}

// Cancel cancels the check and the waiter.
func (w checkedWaiter) Cancel() bool {
	w.cancelCheck()
	return w.waiter.Cancel()
}

// addPending lists r. If that would exceed a limit, it returns nil and the limit.
func (c *conn) addPending(r *request) (p *pendingRequest, limit string) {
	p = &pendingRequest{tag: r.tag, length: len(r.path), need: r.need()}
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.pending.count >= c.config().MaxWaits:
		return nil, strconv.Itoa(c.config().MaxWaits) + " on one connection"
	case c.pending.length+p.length > maxPendingPaths:
		return nil, strconv.Itoa(maxPendingPaths) + " bytes of paths on one connection"
	case c.pending.count >= assuredWaits && c.srv.waitMemory.IsUsedUp():
		return nil, memory.Format(c.srv.waitMemory.Limit) + " of memory for all clients"
	}
	c.claimWriter() // the response may be available at once
	c.pending.add(p)
	return p, ""
}

// completePending answers a pending request, unless it was cancelled or dropped. The node's loop
// may call it.
func (c *conn) completePending(p *pendingRequest, r response) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.complete(p, r)
}

// complete is completePending for a caller that holds c.mu.
func (c *conn) complete(p *pendingRequest, r response) {
	if p.listed {
		c.pending.remove(p)
		c.enqueue(r)
	}
}

// cancel ends all pending requests that have the tag r.other.
func cancel(c *conn, r *request) error {
	for _, p := range c.answerCancelled(r) {
		p.waiter.Cancel()
	}
	return nil
}

// answerCancelled answers these requests and then r. It returns the cancelled ones.
func (c *conn) answerCancelled(r *request) []*pendingRequest {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.claimWriter()
	cancelled := c.pending.takeTag(r.other)
	for range cancelled {
		c.enqueue(errorResponse(r.other, otherError(wire.DetailCancelled)))
	}
	c.enqueue(response{tag: r.tag})
	return cancelled
}

// dropPending ends all pending requests without a response, when the connection ends.
func (c *conn) dropPending() {
	c.mu.Lock()
	c.closed = true
	dropped := c.pending.takeAll()
	c.mu.Unlock()
	for _, p := range dropped {
		p.waiter.Cancel()
	}
}
