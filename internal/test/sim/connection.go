package sim

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/ha/doozerd/internal/health"
	"github.com/ha/doozerd/internal/monitor"
	"github.com/ha/doozerd/internal/ticket"
	"github.com/ha/doozerd/internal/wire"
	"github.com/ha/doozerd/store"
)

const handshakeMessages = 4 // a round trip for TCP, and one for the greeting

// A connection stands in for the sockets of packages client and server. The monitor of package client watches it.
type connection struct {
	*caller
	node     *node
	monitor  monitor.Monitor
	tickets  ticket.Link
	calls    []*call // without a response
	received int64
	timers   int  // only the last one counts
	isCut    bool // no response arrives any more
}

// A call is one request on a connection.
type call struct {
	verb  wire.Request_Verb
	kind  monitor.Kind
	begun time.Duration
	done  func(answer) // gets an answer without a response if the connection closes
	left  func()       // is called if the client leaves the node, and keeps listening; nil ends the call instead
}

// connect returns the connection to n, and makes one if there is none.
func (c *caller) connect(n *node) *connection {
	if n.history != nil && n.history.root() != c.root { // the client starts over
		c.root, c.book, c.connections = n.history.root(), new(ticket.Book), map[*node]*connection{}
	}
	if c.connections[n] == nil {
		cn := &connection{caller: c, node: n, monitor: monitor.Monitor{Heartbeat: monitor.DefaultHeartbeat}, tickets: ticket.Link{Book: c.book}}
		cn.monitor.Use(&c.pace, 0)
		cn.tickets.NoteResponse(c.w.now, wire.Request_REV, cn.greeting())
		c.connections[n] = cn
	}
	return c.connections[n]
}

// greeting returns the present rev and fence of the node.
func (cn *connection) greeting() *wire.Response {
	n := cn.node
	resp := &wire.Response{Rev: new(n.view().Snapshot().Rev())}
	if n.joined() && n.serves() && n.core.HasLevel4() {
		resp.Fence = new(store.FenceOf(cn.user))
	}
	return resp
}

// responseTo returns what a server sends for the answer of its node, or nil if it closes the connection.
func (cn *connection) responseTo(a answer) *wire.Response {
	switch err := errors.Join(a.err, a.event.Err); {
	case a.resp != nil, a.err == errGone:
		return a.resp
	case a.err == errVoid:
		resp := cn.greeting()
		resp.ErrCode, resp.ErrDetail = wire.Response_OTHER.Enum(), new(wire.DetailVoid)
		return resp
	case err != nil:
		return &wire.Response{ErrCode: wire.Response_OTHER.Enum(), ErrDetail: new(err.Error())}
	}
	return &wire.Response{Rev: &a.event.Rev}
}

// start sends a request. serve does what the server does with it.
func (cn *connection) start(cl *call, serve func(respond func(answer))) {
	cl.kind |= monitor.Ordinary
	if cn.tickets.Fence() == "" {
		cl.kind &^= monitor.Prompt
	}
	cl.begun, cn.calls = cn.w.now, append(cn.calls, cl)
	cn.setTimer(cn.monitor.Begin(cl.begun, cl.kind, cn.received))
	serve(func(a answer) {
		a.resp, a.node, a.history = cn.responseTo(a), cn.node, cn.node.history
		cn.whenRunning(func() { cn.deliver(cl, a) })
	})
}

func (cn *connection) deliver(cl *call, a answer) {
	i := slices.Index(cn.calls, cl)
	switch {
	case a.resp == nil:
		cn.close()
	case i >= 0 && !cn.isCut:
		cn.calls = slices.Delete(cn.calls, i, i+1)
		cn.received++
		cn.tickets.NoteResponse(cn.w.now, cl.verb, a.resp)
		cl.done(a)
	}
}

// askRev sends a REV. done gets the answer, and may be nil.
func (cn *connection) askRev(kind monitor.Kind, isOverdue bool, done func(answer)) {
	n, works := cn.node, true
	cn.start(&call{verb: wire.Request_REV, kind: kind, done: func(a answer) {
		if done != nil {
			done(a)
		}
		if !works {
			cn.leaveFor(isWorking, func() bool { return !isWorking(n) || n.joined() && n.core.MissesQuorum() })
		}
	}}, func(respond func(answer)) {
		n.turn(func() {
			works = isWorking(n) && !(isOverdue && n.joined() && n.core.MissesQuorum())
			respond(answer{resp: cn.greeting()})
		})
	})
}

func isWorking(n *node) bool { return !n.paused && n.stepper.Condition() == health.Working }

func (cn *connection) setTimer(d time.Duration) {
	if d == 0 {
		return
	}
	cn.timers++
	timer := cn.timers
	cn.after(d, func() {
		if cn.timers == timer {
			cn.step()
		}
	})
}

func (cn *connection) step() {
	var open monitor.Requests
	for _, cl := range cn.calls {
		open.Add(cl.kind, cl.begun)
	}
	verdict := cn.monitor.Step(cn.w.now, monitor.Traffic{Received: cn.received}, open)
	cn.setTimer(verdict.Next)
	switch {
	case verdict.Action == monitor.Close:
		cn.close()
	case verdict.Action != monitor.Nothing:
		cn.askRev(0, verdict.Action == monitor.ProbeOverdue, nil)
	case verdict.IsSuspect:
		cn.w.trace(suspected, cn.node.id)
		received := cn.received
		cn.leaveFor(func(n *node) bool { return !n.paused }, func() bool { return cn.received == received })
	}
}

// leaveFor leaves the connection if a node is better. Like package client, it first shakes hands with that node, which
// takes time if the node is slow, and then leaves only if the reason still holds.
func (cn *connection) leaveFor(isBetter func(*node) bool, reasonHolds func() bool) {
	if cn.connections[cn.node] != cn {
		return
	}
	cn.pace.BeginRest(cn.w.now)
	better := slices.DeleteFunc(cn.w.healthy(), func(n *node) bool { return !n.serves() || !isBetter(n) })
	if len(better) == 0 {
		return
	}
	delay := slices.MinFunc(better, func(a, b *node) int { return cmp.Compare(a.slow, b.slow) }).slow
	if delay == 0 {
		cn.endCalls(errTimeout)
		return
	}
	cn.after(handshakeMessages*delay, func() {
		if cn.connections[cn.node] == cn && reasonHolds() {
			cn.endCalls(errTimeout)
		}
	})
}

func (cn *connection) close() { cn.endCalls(errGone) }

// endCalls ends the use of the connection. After errTimeout, writes keep listening.
func (cn *connection) endCalls(err error) {
	if cn.connections[cn.node] == cn {
		delete(cn.connections, cn.node)
	}
	calls := cn.calls
	cn.calls = nil
	for _, cl := range calls {
		if err == errTimeout && cl.left != nil {
			cn.calls, cl.kind = append(cn.calls, cl), monitor.Ordinary
			cn.after(0, cl.left)
		} else {
			cn.after(0, func() { cl.done(answer{err: err}) })
		}
	}
}
