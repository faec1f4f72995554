package sim

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/ha/doozerd/internal/backend"
	"github.com/ha/doozerd/internal/ticket"
	"github.com/ha/doozerd/store"
)

// The oracle judges the copies of writes, and what nodes claim about them. It knows the changes that any node has applied,
// and from which data each cluster or epoch has begun. It knows nothing of receipts.
type oracle struct {
	w       *world
	rand    *rand.Rand // of the callers, so that their choices do not change the faults
	writes  []*clientWrite
	byMark  map[string]*writeCopy
	moments int              // orders the beginnings and ends of writes
	moved   map[string]int64 // the highest rev at which each fence has moved, by its name
}

func newOracle(w *world) *oracle {
	return &oracle{w: w, rand: rand.New(rand.NewPCG(w.seed, 3)), byMark: map[string]*writeCopy{}, moved: map[string]int64{}}
}

func (o *oracle) nextMoment() int {
	o.moments++
	return o.moments
}

// A clientWrite is what a program has asked for once.
type clientWrite struct {
	ticket.Write
	caller       *caller
	copies       []*writeCopy
	began, ended int // moments; 0 until then
	result       answer
}

// A writeCopy is one attempt to make a write.
type writeCopy struct {
	backend.Copy
	mark     string // unique in a run. The copy has it as the address of its author
	mutation store.Mutation
	sent     time.Duration
	arrives  time.Duration // at its node, if the way is long
	history  *history      // of its node then; nil in drills with real journals

	changes []point
	claims  []claim
}

// A branch is a cluster or an epoch.
type branch interface {
	origin() point            // of its data; the zero value if there is none, or if the checker does not know it
	isAdopted(rev int64) bool // a forced recovery has made the change from a vote
}

// A point is a rev of a branch.
type point struct {
	branch branch
	rev    int64
}

func (h *history) origin() point {
	if h.parent == nil {
		return point{}
	}
	return point{h.parent, h.fork}
}

func (h *history) isAdopted(rev int64) bool { return rev <= h.adoptedRev }

func (l *epochLog) origin() point {
	if l.parent.log == nil {
		return point{}
	}
	return point{l.parent.log, l.parent.rev}
}

func (l *epochLog) isAdopted(rev int64) bool { return rev <= l.first }

// includes reports whether the data at p has come about by way of other.
func (p point) includes(other point) bool {
	for p.branch != nil && p.branch != other.branch {
		p = p.branch.origin()
	}
	return p.branch != nil && p.rev >= other.rev
}

// A claim is what a node has said about a copy.
type claim struct {
	kind    claimKind
	node    *node
	history *history // of the node then; nil in drills with real journals
	shown   int64    // the newest rev that the node showed to clients then
	rev     int64    // of a success
}

type claimKind int

const (
	hasSucceeded claimKind = iota
	isVoid                 // it has made no change, and never will
	hasEnded               // it will make no change from now on
)

func (c claim) point() point {
	if c.history != nil {
		return point{c.history, c.shown}
	}
	return point{c.node.process.logs[epochOf(c.shown)], c.shown}
}

func (c *writeCopy) claim(kind claimKind, n *node, rev int64) {
	c.claims = append(c.claims, claim{kind, n, n.history, n.view().Snapshot().Rev(), rev})
}

func (c *writeCopy) isCalledVoid() bool {
	return slices.ContainsFunc(c.claims, func(said claim) bool { return said.kind == isVoid })
}

// add takes the next copy of a write. One without a ticket counts only after void ones, and only a set shows its mark then.
func (o *oracle) add(cw *clientWrite, c *writeCopy) {
	if len(cw.copies) == 0 {
		if c.Seq == 0 {
			return
		}
		o.writes = append(o.writes, cw)
	}
	cw.copies, o.byMark[c.mark] = append(cw.copies, c), c
}

// noteApplied takes an event when the first node of a branch applies it.
func (o *oracle) noteApplied(b branch, e *store.Event) {
	user, mark := e.Author.Texts()
	if strings.HasPrefix(e.Path, store.FenceDir) {
		o.moved[user] = max(o.moved[user], e.Rev)
	}
	if e.Err != nil || !strings.HasPrefix(e.Path, keyDir) && e.Path != lockPath {
		return
	}
	if e.Op == store.Set {
		mark = markOf(e.Body)
	}
	if c := o.byMark[mark]; c != nil {
		c.changes = append(c.changes, point{b, e.Rev})
	}
}

// noteFound takes a file with which a cluster begins. Votes may have made it, without an event.
func (o *oracle) noteFound(mark string, at point) {
	if c := o.byMark[mark]; c != nil && !slices.ContainsFunc(c.changes, at.includes) {
		c.changes = append(c.changes, at)
	}
}

func (o *oracle) noteSuccess(c *writeCopy, n *node, rev int64) {
	o.w.trace(toldSuccess, n.id, c.mark)
	if !slices.ContainsFunc(o.w.alive(), func(p *node) bool { return p.startedAt < c.sent }) {
		o.w.trace(toldAfterRestart, n.id, c.mark)
	}
	c.claim(hasSucceeded, n, rev)
}

