package sim

import (
	"errors"
	"fmt"
	"time"

	"github.com/ha/doozerd/consensus"
	"github.com/ha/doozerd/internal/ticket"
	"github.com/ha/doozerd/internal/wire"
	"github.com/ha/doozerd/peer"
	"github.com/ha/doozerd/store"
)

const (
	clientTimeout    = 2 * time.Second       // after which a program gives up a read
	retryDelay       = 10 * time.Millisecond // before a client asks another node
	retryLimit       = 3 * clientTimeout     // after which a client gives up on an operation
	enoughOperations = 2500                  // of all clients; more of the same takes long and finds nothing, so the clients pause for longer then
	largeShare       = 8                     // one write in largeShare is large, in runs that have large values
)

// client does one operation after the other. In most runs it repeats what is harmless, and after it has changed
// servers it waits until the new one has applied all revs that the client knows of.
type client struct {
	w         *world
	number    int
	server    *node
	caller    *caller
	done      int // operations
	busy      bool
	known     map[string]knownFile // as last read or written
	serverRev int64                // the newest rev read at this server
	newestRev int64                // the newest rev in any answer
	floor     int64                // the newest change that the client has seen; no later read may be older
}

// knownFile is a file, and the cluster in which a client saw it.
type knownFile struct {
	file
	cluster string
}

// next does a random operation, until the load ends.
func (c *client) next() {
	if c.w.now > c.w.loadEnd && c.done > 0 {
		return
	}
	if !c.findServer() {
		c.w.after(100*time.Millisecond, c.next)
		return
	}
	c.done++
	path := c.w.randomPath()
	switch dice := c.w.rand.IntN(20); {
	case dice < 9 || c.w.now > c.w.loadEnd:
		c.write(store.Set, path, store.Clobber)
	case dice < 10:
		c.write(store.Set, path, store.Missing)
	case dice < 12 || dice < 13 && !c.w.plan.retries:
		c.write(store.Set, path, c.known[path].rev)
	case dice < 14:
		c.write(store.Del, path, pick(c.w.rand, store.Clobber, c.known[path].rev))
	case dice < 18:
		c.readBehindBarrier(path)
	case dice < 19:
		c.readTree()
	default:
		c.read(path)
	}
}

// findServer leaves a server that is of no use any more. It reports whether c has one that can answer.
func (c *client) findServer() bool {
	if c.server == nil || c.server.dead || c.server == c.w.victim || c.server.history != c.w.check.current {
		c.switchServer()
	}
	if !c.connected() {
		c.server = nil
	}
	return c.server != nil
}

func (w *world) randomPath() string { return fmt.Sprint(keyDir, w.rand.IntN(w.plan.keys)) }

// switchServer keeps what c knows, even if the next server belongs to a cluster that an escape has made.
func (c *client) switchServer() { c.server, c.serverRev = c.w.randomServer(), 0 }

// connected reports whether the server can answer.
func (c *client) connected() bool {
	if c.server == nil || !c.server.joined() || c.server.secret == wrongSecret { // that one refuses the client
		return false
	}
	behind := c.w.plan.retries && c.server.tree().Rev() < c.newestRev
	if behind {
		c.w.trace("client %d has seen rev %d, and is not served by %v", c.number, c.newestRev, c.server)
	}
	return !behind
}

func (w *world) randomServer() *node {
	healthy := w.healthy()
	if len(healthy) == 0 {
		return nil
	}
	return pick(w.rand, healthy...)
}

func (c *client) write(kind store.Op, path string, guard int64) {
	o := op{kind: kind, path: path, guard: guard}
	if guard > store.Missing {
		o.guardFrom = c.known[path].cluster
	}
	c.sendCopy(new(clientWrite), o)
}

