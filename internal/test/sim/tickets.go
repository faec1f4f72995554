package sim

import (
	"cmp"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/ha/doozerd/internal/backend"
	"github.com/ha/doozerd/internal/monitor"
	"github.com/ha/doozerd/internal/ticket"
	"github.com/ha/doozerd/internal/wire"
	"github.com/ha/doozerd/peer"
	"github.com/ha/doozerd/store"
)

// Packages ticket and monitor decide what the clients send after a fault. This file carries their requests, and shows the
// answers to the oracle in ticketoracle.go.

const (
	longestWay    = 10 * time.Second // of a copy on the way to its node
	longestOutage = 30 * time.Second // that a client of a journaled cluster waits for an outcome
	longestStop   = 3 * time.Second  // of a client's process
	clockMargin   = 8                // a node's clock may be fast by one part in clockMargin
)

// Formats of trace entries that tests count.
const (
	toldSuccess      = "%s tells that %s has succeeded"
	toldVoid         = "%s tells that %s is void"
	toldVoidByAge    = "%s has had all receipts since %s was sent"
	toldAfterRestart = "%s tells the success of %s after a restart of all nodes"
	nobodyCanTell    = "no voter can tell what has become of %s"
	bystanderVoided  = "%s is void, because its fence has moved"
	lateCopy         = "%s reaches its node after it was called void"
	lateAfterJump    = "%s reaches its node after a recovery"
	givenUpEnded     = "%s ends the given-up copy %s"
	writesAtLagging  = "client %d writes at %s, which lags behind a given-up copy"
	suspected        = "a client suspects %s"
	askedRev         = "a client asks %s for the rev after a pause"
	raisedAmidFaults = "%s has raised the cluster to level 4"
)

// drawTickets decides how the clients of a run fail over, and whether an operator raises the level.
func (p *plan) drawTickets(r *rand.Rand) {
	if p.promptness == (promptness{}) {
		p.mishaps = pick(r, 0, 0.02, 0.1, 0.3)
	}
	if p.mayRaise && p.level3 && !p.durable && oneIn(r, 8) {
		p.level3, p.beginsAtLevel3 = false, true
	}
	p.raises = p.mayRaise && !p.level3 && (p.beginsAtLevel3 || !oneIn(r, 4))
}

// planRaise lets an operator run doozer upgrade during the faults.
func (w *world) planRaise() {
	if w.plan.beginsAtLevel3 {
		w.raise(store.LevelKeys)
	}
	if w.plan.raises {
		w.after(between(w.tickets.rand, 0, w.plan.faultTime*3/4), func() { w.raise(store.LevelTickets) })
	}
}

// raise asks one voter after the other for a level, until a voter has that level or the load ends.
func (w *world) raise(level int) {
	voters := votersOf(w.healthy())
	if w.now > w.loadEnd || slices.ContainsFunc(voters, func(n *node) bool { return n.view().Snapshot().Level() >= level }) {
		return
	}
	w.after(500*time.Millisecond, func() { w.raise(level) })
	if len(voters) == 0 {
		return
	}
	n := pick(w.tickets.rand, voters...)
	n.turn(func() {
		switch {
		case !n.writable():
		case !n.core.HasLevel3():
			n.core.RaiseLevel(func(error) {})
		case level == store.LevelTickets:
			n.core.RaiseToLevel4(func(err error) {
				if err == nil {
					w.trace(raisedAmidFaults, n.id)
				}
			})
		}
	})
}

// A caller is the part of a client that talks to nodes.
type caller struct {
	*oracle
	user        string
	id          uint64
	pace        monitor.Pace
	root        *history // of its cluster; nil in drills with real journals
	book        *ticket.Book
	connections map[*node]*connection
	stopped     time.Duration // until then
	givenUp     []*writeCopy  // that no node has ended yet
}

var users = []string{"", store.AdminName, "alice", "alice", "bob.smith"}

func (w *world) newCaller() *caller {
	r := w.tickets.rand
	return &caller{oracle: w.tickets, user: pick(r, users...), id: r.Uint64() | 1, book: new(ticket.Book), connections: map[*node]*connection{}}
}

// after calls do after a time, or as soon as the client runs again.
func (c *caller) after(d time.Duration, do func()) { c.w.after(d, func() { c.whenRunning(do) }) }