func (o *oracle) noteVoid(c *writeCopy, n *node) {
	if fileAt(n.view().Snapshot(), c.mutation.Path).mark == c.mark { // wherever the data has come from
		o.w.fail("%v calls %s void, and shows its value", n, c.mark)
	}
	c.claim(isVoid, n, 0)
}

// noteFenced takes a copy that has failed as void. Only the user's own fence or a recovery may cause that.
func (o *oracle) noteFenced(c *writeCopy, n *node) {
	if len(c.claims) == 0 {
		o.w.trace(bystanderVoided, c.mark)
	}
	o.noteVoid(c, n)
	rev := n.tree().Rev()
	o.w.after(0, func() { // the ledger sees the events of a turn at its end
		if epochOf(rev) == epochOf(c.Since) && o.moved[c.Fence] <= c.Since {
			o.w.fail("%s is void at %s, and the fence %s has not moved after rev %d", c.mark, n.id, c.Fence, c.Since)
		}
	})
}

// checkUnable checks that n has a reason if it cannot tell the outcome of c.
func (o *oracle) checkUnable(c *writeCopy, n *node) {
	if n.core.HasLevel4() && c.Since <= n.view().Snapshot().Rev() && o.mustKnowAllAfter(c.Since, n) {
		o.w.fail("%v cannot tell what has become of %s, which was sent after rev %d", n, c.mark, c.Since)
	}
}

// mustKnowAllAfter reports whether neither a forced recovery nor a short snapshot has hidden a change after rev from n.
func (o *oracle) mustKnowAllAfter(rev int64, n *node) bool {
	if d := o.w.epochs; d != nil && o.w.plan.durable { // its snapshots have the history of a whole run
		return rev >= d.jumpedTo && d.seen.log != nil
	}
	if n.stepper.Fetched().Snapshots == 0 && n.founding != nil && rev >= n.history.firstRev { // n has applied each change
		return true
	}
	_, _, err := n.view().Events(everything, rev+1, n.view().Snapshot().Rev(), math.MaxInt)
	return err == nil
}

// check checks that each claim is true, and that each write has at most one change, in order.
func (o *oracle) check() {
	for _, cw := range o.writes {
		var changes []point
		for _, c := range cw.copies {
			for _, said := range c.claims {
				if why := c.refute(said); why != "" {
					o.w.fail("%s says at rev %d that %s", said.node.id, said.shown, why)
				}
			}
			changes = append(changes, slices.DeleteFunc(slices.Clone(c.changes), c.isRevivedAt)...)
		}
		o.checkOrder(cw)
		for k, a := range changes {
			for _, b := range changes[:k] {
				if a.includes(b) || b.includes(a) {
					o.w.fail("the write %s has changes at rev %d and at rev %d", cw.copies[0].mark, b.rev, a.rev)
				}
			}
		}
	}
}

// checkOrder checks that a write that has failed takes no effect after a later, acknowledged one of its client.
func (o *oracle) checkOrder(failed *clientWrite) {
	early := failed.copies[len(failed.copies)-1]
	if failed.result.err == nil || early.Seq == 0 {
		return
	}
	for _, later := range o.writes {
		if later.caller != failed.caller || later.began < failed.ended || later.result.err != nil {
			continue
		}
		for _, acknowledged := range later.copies[len(later.copies)-1].changes {
			passes := func(p point) bool { return p.includes(acknowledged) }
			if acknowledged.rev == later.result.event.Rev && slices.ContainsFunc(early.changes, passes) {
				o.w.fail("%s takes effect after %s, which its client has written later", early.mark, later.copies[0].mark)
			}
		}
	}
}

// refute returns what is wrong with a claim, or "".
func (c *writeCopy) refute(said claim) string {
	at := said.point()
	if said.kind == hasSucceeded {
		isTrue := slices.ContainsFunc(c.changes, func(p point) bool { return p.rev == said.rev && at.includes(p) })
		return unless(isTrue, "%s has rev %d, and shows no such change", c.mark, said.rev)
	}
	for _, change := range c.changes {
		switch {
		case at.includes(change):
			if said.kind == isVoid {
				return fmt.Sprintf("%s is void, and it has rev %d", c.mark, change.rev)
			}
		case change.includes(at), epochOf(change.rev) > epochOf(at.rev) && !change.branch.isAdopted(change.rev):
			return fmt.Sprintf("%s will make no change, and it gets rev %d", c.mark, change.rev)
		}
	}
	return ""
}

// isRevivedAt reports whether a change of a void copy is the loss that a forced recovery may cause. That recovery has lost
// the data in which the copy was void, and has adopted a vote for the copy.
func (c *writeCopy) isRevivedAt(change point) bool {
	return change.branch.isAdopted(change.rev) && slices.ContainsFunc(c.claims, func(said claim) bool {
		return said.kind == isVoid && !change.includes(said.point())
	})
}
