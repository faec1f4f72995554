package client

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// A reconnect is the search for a new connection. All requests that need one wait for the same
// reconnect. cn and err are set before done is closed.
type reconnect struct {
	old   *conn    // the connection to replace, nil if there is none
	drain bool     // old still works: let its calls finish first
	hangs bool     // old does not answer or has no quorum, but that may change: its writes wait for that meanwhile
	first endpoint // to try first; zero if none is known to be better

	found       attempt // has a connection to first, unless it is zero
	oldReceived int64   // the bytes that old had received before that connection was made

	done chan struct{}
	cn   *conn
	err  error
}

// avoidsOld reports whether the old server still accepts connections, and would be slow to show that it is of no use.
func (r *reconnect) avoidsOld() bool { return r.hangs || r.first != endpoint{} }

// connection returns the current connection, or waits for a new one. It may break at any time.
func (c *Client) connection(ctx context.Context) (*conn, error) {
	if cn := c.current.Load(); cn != nil {
		return cn, nil
	}
	r, cn, err := c.joinReconnect()
	if err != nil || cn != nil {
		return cn, err
	}
	select {
	case <-r.done:
		return r.cn, r.err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// joinReconnect returns the reconnect in progress or starts one. If there is a connection by now,
// it returns that.
func (c *Client) joinReconnect() (*reconnect, *conn, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return nil, nil, ErrClosed
	}
	if cn := c.current.Load(); cn != nil {
		return nil, cn, nil
	}
	if c.reconnect == nil {
		c.startReconnect(&reconnect{})
	}
	return c.reconnect, nil, nil
}

// replace replaces cn. With drain, the calls in progress are completed first.
func (c *Client) replace(cn *conn, drain bool) { c.leave(&reconnect{old: cn, drain: drain}) }

// moveTo replaces cn, whose server does not answer in time, by a connection to s. Writes in progress on cn fail.
func (c *Client) moveTo(s endpoint, cn *conn) { c.leave(&reconnect{old: cn, first: s}) }

// leave starts r unless the connection that it replaces has already been replaced. It reports whether it does.
func (c *Client) leave(r *reconnect) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed || !c.current.CompareAndSwap(r.old, nil) {
		return false
	}
	r.old.endUse()
	c.startReconnect(r)
	return true
}

// startReconnect must be called with c.mu held.
func (c *Client) startReconnect(r *reconnect) {
	r.done = make(chan struct{})
	c.reconnect = r
	c.wg.Go(func() {
		c.closeOld(r)
		r.cn = c.takeFound(r)
		if r.cn == nil {
			c.findServer(r)
		}
		c.publish(r)
	})
}

// closeOld closes the connection to replace and moves its address to the end.
func (c *Client) closeOld(r *reconnect) {
	if r.old == nil {
		// The last reconnect failed, and the request that started this one comes after that.
		c.failures = 0
		return
	}
	c.lostAt = time.Now()
	switch {
	case r.hangs:
		r.old.retire(true)
		c.wg.Go(func() { c.closeLate(r.old) })
	case r.drain:
		r.old.retire(false)
		r.old.awaitDrained(c.ctx)
		c.closeConn(r.old)
	default:
		c.closeConn(r.old)
	}
	if !r.drain {
		c.servers.forgetTries()
	}
	c.servers.tried(r.old.endpoint)
	c.failures = c.failuresAfter(r)
}

// closeLate closes a connection that the client has left, when its writes are answered. The monitor limits that if the
// server is silent. One without a quorum would hold them until its write timeout.
func (c *Client) closeLate(cn *conn) {
	ctx, cancel := c.ctx, func() {}
	if !cn.works() {
		ctx, cancel = context.WithTimeout(ctx, lateWrites)
	}
	defer cancel()
	cn.awaitDrained(ctx)
	c.closeConn(cn)
}

func (c *Client) closeConn(cn *conn) {
	reason := errReplaced
	if c.ctx.Err() != nil {
		reason = ErrClosed
	}
	cn.close(reason)
}

// failuresAfter returns the number of failures from which the backoff continues. A connection that
// broke early without answering a request counts as a further failure. So the client does not hurry
// from one server to the next if they all accept connections and do nothing.
func (c *Client) failuresAfter(r *reconnect) int {
	switch {
	case r.drain || r.hangs || time.Since(r.old.created) > c.cfg.MaxBackoff:
		return 0
	case r.old.served.Load():
		return 1
	}
	return c.failures + 1
}