func (c *caller) whenRunning(do func()) {
	if c.w.now < c.stopped {
		c.after(c.stopped-c.w.now, do)
	} else {
		do()
	}
}

// hasMishap draws a fault that no node causes. share is relative to those of the connections.
func (c *caller) hasMishap(share float64) bool {
	return (c.w.epochs != nil || c.w.now < c.w.loadEnd) && chance(c.rand, share*c.w.plan.mishaps)
}

// barrier sends a NOP to n.
func (c *caller) barrier(n *node, done func(answer)) {
	a := &attempt{caller: c, done: done}
	c.after(clientTimeout, func() { a.finish(answer{err: errTimeout}) })
	c.connect(n).start(&call{verb: wire.Request_NOP, kind: monitor.Prompt, done: a.finish}, n.barrier)
}

// An attempt is a copy whose client waits.
type attempt struct {
	*caller
	*writeCopy
	write  *clientWrite
	heard  func(answer) // gets the node's own answer unless the copy is void, also if the client never does
	done   func(answer) // gets the result once
	call   *call        // nil until the copy is sent
	isOver bool

	isAsking bool
	unable   []*node // that cannot tell the outcome
}

var errVoid = errors.New("the copy is void")

// send sends the next copy of a write to n. The error of the result is errVoid if another copy may follow.
func (c *caller) send(n *node, cw *clientWrite, mark string, m store.Mutation, heard, done func(answer)) {
	a := &attempt{caller: c, writeCopy: &writeCopy{mark: mark, mutation: m, history: n.history}, write: cw, heard: heard, done: done}
	if cw.caller == nil {
		cw.caller, cw.began = c, c.nextMoment()
	}
	patience := retryLimit
	if c.hasMishap(0.25) {
		patience = between(c.rand, 0, pick(c.rand, time.Millisecond, 100*time.Millisecond, time.Second))
	} else if c.w.epochs != nil {
		patience = longestOutage
	}
	c.after(patience, a.giveUp)
	a.prepare(c.connect(n))
}

// prepare sends the requests that must precede the copy, and then the copy.
func (a *attempt) prepare(cn *connection) {
	goOnIf := func(mayGoOn bool) {
		if !mayGoOn {
			a.giveUp()
		} else if !a.isOver {
			a.after(0, func() { a.prepare(cn) })
		}
	}
	if a.isOver || cn.node.history != a.history {
		a.giveUp()
		return
	}
	switch step, t := a.write.Next(a.w.now, &cn.tickets, a.mutation.Path); step {
	case ticket.EndGivenUp:
		a.ask(cn, t, func(o backend.Outcome) { a.noteEnd(cn.node, t, o) }, func(told answer) {
			goOnIf(cn.tickets.Book.NoteEnd(t, cn.tickets.Fence(), told.resp))
		})
	case ticket.AskRev:
		a.w.trace(askedRev, cn.node.id)
		cn.askRev(monitor.Prompt, false, func(told answer) { goOnIf(told.resp != nil) })
	default:
		a.sendCopy(cn, t)
	}
}

func (a *attempt) copyOf(t ticket.Ticket) backend.Copy {
	return backend.Copy{Fence: t.Fence, Client: a.id, Ticket: store.Ticket{Seq: t.Seq, Since: t.Since}}
}

func (a *attempt) sendCopy(cn *connection, t ticket.Ticket) {
	a.Copy, a.sent = a.copyOf(t), a.w.now
	a.call = &call{verb: wire.Request_SET, kind: monitor.Prompt, left: a.beginToAsk, done: func(told answer) {
		switch {
		case a.isOver:
			cn.tickets.Book.NoteLateAnswer(t, told.resp)
		case a.write.NoteAnswer(told.resp) == ticket.Open && t.Seq != 0:
			a.beginToAsk()
		default:
			a.finish(told)
		}
	}}
	a.add(a.write, a.writeCopy)
	cn.start(a.call, func(respond func(answer)) {
		if t.Seq == 0 || !a.hasMishap(1) {
			a.arrive(cn, respond)
			return
		}
		way := between(a.rand, 0, pick(a.rand, 0, 0, 100*time.Millisecond, time.Second, longestWay))
		a.arrives = a.w.now + way
		a.w.after(way, func() { a.arrive(cn, respond) })
		if oneIn(a.rand, 8) {
			a.stopped = a.w.now + between(a.rand, 0, longestStop)
		}
		cn.isCut = !oneIn(a.rand, 4) // otherwise later requests pass the copy
		if cn.isCut && oneIn(a.rand, 2) {
			a.after(between(a.rand, 0, pick(a.rand, time.Millisecond, 100*time.Millisecond)), cn.close)
		}
	})
}