// sendCopy sends the next copy of a write. To all checkers but the oracle, each copy is an operation with its own mark.
func (c *client) sendCopy(cw *clientWrite, o op) {
	kind, path := o.kind, o.path
	o.mark = c.w.check.newOp(kind, path, o.guard).mark
	m := store.Mutation{Op: kind, Path: path, Guard: o.guard}
	if kind == store.Set {
		m.Body = c.w.writeBody(o.mark)
	}
	r := &record{client: c.number, op: o}
	success := func(a answer) {
		c.w.check.checkAnswer(r, a.event)
		switch {
		case r.copies > 1 && !r.outcome.ok: // an earlier copy may have passed
			r.unknown = true
			c.w.check.unknown++
		case !r.outcome.ok:
			delete(c.known, path)
		case kind == store.Set:
			c.noteRev(r.outcome.rev)
			c.remember(path, file{o.mark, r.outcome.rev}, r.history)
		default:
			c.remember(path, file{}, r.history)
		}
	}
	heard := func(a answer) {
		if refuses(a.err) && r.copies == 1 {
			c.w.check.noteRefused(o)
		}
	}
	c.start(&request{r, cw, func(done func(answer)) { c.caller.send(r.node, cw, o.mark, m, heard, done) }, success})
}

// repeat sends the copy that follows a void one.
func (c *client) repeat(cw *clientWrite, o op) {
	if !c.findServer() {
		c.w.after(100*time.Millisecond, func() { c.repeat(cw, o) })
		return
	}
	c.sendCopy(cw, o)
}

// writeBody returns the mark, with padding if the write is a large one.
func (w *world) writeBody(mark string) []byte {
	if w.plan.large == 0 || w.rand.IntN(largeShare) > 0 {
		return []byte(mark)
	}
	body := make([]byte, w.plan.large)
	copy(body, mark+" ")
	return body
}

// readBehindBarrier sends a NOP, then a GET. checkLinearizable judges what it reads.
func (c *client) readBehindBarrier(path string) {
	r := &record{client: c.number, read: true, op: op{path: path}}
	c.start(&request{r, nil, func(done func(answer)) { c.caller.barrier(r.node, done) }, func(answer) {
		c.newestRev = max(c.newestRev, r.node.tree().Rev()) // package client asks for the rev
		r.seen = c.readFile(r.node, path)
		c.remember(path, r.seen, r.history)
	}})
}

// read sends a GET alone, which may be behind.
func (c *client) read(path string) {
	c.checkServerRev()
	c.remember(path, c.readFile(c.server, path), c.server.history)
	c.pause()
}

func (c *client) readTree() {
	c.checkServerRev()
	c.noteRev(c.server.tree().Rev())
	c.w.check.addTree(c.server)
	c.pause()
}

func (c *client) noteRev(rev int64) {
	c.newestRev, c.floor = max(c.newestRev, rev), max(c.floor, rev)
}

// readFile reads a file at n, and checks that it is not older than what c has seen at any server.
func (c *client) readFile(n *node, path string) file {
	rev, f := n.tree().Rev(), fileAt(n.tree(), path)
	made := n.history.lastChange(path, rev)
	if c.w.plan.retries && n.history.lastChange(path, max(rev, c.floor)) != made {
		c.w.fail("client %d read %s at %s as of rev %d, and had seen what happened at rev %d", c.number, path, n.id, rev, c.floor)
	}
	c.floor = max(c.floor, made)
	if c.newestRev = max(c.newestRev, f.rev); f.rev == store.Missing {
		c.newestRev = max(c.newestRev, rev) // package client asks for the rev of a missing file
	}
	return f
}

// checkServerRev checks that the server does not go back.
func (c *client) checkServerRev() {
	rev := c.server.tree().Rev()
	if rev < c.serverRev {
		c.w.fail("client %d read rev %d at %s after %d", c.number, rev, c.server.id, c.serverRev)
	}
	c.serverRev = rev
}

func (c *client) remember(path string, f file, h *history) {
	if c.known == nil {
		c.known = map[string]knownFile{}
	}
	c.known[path] = knownFile{f, h.cluster}
}

// request is an operation that has not ended.
type request struct {
	*record
	write   *clientWrite            // nil for a read
	send    func(done func(answer)) // to record.node
	success func(answer)
}

