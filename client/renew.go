package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/ha/doozerd/internal/sessionfile"
	"github.com/ha/doozerd/internal/wire"
)

// A session is renewed three times in the time for which it can live without that. If the client's server does not answer in a
// quarter of that time, the client also asks the other servers. With the default TTL, that is longer than a cluster needs to replace
// the voter that is in charge of sessions.
const (
	renewalsPerLife = 3
	patiencePerLife = 4
)

// usableTTL is how long the session lasts if it is not renewed.
func (s *Session) usableTTL() time.Duration { return s.cfg.TTL - s.cfg.Grace }

// hedgeDelay is how long the client waits for its server before it asks another one.
func (s *Session) hedgeDelay() time.Duration { return s.usableTTL() / patiencePerLife }

// open creates the session at a voter. Each attempt has a new id: an earlier one may still create its session, or may have created
// one that has ended since. Only one of the sessions is used, so the client ends the others.
func (s *Session) open(ctx context.Context) error {
	ttl := int32(s.cfg.TTL.Milliseconds())
	_, err := s.c.raceServers(ctx, s.hedgeDelay(), hedgedRequest{
		request: func() *wire.Request {
			id := sessionfile.NewID()
			return &wire.Request{Verb: wire.Request_OPEN.Enum(), Session: &id, Ttl: &ttl, Value: []byte(s.cfg.Owner)}
		},
		check: func(a reply) error {
			if a.err == nil {
				s.id, s.rev = a.req.GetSession(), a.resp.GetRev()
				s.grant(a)
			} else {
				s.c.background(func() { s.c.endUnused(a) })
			}
			return a.err
		},
		unused: s.c.endUnused,
	})
	if errors.Is(err, ErrUnknownVerb) {
		return fmt.Errorf("sessions need release 1.2.0 or later on all servers: %w", err)
	}
	if err == nil && s.Remaining() < s.cfg.TTL/2 {
		err = s.renew(ctx) // the answer took long
	}
	if err == nil && s.Remaining() <= s.cfg.Grace {
		err = ErrSessionExpired
	}
	return err
}

// endUnused ends the session that a request has created, or may have created, although no program uses it. Otherwise
// doozer sessions would list it until its ttl is over.
func (c *Client) endUnused(a reply) {
	if a.err != nil && !a.left && !errors.Is(a.err, ErrUnknownOutcome) {
		return // there is none
	}
	ctx, cancel := context.WithTimeout(c.ctx, lateAnswer)
	defer cancel()
	_ = c.EndSession(ctx, a.req.GetSession()) // if this fails, the session ends after its ttl
}

// keepRenewing renews the session until its context ends.
func (s *Session) keepRenewing() {
	defer close(s.done)
	for sleep(s.ctx, s.c.untilRenewal(s.usableTTL()/renewalsPerLife)) {
		err := s.renew(s.ctx)
		if isGone(err) {
			s.end(err)
		}
		if err == nil {
			s.failure.Store(nil)
		}
	}
}

// renewalMoments is the number of moments in each interval at which clients renew their sessions.
const renewalMoments = 8

// untilRenewal returns the time until the client's sessions with this interval are renewed next, at most the interval.
//
//   - They share that moment, so that their requests share packets.
//   - The moments follow the wall clock, so clients on different hosts share them, too. A server wakes less often then, and that is most
//     of what an idle session costs. A wrong clock only loses this saving.
//   - Each client draws its moment, even if many were started together: when their server dies, the others do not get all sessions at once.
func (c *Client) untilRenewal(every time.Duration) time.Duration {
	moment := time.Duration(c.renewalPhase()*renewalMoments) * (every / renewalMoments)
	return every - (time.Duration(time.Now().UnixNano()).Abs()+moment)%every
}