// arrive does what a server does with the copy.
func (a *attempt) arrive(cn *connection, respond func(answer)) {
	n, present := cn.node, cn.greeting()
	if n.dead {
		return
	}
	if a.Since > present.GetRev() || a.Fence != present.GetFence() {
		n.turn(func() { respond(answer{err: errVoid}) })
		return
	}
	if a.isCalledVoid() {
		a.w.trace(lateCopy, a.mark)
	}
	if a.w.now > a.sent && epochOf(present.GetRev()) > epochOf(a.Since) {
		a.w.trace(lateAfterJump, a.mark)
	}
	n.proposeBytes(a.encode(), func(result answer) {
		if result.err == nil && result.event.Err == store.ErrFenced {
			a.noteFenced(a.writeCopy, n)
			result = answer{err: errVoid}
		} else {
			a.heard(result)
		}
		respond(result)
	})
}

// encode makes some copies the last change of a transaction.
func (a *attempt) encode() []byte {
	m, by := a.mutation, store.Envelope{Author: store.Author{User: a.user, Addr: a.mark, Client: a.id}, Ticket: a.Ticket}
	switch {
	case a.Seq == 0:
		return m.Append(nil)
	case m.Op != store.Set || !oneIn(a.rand, 8):
		return m.Append(by.Append(nil))
	}
	return store.Transaction{
		{Op: store.Set, Path: "/beside", Guard: store.Clobber},
		{Op: m.Op, Path: m.Path, Guard: m.Guard, Body: m.Body, Session: m.Session},
	}.Append(by.Append(nil))
}

func (a *attempt) finish(result answer) {
	if a.isOver {
		return
	}
	a.isOver = true
	if a.write != nil && result.err != errVoid {
		a.write.ended, a.write.result = a.nextMoment(), result
	}
	a.done(result)
}

// giveUp is called when the program's patience ends.
func (a *attempt) giveUp() {
	switch {
	case a.isOver:
	case a.call == nil:
		a.finish(answer{err: peer.ErrNoMajority}) // nothing was sent
	default:
		a.call.kind = monitor.Ordinary
		if a.Seq != 0 {
			a.write.GiveUp()
			a.givenUp = append(a.givenUp, a.writeCopy)
		}
		a.finish(answer{err: errTimeout})
	}
}

// servers returns the nodes that may be asked about c. A client notices a cluster that has begun without data.
func (c *caller) servers(of *writeCopy) []*node {
	return slices.DeleteFunc(c.w.healthy(), func(n *node) bool { return !of.mayAsk(n) })
}

// laggingVoter returns a voter that has not reached the since of a given-up copy which is still on its way, or nil.
func (c *caller) laggingVoter() *node {
	for _, of := range c.givenUp {
		for _, n := range votersOf(c.servers(of)) {
			if c.w.now < of.arrives && n.history == of.history && n.view().Snapshot().Rev() < of.Since {
				return n
			}
		}
	}
	return nil
}

func (c *writeCopy) mayAsk(n *node) bool {
	return n.joined() && n.serves() && (c.history == nil || n.history.root() == c.history.root())
}

func (a *attempt) beginToAsk() {
	if a.Seq != 0 && !a.isAsking {
		a.isAsking = true
		a.askAnother()
	}
}

// askAnother asks one node after the other for the outcome, observers included.
func (a *attempt) askAnother() {
	servers := slices.DeleteFunc(a.servers(a.writeCopy), func(n *node) bool { return slices.Contains(a.unable, n) })
	switch {
	case a.isOver:
	case len(a.unable) > 0 && !slices.ContainsFunc(servers, (*node).writable):
		a.w.trace(nobodyCanTell, a.mark)
		a.giveUp()
	case len(servers) == 0:
		a.after(lookEvery, a.askAnother)
	default:
		n := pick(a.rand, servers...)
		a.ask(a.connect(n), a.write.Copy, func(o backend.Outcome) { a.noteOutcome(n, o) }, a.takeOutcome)
	}
}

