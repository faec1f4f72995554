package sim

import (
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/ha/doozerd/internal/backend"
	"github.com/ha/doozerd/peer"
	"github.com/ha/doozerd/store"
)

// At level 4, clients give each copy of a write a ticket, and fail over as package client does. This file stands in for
// packages client and server. The oracle in ticketoracle.go judges all that the nodes answer.

const (
	maxVoided     = 4                // copies of one write; the next one has no ticket
	longestWay    = 10 * time.Second // of a copy on the way to its node
	longestOutage = 30 * time.Second // that a client of a journaled cluster waits for an outcome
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
	abandonedEnded   = "%s ends the abandoned copy %s"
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

// A ticketHolder is the part of a client that sends copies, and asks for their outcome.
type ticketHolder struct {
	*oracle
	user      string
	id        uint64
	seq       int32
	since     int64
	isIdle    bool         // it learns a newer rev only from the answer "void"
	abandoned []*writeCopy // that may still be alive
}

var users = []string{"", store.AdminName, "alice", "alice", "bob.smith"}

func (w *world) newTicketHolder() *ticketHolder {
	r := w.tickets.rand
	return &ticketHolder{oracle: w.tickets, user: pick(r, users...), id: r.Uint64() | 1, isIdle: oneIn(r, 3)}
}

// A clientWrite is what a program has asked for once.
type clientWrite struct{ copies []*writeCopy }

// takesTicket reports whether the next copy gets a ticket at n.
func (cw *clientWrite) takesTicket(n *node) bool {
	return len(cw.copies) < maxVoided && n.joined() && n.serves() && n.core.HasLevel4()
}

// A writeCopy is one attempt to make a write.
type writeCopy struct {
	backend.Copy
	mark     string // unique in a run. The copy has it as the address of its author
	mutation store.Mutation
	sent     time.Duration
	history  *history // of its node then; nil in drills with real journals

	changes []point
	claims  []claim
}

// An attempt is a copy whose client waits.
type attempt struct {
	*ticketHolder
	*writeCopy
	heard    func(answer)        // gets the node's own answer unless the copy is void, also if the client never does
	done     func(*node, answer) // gets the result once, and the node that has told it
	isAsking bool                // the client has stopped waiting for the node's own answer
	isOver   bool
	unable   []*node // that cannot tell the outcome
}

var errVoid = errors.New("the copy is void")

// send sends the next copy of a write to n. The error of the result is errVoid if another copy may follow.
func (h *ticketHolder) send(n *node, cw *clientWrite, mark string, m store.Mutation, heard func(answer), done func(*node, answer)) {
	h.endAbandoned(n)
	if h.seq++; !h.isIdle || h.since == 0 {
		h.since = n.view().Snapshot().Rev()
	}
	c := &writeCopy{mark: mark, mutation: m, sent: h.w.now, history: n.history}
	c.Copy = backend.Copy{Fence: store.FenceOf(h.user), Client: h.id, Ticket: store.Ticket{Seq: h.seq, Since: h.since}}
	h.add(cw, c)
	a := &attempt{ticketHolder: h, writeCopy: c, heard: heard, done: done}
	if !h.hasMishap() {
		h.w.after(clientTimeout, func() { a.answered(n, answer{err: errTimeout}) })
		a.arrive(n)
		return
	}
	a.isAsking = true
	h.w.after(between(h.rand, 0, pick(h.rand, time.Millisecond, 100*time.Millisecond, time.Second)), func() {
		if oneIn(h.rand, 6) {
			a.abandon()
		} else {
			a.ask()
		}
	})
	h.w.after(between(h.rand, 0, pick(h.rand, 0, 0, 100*time.Millisecond, time.Second, longestWay)), func() { a.arrive(n) })
}

// hasMishap reports whether the connection of the next copy breaks: the answer is lost, and the copy may be late.
func (h *ticketHolder) hasMishap() bool {
	return (h.w.epochs != nil || h.w.now < h.w.loadEnd) && chance(h.rand, h.w.plan.mishaps)
}

// arrive does what the server of n does with the copy.
func (a *attempt) arrive(n *node) {
	if n.dead {
		return
	}
	rev := n.view().Snapshot().Rev()
	if a.Since > rev {
		a.answered(n, answer{err: errVoid})
		return
	}
	if a.isCalledVoid() {
		a.w.trace(lateCopy, a.mark)
	}
	if a.w.now > a.sent && epochOf(rev) > epochOf(a.Since) {
		a.w.trace(lateAfterJump, a.mark)
	}
	n.proposeBytes(a.encode(), func(result answer) {
		if result.err == nil && result.event.Err == store.ErrFenced {
			a.noteFenced(a.writeCopy, n)
			result = answer{err: errVoid}
		} else {
			a.heard(result)
		}
		a.answered(n, result)
	})
}

// encode makes some copies the last change of a transaction.
func (a *attempt) encode() []byte {
	m, by := a.mutation, store.Envelope{Author: store.Author{User: a.user, Addr: a.mark, Client: a.id}, Ticket: a.Ticket}
	if m.Op != store.Set || !oneIn(a.rand, 8) {
		return m.Append(by.Append(nil))
	}
	return store.Transaction{
		{Op: store.Set, Path: "/beside", Guard: store.Clobber},
		{Op: m.Op, Path: m.Path, Guard: m.Guard, Body: m.Body},
	}.Append(by.Append(nil))
}

// answered takes the answer of the node that has got the copy.
func (a *attempt) answered(n *node, result answer) {
	switch {
	case a.isAsking || a.isOver:
	case errors.Is(result.err, peer.ErrOutcomeUnknown), errors.Is(result.err, errGone), errors.Is(result.err, errTimeout):
		a.isAsking = true
		a.w.after(retryDelay, a.ask)
	default:
		a.finish(n, result)
	}
}

func (a *attempt) finish(n *node, result answer) {
	if result.err == errVoid {
		a.since = n.view().Snapshot().Rev()
	}
	a.isOver = true
	a.done(n, result)
}

func (a *attempt) abandon() {
	a.abandoned = append(a.abandoned, a.writeCopy)
	a.finish(nil, answer{err: errTimeout})
}

// servers returns the nodes that may be asked about c. A client notices a cluster that has begun without data.
func (h *ticketHolder) servers(c *writeCopy) []*node {
	return slices.DeleteFunc(h.w.healthy(), func(n *node) bool { return !c.mayAsk(n) })
}

func (c *writeCopy) mayAsk(n *node) bool {
	return n.joined() && n.serves() && (c.history == nil || n.history.root() == c.history.root())
}

// ask asks one node after the other for the outcome, observers included.
func (a *attempt) ask() {
	limit := retryLimit
	if a.w.epochs != nil {
		limit = longestOutage
	}
	servers := slices.DeleteFunc(a.servers(a.writeCopy), func(n *node) bool { return slices.Contains(a.unable, n) })
	switch {
	case len(a.unable) > 0 && !slices.ContainsFunc(servers, (*node).writable):
		a.w.trace(nobodyCanTell, a.mark)
		a.abandon()
	case a.w.now-a.sent > limit:
		a.abandon()
	case len(servers) == 0:
		a.w.after(lookEvery, a.ask)
	default:
		a.askAt(pick(a.rand, servers...))
	}
}

func (a *attempt) askAt(n *node) {
	isWaiting := true
	askAnother := func() {
		if isWaiting {
			isWaiting = false
			a.w.after(between(a.rand, retryDelay, lookEvery), a.ask)
		}
	}
	a.w.after(clientTimeout, askAnother)
	n.askOutcome(a.Copy, func(o backend.Outcome, err error) {
		if err != nil || !a.mayAsk(n) {
			askAnother()
			return
		}
		result, isKnown := a.resultOf(n, o)
		switch {
		case !isKnown:
			a.unable = append(a.unable, n)
			askAnother()
		case isWaiting:
			isWaiting = false
			a.finish(n, result)
		}
	})
}

// resultOf returns the answer that the copy would have got, and tells the oracle what n claims.
func (a *attempt) resultOf(n *node, o backend.Outcome) (result answer, isKnown bool) {
	age, m := a.w.now-a.sent, a.mutation
	switch {
	case o.Rev > 0:
		a.noteSuccess(a.writeCopy, n, o.Rev)
		a.w.after(0, a.snoop)
		return answer{event: store.Event{Rev: o.Rev, Op: m.Op, Path: m.Path, Body: m.Body}}, true
	case o.IsCertain:
		a.w.trace(toldVoid, n.id, a.mark)
	case age+age/clockMargin < o.ReceiptsFor && !n.hasClockJumped: // the age of receipts assumes a steady clock: see guarantees.md
		a.w.trace(toldVoidByAge, n.id, a.mark)
	default:
		a.checkUnable(a.writeCopy, n)
		return answer{}, false
	}
	a.noteVoid(a.writeCopy, n)
	return answer{err: errVoid}, true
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

// endAbandoned asks n to void the abandoned copies, all with one question.
func (h *ticketHolder) endAbandoned(n *node) {
	copies := slices.DeleteFunc(h.abandoned, func(c *writeCopy) bool { return !c.mayAsk(n) })
	h.abandoned = nil
	if len(copies) == 0 {
		return
	}
	of := backend.Copy{Fence: copies[0].Fence, Client: h.id}
	for _, c := range copies {
		of.Since = max(of.Since, c.Since)
	}
	n.askOutcome(of, func(o backend.Outcome, err error) {
		for _, c := range copies {
			if err == nil && o.IsCertain && c.mayAsk(n) {
				h.noteEnded(c, n)
			}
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
			n.answer(tag, answer{store.Event{Rev: o.Rev}, err})
		})
	})
}