// renew renews the session at a voter. If the client's server does not renew it, but another one does, the client moves there. If no
// server does, it stays: it would gain nothing by leaving, and would not learn the outcome of its writes.
func (s *Session) renew(ctx context.Context) error {
	here := s.c.current.Load()
	addr, err := s.c.raceServers(ctx, s.hedgeDelay(), hedgedRequest{request: s.renewal, check: s.checkRenewal, isRepeated: true})
	if err != nil || addr == "" || here == nil {
		return err
	}
	// Perhaps its server was slow for a reason that has passed, such as the death of another server.
	again, cancel := context.WithTimeout(ctx, s.hedgeDelay()/2)
	defer cancel()
	received := here.received.Load()
	a := s.c.askOn(again, here, s.renewal())
	isBusy := !a.left || here.received.Load()-received >= maxBatch // the request or its answer waits for a large value
	if s.checkRenewal(a) != nil && !isBusy {
		s.c.moveTo(addr, here)
	}
	return nil
}

func (s *Session) renewal() *wire.Request { return sessionRequest(wire.Request_RENEW, s.id) }

func (s *Session) checkRenewal(a reply) error {
	a.err = s.explainEnd(a.err, a.rev)
	if a.err == nil {
		s.grant(a)
		if a.ttl() < s.cfg.TTL/2 {
			a.err = errShortLease
		}
	}
	if a.err != nil {
		s.failure.Store(&a.err)
	}
	return a.err
}

// grant records for how long the session lives. The time counts from when the request was sent, because the server may have
// answered at once.
func (s *Session) grant(a reply) {
	until := int64(a.sent + a.ttl())
	for {
		before := s.until.Load()
		if until <= before || s.until.CompareAndSwap(before, until) {
			return
		}
	}
}

// A hedgedRequest is for any voter. If one is slow, another gets it, too.
type hedgedRequest struct {
	request    func() *wire.Request // makes the request for one server
	check      func(reply) error    // returns what is wrong with a reply, or nil
	isRepeated bool                 // a server that did not give a good answer is asked again
	unused     func(reply)          // takes the replies that come after the result is known; nil: nothing waits for them
}

// lateAnswer is how long the client waits for an answer that is not needed any more.
const lateAnswer = time.Minute

// A reply is the result of a hedgedRequest at one server.
type reply struct {
	req  *wire.Request
	resp *wire.Response
	err  error
	sent time.Duration // the request was sent at this time or later
	addr string        // of the server, "" if the client's own was asked
	rev  int64         // of the server, 0 if it is not known
	left bool          // the request may have left this process; not set if addr is ""
}

func (a reply) ttl() time.Duration { return time.Duration(a.resp.GetTtl()) * time.Millisecond }

// isFinal reports whether the other servers would answer the same. What they say about the verb and the secrets counts only if the
// client's own server says it.
func (a reply) isFinal(fault error) bool {
	if a.addr != "" {
		return isGone(fault)
	}
	if isGone(fault) {
		return true
	}
	return slices.ContainsFunc([]error{ErrUnknownVerb, ErrPermission, ErrClosed}, func(final error) bool {
		return errors.Is(fault, final)
	})
}

// errNewHistory ends sessions when the cluster goes on after an escape, or from journals: it knows no sessions from before.
var errNewHistory = fmt.Errorf("%w: the cluster has lost its majority since, and all sessions have ended", ErrSessionExpired)

// explainEnd returns errNewHistory instead of ErrNoSession if that is the reason. The server is at rev or later.
func (s *Session) explainEnd(err error, rev int64) error {
	if errors.Is(err, ErrNoSession) && crossesLeap(s.rev, max(rev, s.c.seenRev.Load())) {
		return errNewHistory
	}
	return err
}

// isGone reports whether the error of a request means that the session has ended.
func isGone(err error) bool { return errors.Is(err, ErrNoSession) || errors.Is(err, errNewHistory) }

// errShortLease means that a voter has granted less than half the TTL, because it has had no recent majority.
var errShortLease = errors.New("the server has had no majority for some time")