func (a *attempt) takeOutcome(told answer) {
	if a.isOver {
		return
	}
	switch m := a.mutation; a.write.NoteOutcome(told.resp) {
	case ticket.Known:
		told.event = store.Event{Rev: told.resp.GetRev(), Op: m.Op, Path: m.Path, Body: m.Body}
		a.finish(told)
	case ticket.Void:
		told.err = errVoid
		a.finish(told)
	default:
		a.after(between(a.rand, retryDelay, lookEvery), a.askAnother)
	}
}

// ask sends an OUTCOME. note gets what the node says, also if the client never does.
func (a *attempt) ask(cn *connection, t ticket.Ticket, note func(backend.Outcome), done func(answer)) {
	cn.start(&call{verb: wire.Request_OUTCOME, kind: monitor.Prompt, done: done}, func(respond func(answer)) {
		cn.node.askOutcome(a.copyOf(t), func(o backend.Outcome, err error) {
			resp := &wire.Response{Rev: &o.Now}
			switch {
			case err != nil || !a.mayAsk(cn.node):
				respond(answer{err: cmp.Or(err, errGone)})
				return
			case o.Rev > 0:
				resp = &wire.Response{Flags: new(wire.FlagSet), Rev: &o.Rev, Since: &o.Now}
			case !o.IsCertain:
				resp.ErrCode = wire.Response_TOO_LATE.Enum()
			}
			note(o)
			respond(answer{resp: resp})
		})
	})
}

// noteOutcome tells the oracle what n claims about the copy.
func (a *attempt) noteOutcome(n *node, o backend.Outcome) {
	switch age := a.w.now - a.sent; {
	case o.Rev > 0:
		a.noteSuccess(a.writeCopy, n, o.Rev)
		a.w.after(0, a.snoop)
		return
	case o.IsCertain:
		a.w.trace(toldVoid, n.id, a.mark)
		a.noteVoid(a.writeCopy, n)
		return
	case age+age/clockMargin < o.ReceiptsFor && !n.hasClockJumped: // proto.md lets a client that trusts the clocks rely on that
		a.w.trace(toldVoidByAge, n.id, a.mark)
		a.noteVoid(a.writeCopy, n)
	default:
		a.checkUnable(a.writeCopy, n)
	}
	a.unable = append(a.unable, n)
}

// noteEnd tells the oracle which given-up copies n claims to have ended.
func (c *caller) noteEnd(n *node, question ticket.Ticket, o backend.Outcome) {
	c.givenUp = slices.DeleteFunc(c.givenUp, func(of *writeCopy) bool {
		isEnded := o.IsCertain && of.Since <= question.Since && of.mayAsk(n)
		if isEnded {
			c.w.trace(givenUpEnded, n.id, of.mark)
			of.claim(hasEnded, n, 0)
		}
		return isEnded
	})
}

// snoop lets another user ask for the copy, which has succeeded.
func (a *attempt) snoop() {
	servers, of := a.servers(a.writeCopy), a.Copy
	of.Fence = store.FenceOf(pick(a.rand, users...))
	if of.Fence == a.Fence || len(servers) == 0 || !oneIn(a.rand, 4) {
		return
	}
	pick(a.rand, servers...).askOutcome(of, func(o backend.Outcome, _ error) {
		if o.Rev > 0 {
			a.w.fail("%s learns that %s of %s has rev %d", of.Fence, a.mark, a.Fence, o.Rev)
		}
	})
}

// askOutcome asks n what has become of a copy. It calls done with the answer, if there is one.
func (n *node) askOutcome(of backend.Copy, done func(backend.Outcome, error)) {
	n.turn(func() {
		var outcome backend.Outcome
		tag := n.expect(func(a answer) { done(outcome, a.err) })
		n.stepper.Outcome(of, func(o backend.Outcome, err error) {
			outcome = o
			n.answer(tag, answer{event: store.Event{Rev: o.Rev}, err: err})
		})
	})
}