func (c *client) start(q *request) {
	c.busy, q.called = true, c.w.now
	c.send(q)
}

// send sends q to the server.
func (c *client) send(q *request) {
	q.node, q.history = c.server, c.server.history
	q.copies, q.sent = q.copies+1, c.w.now
	q.send(func(a answer) {
		if !refuses(a.err) {
			c.w.check.addLatency(q.record)
		}
		if a.node != nil && a.node != c.server { // it has told the outcome
			c.server, c.serverRev = a.node, 0
		}
		switch {
		case a.err == errVoid:
			q.unknown = true // a forced recovery may adopt it
			c.w.check.records = append(c.w.check.records, q.record)
			c.w.after(0, func() { c.repeat(q.write, q.op) })
		case c.retries(q, a.err):
			c.w.after(retryDelay, func() { c.retry(q, a) })
		default:
			c.finish(q, a)
		}
	})
}

// retries reports whether q is sent again: if it was not answered, or if an observer refused the second copy.
func (c *client) retries(q *request, err error) bool {
	harmless := q.read || q.op.kind == store.Del && !q.write.HasTicket() && ticket.IsRepeatable(wire.Request_DEL, q.op.guard, c.newestRev)
	lost := errors.Is(err, errTimeout) || errors.Is(err, errGone)
	return c.w.plan.retries && harmless && (lost || q.copies > 1 && errors.Is(err, peer.ErrReadOnly))
}

// retry sends q to another node. It gives up with a, the last answer.
func (c *client) retry(q *request, a answer) {
	c.switchServer()
	switch {
	case c.w.now-q.called > retryLimit:
		c.finish(q, a)
	case !c.connected():
		c.w.after(100*time.Millisecond, func() { c.retry(q, a) })
	default:
		c.send(q)
	}
}

// refuses reports whether err says that nothing was done, and nothing will be.
func refuses(err error) bool {
	return errors.Is(err, peer.ErrReadOnly) || errors.Is(err, peer.ErrNoMajority) || errors.Is(err, consensus.ErrBusy)
}

var errTimeout = errors.New("timeout")

func (c *client) finish(q *request, a answer) {
	r := q.record
	c.busy, r.returned = false, c.w.now
	if c.w.out != nil {
		c.w.trace("client %d had to wait %v at %v (%v)", c.number, (r.returned - r.called).Round(time.Millisecond), r.node, a.err)
	}
	switch {
	case a.err == nil:
		r.history = a.history // the node may have escaped meanwhile
		q.success(a)
		c.w.check.ended++
		c.w.check.records = append(c.w.check.records, r)
	case refuses(a.err) && (r.read || r.copies == 1):
		if !r.read {
			c.w.check.noteRefused(r.op)
		}
		c.switchServer()
	case refuses(a.err) || errors.Is(a.err, peer.ErrOutcomeUnknown) || errors.Is(a.err, errTimeout) || errors.Is(a.err, errGone):
		r.unknown = true
		c.w.check.unknown++
		c.w.check.records = append(c.w.check.records, r)
		c.switchServer()
	default:
		c.w.fail("%+v at %v ended with %v", r.op, r.node, a.err)
	}
	if c.w.now > c.w.loadEnd && a.err != nil {
		c.done = 0 // its last operation must succeed
	}
	if n := c.caller.laggingVoter(); n != nil && a.err == errTimeout {
		c.writeAt(n)
		return
	}
	c.pause()
}

// writeAt writes at a node that cannot yet end the copy which the client has just given up.
func (c *client) writeAt(n *node) {
	c.w.trace(writesAtLagging, c.number, n.id)
	c.server, c.serverRev = n, 0
	c.write(store.Set, c.w.randomPath(), store.Clobber)
}

// pause waits before the next operation.
func (c *client) pause() {
	pause := between(c.w.rand, 0, c.w.plan.think)
	if c.w.check.ended > enoughOperations {
		pause *= 10
	}
	c.w.after(pause, c.next)
}