// raceServers asks the client's server. If that gives no good answer within the delay, raceServers also asks the other servers, one after the
// other, on connections of their own, until one does. It returns the address of that one, or "" for the client's server.
func (c *Client) raceServers(ctx context.Context, delay time.Duration, q hedgedRequest) (addr string, err error) {
	var asking sync.WaitGroup
	defer asking.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	queue := voterQueue{next: append([]string{""}, c.otherAddrs()...), isRepeated: q.isRepeated}
	answers := make(chan reply)
	next, pause := time.NewTimer(0), delay
	defer next.Stop()
	for asked := 0; asked > 0 || len(queue.next) > 0; {
		select {
		case <-next.C:
			if addr, ok := queue.take(); ok {
				asked++
				if q.unused == nil {
					asking.Go(func() { deliver(ctx, c.ask(ctx, addr, q.request()), answers) })
				} else if !c.background(func() { c.askToTheEnd(ctx, addr, q, answers) }) {
					return "", ErrClosed
				}
				next.Reset(pause)
				pause = delay / 2
			}
		case a := <-answers:
			asked--
			fault := q.check(a)
			if fault == nil || a.isFinal(fault) {
				return a.addr, fault
			}
			if err == nil {
				err = fault
			}
			if queue.requeue(a.addr, fault) {
				next.Reset(0)
			} else {
				next.Reset(delay / 2)
			}
		case <-ctx.Done():
			return "", ctx.Err()
		}
	}
	return "", err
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

// askToTheEnd asks a server, and goes on for lateAnswer when ctx has ended.
func (c *Client) askToTheEnd(ctx context.Context, addr string, q hedgedRequest, answers chan<- reply) {
	longer, cancel := context.WithCancel(c.ctx)
	defer cancel()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(lateAnswer, cancel) })()
	if a := c.ask(longer, addr, q.request()); !deliver(ctx, a, answers) {
		q.unused(a)
	}
}

// A voterQueue has the addresses of the servers to ask. "" is the client's server.
type voterQueue struct {
	next       []string
	failed     []string // to be asked after all others
	isRepeated bool
	hasRefused bool // the client's server
}

func (q *voterQueue) take() (addr string, ok bool) {
	if len(q.next) == 0 {
		return "", false
	}
	addr, q.next = q.next[0], q.next[1:]
	return addr, true
}

// requeue is called when a server has given no good answer. It reports whether the next server can be asked at once.
func (q *voterQueue) requeue(addr string, fault error) bool {
	switch {
	case !q.isRepeated:
	case addr == "" && !q.hasRefused && errors.As(fault, new(*Error)):
		// While the cluster replaces the voter in charge of sessions, the others would refuse as well.
		q.hasRefused = true
		q.next = slices.Insert(q.next, 0, "")
	default:
		q.failed = append(q.failed, addr)
	}
	if len(q.next) > 0 {
		return true
	}
	q.next, q.failed = q.failed, nil
	return false
}

// ask sends a request to the server at addr, or to the client's server.
func (c *Client) ask(ctx context.Context, addr string, r *wire.Request) reply {
	if addr == "" {
		a := reply{req: r, sent: c.now()}
		a.resp, a.err = c.do(ctx, r)
		return a
	}
	return c.askOther(ctx, addr, r)
}

// otherAddrs returns the addresses of the other servers in random order. If there is only one address, it may lead to several servers.
func (c *Client) otherAddrs() []string {
	addrs := shuffled(c.cfg.Addrs, c.random)
	if cn := c.current.Load(); cn != nil && len(addrs) > 1 {
		addrs = slices.DeleteFunc(addrs, func(addr string) bool { return addr == cn.addr })
	}
	return addrs
}

func (c *Client) askOn(ctx context.Context, cn *conn, r *wire.Request) reply {
	a := reply{req: r, addr: cn.addr, sent: c.now()}
	cl, err := cn.start(r, false)
	if err != nil {
		a.err = err
		return a
	}
	a.resp, a.err = awaitResponse(ctx, cl)
	a.left = cl.sent
	return a
}
