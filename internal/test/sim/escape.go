package sim

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/ha/doozerd/consensus"
	"github.com/ha/doozerd/peer"
	"github.com/ha/doozerd/store"
)

// escapeEvery is how long an operator waits after a member has refused to escape.
const escapeEvery = 250 * time.Millisecond

// loseMajority ends a majority of the voters at once. Either all are started again, and the cluster must come back by itself. Or their
// hosts are gone for good, and the operator lets a survivor escape.
func (w *world) loseMajority() {
	voters := votersOf(w.healthy())
	// The operator has asked no node to leave, because that one might be the best survivor.
	if len(voters) < 2 || w.escapedAt > 0 || slices.ContainsFunc(w.alive(), func(n *node) bool { return n.leaving }) {
		return
	}
	w.rand.Shuffle(len(voters), func(i, j int) { voters[i], voters[j] = voters[j], voters[i] })
	w.trace("a majority is lost, and comes back: %v", w.plan.hostsReturn)
	for _, n := range voters[:min(len(voters)-1, len(voters)/2+1)] {
		n.kill()
		if w.plan.hostsReturn {
			w.after(between(w.rand, 0, time.Second), func() { w.restart(n) })
		}
	}
	if w.plan.hostsReturn {
		return
	}
	w.after(between(w.rand, 0, time.Second), w.recoverMajority)
}

// recoverMajority lets the operator try until a survivor has escaped.
func (w *world) recoverMajority() {
	w.when(escapeEvery, func() bool { return !w.majorityLost() || w.letEscape(w.survivors()...) }, func() {})
}

// majorityLost reports whether the voters that the survivors know have lost their majority.
func (w *world) majorityLost() bool {
	survivors := w.survivors()
	if len(survivors) == 0 {
		return false
	}
	best := slices.MaxFunc(survivors, func(a, b *node) int {
		return cmp.Compare(a.core.Position().Instance, b.core.Position().Instance)
	})
	return slices.ContainsFunc(best.core.Position().Eras, func(e consensus.Era) bool { return !w.majorityLives(e.Voters, nil) })
}

// survivors returns the living members.
func (w *world) survivors() []*node {
	return slices.DeleteFunc(w.alive(), func(n *node) bool { return !n.joined() || n.history != w.check.current })
}

// letEscape lets an operator make some member a cluster of one: the one that has applied most, unless that one refuses. Members that
// were asked to leave come last. Then letEscape starts some of the dead processes again. It reports whether a member has escaped.
func (w *world) letEscape(members ...*node) bool {
	rank := func(n *node) uint64 {
		if n.leaving {
			return 0
		}
		return n.core.Position().Instance
	}
	slices.SortStableFunc(members, func(a, b *node) int { return cmp.Compare(rank(b), rank(a)) })
	for _, n := range members {
		n.resume()
		err := peer.ErrClosed
		n.turn(func() { err = n.stepper.Escape() })
		if err != nil {
			w.trace("%s does not escape: %v", n.id, err)
		}
		switch {
		case errors.Is(err, peer.ErrMajority): // then the operator lets no other member escape
			return false
		case err != nil:
			continue
		}
		n.history.adoptedRev = n.tree().Rev()
		w.check.addTree(n)
		for _, dead := range w.nodes {
			if dead.dead && w.at[dead.addr] == dead && w.rand.IntN(2) == 0 {
				w.after(between(w.rand, 0, 2*time.Second), func() { w.restart(dead) })
			}
		}
		return true
	}
	return false
}

// fork begins the history of the cluster that n escapes to, and returns the id of the cluster.
func (n *node) fork() string {
	w := n.w
	w.escapes++
	w.escapedAt, w.lastFault = w.now, w.now
	cluster := fmt.Sprint(clusterID, w.escapes)
	w.trace("%v escapes: it is %s now", n, cluster)
	h := n.history.forked(cluster, n.tree().Rev())
	h.survivor = n.id
	w.check.histories[cluster], w.check.current = h, h
	clear(w.pendingVoters)
	n.history, n.snapshotRev, n.applied = h, h.firstRev, h.firstRev
	return cluster
}