// findServer tries all addresses, round after round, for RetryFor. A server that hangs has the time of
// two heartbeats more to go on.
func (c *Client) findServer(r *reconnect) {
	limit := c.cfg.RetryFor
	if r.hangs {
		limit += 2 * c.cfg.Heartbeat
	}
	ctx, cancel := context.WithTimeoutCause(c.ctx, limit, errDialTimeout)
	defer cancel()
	c.outage.begin()
	for {
		pause := c.backoff(c.failures)
		switch {
		case c.isOverloaded:
			pause = c.randomTime(min(c.cfg.MaxBackoff, limit/2))
		case pause > restartPause && r.err != nil && c.expectsRestart(r.err):
			pause = c.pauseInRestart()
		}
		if !sleep(ctx, pause) {
			break
		}
		round := choice{first: r.first, oneByOne: c.isOverloaded, twice: r.avoidsOld() && r.err == nil}
		if r.drain {
			round.refuser = r.old.endpoint
		}
		cn, err := c.connectToBest(ctx, &round)
		if err == nil || ctx.Err() == nil { // a round that was cut short says little
			c.isOverloaded = err != nil && round.suggestsOverload()
		}
		if err == nil {
			r.cn, r.err = cn, nil
			return
		}
		c.failures++
		if r.err == nil || ctx.Err() == nil {
			r.err = err
		}
		isLast := errors.Is(err, ErrPermission) || !round.isOurs
		if c.ctx.Err() == nil && (!isLast || c.awaitsRestart(err)) { // a watch that continues returns no error
			c.outage.note(r.err)
		}
		if isLast {
			break
		}
	}
	if r.err == nil {
		r.err = fmt.Errorf("no server found within %v: %w", c.cfg.RetryFor, r.cause(ctx))
	}
}

// expectsRestart reports whether the servers that have failed with err may be back at any moment. A host that refuses
// or closes a connection has next to no work with it.
func (c *Client) expectsRestart(err error) bool {
	return time.Since(c.lostAt) < restartTime && !hasSilentHost(err) && c.cfg.MinBackoff < restartPause
}

// cause says why a reconnect failed that did not complete a single round.
func (r *reconnect) cause(ctx context.Context) error {
	switch {
	case r.old == nil:
		return context.Cause(ctx)
	case r.hangs: // it may still be in use
		return r.old.connError(errNotResponding)
	}
	return r.old.err
}

// publish makes the result available to all requests.
func (c *Client) publish(r *reconnect) {
	c.mu.Lock()
	c.reconnect = nil
	closed := c.closed
	if closed {
		r.err = ErrClosed
	} else {
		c.current.Store(r.cn)
		c.anyCluster = c.anyCluster && r.cn == nil // StartOver may have been called since joinCluster
	}
	c.mu.Unlock()

	if closed && r.cn != nil {
		r.cn.close(ErrClosed)
		r.cn = nil
	}
	close(r.done)
	if r.cn != nil {
		c.beginToUse(r.cn)
	}
}

// beginToUse is called when cn has become the current connection.
func (c *Client) beginToUse(cn *conn) {
	if cn.works() {
		c.outage.end()
	} else {
		c.review(cn, true)
	}
	c.followMembers(cn)
}

// backoff returns the delay before the next round, after so many have failed.
func (c *Client) backoff(failures int) time.Duration {
	if failures == 0 {
		return 0
	}
	d := c.cfg.MinBackoff
	for n := 1; n < failures && d < c.cfg.MaxBackoff; n++ {
		d *= 2
	}
	d = min(d, c.cfg.MaxBackoff)
	return d/2 + time.Duration(c.random()*float64(d/2))
}

// pauseInRestart returns the delay before the next attempt to reach a server that may be back at any moment.
func (c *Client) pauseInRestart() time.Duration { return restartPause/2 + c.randomTime(restartPause/2) }

// sleep returns false if ctx ends first.
func sleep(ctx context.Context, d time.Duration) bool {
	if d == 0 {
		return ctx.Err() == nil
	}
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return true
	case <-ctx.Done():
		return false
	}
}
