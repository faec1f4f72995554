package client

import (
	"context"

	"github.com/ha/doozerd/internal/health"
)

// This file looks for a better server while the client's own is silent or does not work. The client keeps its connection
// until it has found one. If all servers are merely overloaded, new connections would only add to their load.

// A reason says why the client looks for a better server.
type reason int

const (
	noReason reason = iota
	isFaulty        // the server answers, but has no quorum or lags. Only one that works is better
	isSilent        // the monitor suspects the server. Any that answers is better
)

// A search lasts as long as its reason, or until the client leaves the connection.
type search struct {
	reason   reason
	received int64 // by the connection, when the search began
	end      context.CancelFunc

	pending context.Context // ends when requests need not wait for the search any more
	settle  context.CancelFunc
}

func (cn *conn) reasonToLeave() reason {
	switch {
	case cn.suspectedAt.Load() == cn.received.Load(): // never 0 after a handshake
		return isSilent
	case !cn.works():
		return isFaulty
	}
	return noReason
}

// is reports whether there is a search for a reason. s may be nil.
func (s *search) is(why reason) bool {
	return s == nil && why == noReason || s != nil && s.reason == why
}

func (s *search) isSettled() bool { return s.pending.Err() != nil }

// await returns when a request may be sent: to a better server, or else to the same one. s may be nil.
func (s *search) await(ctx context.Context) {
	if s != nil {
		select {
		case <-s.pending.Done():
		case <-ctx.Done():
		}
	}
}

// review makes the search of cn fit the present reason to leave, and returns that search. It returns nil if there is no
// reason, or if the client has left cn. justChosen says that no server was better a moment ago.
func (c *Client) review(cn *conn, justChosen bool) *search {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed || c.current.Load() != cn {
		return nil
	}
	s := &search{received: cn.received.Load()}
	s.reason = cn.reasonToLeave()
	old := cn.search.Load()
	switch {
	case old.is(s.reason):
		return old
	case old != nil:
		defer old.end()
	}
	if s.reason == noReason {
		cn.search.Store(nil)
		return nil
	}
	ctx, end := context.WithCancel(cn.inUse)
	s.end = end
	if s.reason == isSilent {
		s.pending, s.settle = context.WithCancel(ctx)
	} else {
		s.pending, s.settle = context.WithTimeout(ctx, searchPatience)
	}
	if justChosen {
		s.settle()
	}
	cn.search.Store(s)
	c.pace.BeginRest(c.elapsed())
	c.wg.Go(func() {
		c.search(ctx, cn, s)
		c.review(cn, false)
		if c.current.Load() == cn && cn.reasonToLeave() == noReason {
			c.outage.end()
		}
	})
	return s
}

// search returns when ctx or the reason has ended, or the client has left cn.
func (c *Client) search(ctx context.Context, cn *conn, s *search) {
	if !s.isSettled() {
		c.moveToBetter(ctx, cn, s)
	}
	for failures, pause := 1, nextAddrDelay; ctx.Err() == nil; failures++ {
		if s.reason == isSilent {
			sleep(ctx, c.backoff(failures))
		} else {
			s.settle()
			c.outage.begin()
			if !sleep(ctx, pause/2+c.randomTime(pause/2)) || !cn.askCondition(ctx) || cn.works() {
				return
			}
			c.outage.note(cn.fault())
			pause = min(2*pause, max(c.cfg.MaxBackoff, nextAddrDelay))
		}
		c.moveToBetter(ctx, cn, s)
	}
}

// moveToBetter tries all servers, and leaves cn if one is better and the reason still holds.
func (c *Client) moveToBetter(ctx context.Context, cn *conn, s *search) {
	if ctx.Err() != nil {
		return
	}
	c.servers.forgetTries()
	round := &choice{}
	if s.reason == isSilent {
		c.servers.tried(cn.endpoint)
		c.prepareForRequests(round)
		round.twice = true
	}
	a, err := c.choose(ctx, round)
	if err != nil {
		return
	}
	r := &reconnect{old: cn, hangs: true, first: a.endpoint, found: a, oldReceived: s.received}
	if s.reason == isFaulty { // the old server may still deliver a newer rev than the handshake has waited for
		a.cn.close(errReplaced)
		r.found = attempt{}
		if a.condition != health.Working {
			return
		}
		mayBeSame := a.endpoint.addr == cn.endpoint.addr // and it may have recovered
		if mayBeSame && !cn.askCondition(ctx) {
			return
		}
	}
	if c.review(cn, false) != s || !c.leave(r) {
		a.cn.close(errReplaced)
	}
}

// takeFound returns the connection that a search has found, or nil. The old connection must be retired. If that
// has delivered anything since the search began, the new server may lack a rev that the program has seen.
func (c *Client) takeFound(r *reconnect) *conn {
	if r.found.cn == nil {
		return nil
	}
	if r.old.received.Load() != r.oldReceived || r.found.rev < c.seenRev.Load() {
		r.found.cn.close(errReplaced)
		return nil
	}
	return c.adopt(r.found)
}