// lostMajority is what checkEscape needs to know of the drill that loseAllButOne starts.
type lostMajority struct {
	writer     *node         // the only node that the survivor hears to the end
	isolatedAt time.Duration // when the survivor stopped hearing the others
	lostAt     time.Duration
}

// planLostMajority plans a busy cluster that never reaches the end of its window.
func planLostMajority(p *plan, r *rand.Rand) {
	planMembers(p, r)
	p.think, p.window = 5*time.Millisecond, 1024
}

// loseAllButOne ends all voters but one at once. For a moment before, the survivor has heard only one other voter, the
// writer. So it has accepted all that the writer has acknowledged, and may not know that it was decided.
//
// One process joins before the escape and one after it. The later one must get nothing of the former cluster.
func (w *world) loseAllButOne() {
	const isolated = 25 * time.Millisecond
	voters := votersOf(w.alive())
	survivor, writer := voters[0], voters[1]
	w.lostMajority = &lostMajority{writer: writer, isolatedAt: w.now - 10*time.Millisecond, lostAt: w.now + isolated}
	for _, n := range w.alive() {
		if n != writer {
			w.network.cut([]string{n.id}, []string{survivor.id}, true)
		}
	}
	w.trace("%s hears only %s", survivor.id, writer.id)
	w.after(isolated, func() {
		for _, n := range w.alive() {
			if n != survivor {
				n.kill()
			}
		}
		w.addObserver()
		w.after(between(w.rand, 0, 4*time.Second), func() { // by then, the survivor may know that the others have ended
			w.when(escapeEvery, func() bool { return w.letEscape(survivor) }, func() {
				w.after(between(w.rand, 0, time.Second), w.addObserver)
			})
		})
	})
}

// checkEscape checks that the cluster still has each write that the survivor had accepted before the others died. Writes
// with a guard do not count: a guard fails if an earlier write was lost.
func (c *checker) checkEscape() {
	e := c.w.lostMajority
	if e == nil {
		return
	}
	for _, r := range c.records {
		accepted := r.returned < e.isolatedAt || r.node == e.writer && r.returned < e.lostAt-2*time.Millisecond
		if accepted && !r.read && !r.unknown && r.outcome.ok && r.op.kind == store.Set && r.op.guard == store.Clobber && c.current.writes[r.op.mark] == 0 {
			c.w.fail("%+v was acknowledged by %v at %v, accepted by the survivor and lost by its escape", r.op, r.node, r.returned)
		}
	}
}

// checkGuards checks that no guard from another cluster has passed for a file that exists. The nodes that an escape left
// behind may have been ahead of the survivor, so such a guard says nothing about the file that the write would
// overwrite.
func (c *checker) checkGuards() {
	clusters := c.clusters()
	for _, r := range c.records {
		if r.read || r.op.guardFrom == "" {
			continue
		}
		for _, h := range clusters {
			if rev := h.revOf(r); rev > h.adoptedRev && r.op.guardFrom != h.cluster && h.root() == c.histories[r.op.guardFrom].root() && h.existed(r.op.path, rev-1) {
				c.w.fail("%+v has a guard from %s, and has overwritten a file of %s at rev %d", r.op, r.op.guardFrom, h.cluster, rev)
				return
			}
		}
	}
}

// revOf returns the rev at which the write of r changed its file in h. It returns 0 if the write did not, or if that is
// unknown.
func (h *history) revOf(r *record) int64 {
	switch {
	case r.op.kind == store.Set:
		return h.writes[r.op.mark]
	case r.history == h && !r.unknown && r.outcome.ok:
		return r.outcome.rev
	}
	return 0
}

// existed reports whether a client's file existed as of rev.
func (h *history) existed(path string, rev int64) bool {
	if e := h.at(h.lastChange(path, rev)); e != nil {
		return e.Op == store.Set
	}
	_, ok := h.start[path]
	return ok
}
