package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/ha/doozerd/internal/wire"
)

// A hedgedRequest is for any voter. If one is slow, another gets it, too.
type hedgedRequest struct {
	delay      time.Duration        // until the second server gets it
	pause      time.Duration        // until each further one does
	request    func() *wire.Request // makes the request for one server
	check      func(reply) error    // returns what is wrong with a reply, or nil
	isRepeated bool                 // a server that did not give a good answer is asked again
	moreLanes  int                  // further connections that a single address gets, one soon after the other
	unused     func(reply)          // takes the replies that come after the result is known; nil: nothing waits for them
}

// roundsPerPause is how often in a pause all servers are asked again after all have failed. The time between the return of
// a cluster and the next request shortens the outage that a session survives.
const roundsPerPause = 4

// lateAnswer is how long the client waits for an answer that is not needed any more.
const lateAnswer = time.Minute

// ownServer stands for the server of the client's connection, whichever that is.
var ownServer endpoint

// A reply is the result of a hedgedRequest at one server.
type reply struct {
	req      *wire.Request
	resp     *wire.Response
	err      error
	sent     time.Duration // the request was sent at this time or later
	endpoint endpoint      // that was asked, or ownServer
	rev      int64         // of the server, 0 if it is not known
	left     bool          // the request may have left this process; not set for ownServer
}

func (a reply) ttl() time.Duration { return time.Duration(a.resp.GetTtl()) * time.Millisecond }

// isFinal reports whether the other servers would answer the same. What they say about the verb and the secrets counts only if the
// client's own server says it.
func (a reply) isFinal(fault error) bool {
	if a.endpoint != ownServer {
		return isGone(fault)
	}
	if isGone(fault) {
		return true
	}
	return slices.ContainsFunc([]error{ErrUnknownVerb, ErrPermission, ErrClosed}, func(final error) bool {
		return errors.Is(fault, final)
	})
}

// raceServers asks the client's server. If that gives no good answer within the delay, raceServers also asks the other servers, one after the
// other, on connections of their own, until one does. It returns that one.
func (c *Client) raceServers(ctx context.Context, q hedgedRequest) (_ endpoint, err error) {
	var asking sync.WaitGroup
	defer asking.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	queue := voterQueue{next: append([]endpoint{ownServer}, c.hedgeTargets(q.moreLanes)...), isRepeated: q.isRepeated}
	answers := make(chan reply)
	next, pause := time.NewTimer(0), q.delay
	defer next.Stop()
	for asked := 0; asked > 0 || len(queue.next) > 0; {
		select {
		case <-next.C:
			if s, ok := queue.take(); ok {
				asked++
				if q.unused == nil {
					asking.Go(func() { deliver(ctx, c.ask(ctx, ctx, s, q.request()), answers) })
				} else if !c.background(func() { c.askToTheEnd(ctx, s, q, answers) }) {
					return ownServer, ErrClosed
				}
				if queue.hasAskedAll || queue.next[0].lane > 0 { // a silent server must not hold up the next round, or lane
					pause = q.pause / roundsPerPause
				}
				next.Reset(pause)
				pause = q.pause
			}
		case a := <-answers:
			asked--
			fault := q.check(a)
			if fault == nil || a.isFinal(fault) {
				a.endpoint.lane = 0
				return a.endpoint, fault
			}
			if err == nil {
				err = fault
			}
			if queue.requeue(a.endpoint, fault) {
				next.Reset(0)
			} else {
				next.Reset(q.pause / roundsPerPause)
			}
		case <-ctx.Done():
			if fault := c.current.Load().fault(); fault != nil {
				return ownServer, fmt.Errorf("%w: %w", ctx.Err(), fault)
			}
			return ownServer, ctx.Err()
		}
	}
	return ownServer, c.rootCause(err)
}

// hedgeTargets returns whom a hedged request asks after the client's server. Each lane to a single address may lead to another server.
func (c *Client) hedgeTargets(moreLanes int) []endpoint {
	targets := c.servers.besides(c.current.Load())
	if c.servers.count() != 1 || len(targets) != 1 {
		return targets
	}
	for next := targets[0]; next.lane < moreLanes; {
		next.lane++
		targets = append(targets, next)
	}
	return targets
}

// deliver sends an answer. It returns false if ctx ends, because nobody waits for the answer any more.
func deliver(ctx context.Context, a reply, to chan<- reply) bool {
	select {
	case to <- a:
		return true
	case <-ctx.Done():
		return false
	}
}

// askToTheEnd asks a server. If ctx ends after the request was sent, it waits for lateAnswer more.
func (c *Client) askToTheEnd(ctx context.Context, s endpoint, q hedgedRequest, answers chan<- reply) {
	longer, cancel := context.WithCancel(c.ctx)
	defer cancel()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(lateAnswer, cancel) })()
	if a := c.ask(ctx, longer, s, q.request()); !deliver(ctx, a, answers) {
		q.unused(a)
	}
}

// A voterQueue has the servers to ask.
type voterQueue struct {
	next        []endpoint
	failed      []endpoint // to be asked after all others
	isRepeated  bool
	hasRefused  bool // the client's server
	hasAskedAll bool
}

func (q *voterQueue) take() (s endpoint, ok bool) {
	if len(q.next) == 0 {
		q.next, q.failed = q.failed, nil
	}
	if len(q.next) == 0 {
		return ownServer, false
	}
	s, q.next = q.next[0], q.next[1:]
	q.hasAskedAll = q.hasAskedAll || len(q.next) == 0
	return s, true
}

// requeue is called when a server has given no good answer. It reports whether the next server can be asked at once.
func (q *voterQueue) requeue(s endpoint, fault error) bool {
	switch {
	case !q.isRepeated:
	case s == ownServer && !q.hasRefused && errors.As(fault, new(*Error)):
		// While the cluster replaces the session leader, the others would refuse as well.
		q.hasRefused = true
		q.next = slices.Insert(q.next, 0, ownServer)
	default:
		q.failed = append(q.failed, s)
	}
	if len(q.next) > 0 {
		return true
	}
	q.next, q.failed = q.failed, nil
	return false
}

// ask sends a request to a server, which may be ownServer. For patience, see doPatiently.
func (c *Client) ask(ctx, patience context.Context, s endpoint, r *wire.Request) reply {
	if s == ownServer {
		a := reply{req: r, sent: c.now()}
		a.resp, a.err = c.doPatiently(ctx, patience, r)
		return a
	}
	return c.askOther(ctx, patience, s, r)
}

func (c *Client) askOn(ctx, patience context.Context, cn *conn, r *wire.Request) reply {
	a := reply{req: r, endpoint: cn.endpoint, sent: c.now()}
	if ctx.Err() != nil {
		a.err = ctx.Err()
		return a
	}
	cl, err := cn.start(r, false)
	if err != nil {
		a.err = err
		return a
	}
	a.resp, a.err = cl.waitIfSent(ctx, patience)
	if a.err == nil {
		a.err = responseError(a.resp)
	}
	a.left = cl.sent
	return a
}
