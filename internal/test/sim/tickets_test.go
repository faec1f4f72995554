package sim

import (
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/backend"
	"github.com/ha/doozerd/internal/test/need"
	"github.com/ha/doozerd/peer"
	"github.com/ha/doozerd/store"
)

// The oracle gets each kind of answer to judge.
func TestClientsFailOver(t *testing.T) {
	need.Slow(t)
	always := []string{toldSuccess, toldVoid, bystanderVoided, lateCopy, givenUpEnded, suspected, askedRev}
	for drill, events := range map[string][]string{"epochs": {toldAfterRestart, lateAfterJump}, "random": nil, "comeback": {nobodyCanTell}} {
		failsOver := func(w *world) bool { return w.scenario.name == drill && w.plan.mishaps >= 0.1 }
		runSeeds(t, seedsWhere(failsOver), 4, append(events, always...)...)
		runSeeds(t, seedsWhere(func(w *world) bool { return failsOver(w) && w.plan.raises }), 2, raisedAmidFaults, toldVoid)
	}
}

// loseAnswer lets a client write at n, and returns the write and its rev. The client does not get the answer.
func loseAnswer(t *testing.T, c *caller, n *node) (cw *clientWrite, rev int64) {
	const mark = "lost"
	cw, result := new(clientWrite), answer{err: errTimeout}
	m := store.Mutation{Op: store.Set, Path: keyDir + mark, Guard: store.Clobber, Body: []byte(mark)}
	c.send(n, cw, mark, m, func(answer) {}, func(a answer) { result = a })
	c.w.run(c.w.now+resumeWithin, func() bool { return result.err == nil })
	assert.Equal(t, nil, result.err)
	return cw, result.event.Rev
}

// askFor lets a client ask for the outcome of a write.
func askFor(c *caller, cw *clientWrite) (result answer) {
	a := &attempt{caller: c, write: cw, writeCopy: cw.copies[0], call: new(call), done: func(told answer) { result = told }}
	a.beginToAsk()
	c.w.run(c.w.now+resumeWithin, func() bool { return a.isOver })
	return result
}

func TestDurableClusterTellsTheOutcomeAfterACrashOfAllNodes(t *testing.T) {
	runStory(t, func(d *epochs, _, _ *host) {
		d.w.plan.mishaps = 0
		h := d.w.newCaller()
		c, rev := loseAnswer(t, h, votersOf(d.w.alive())[0])
		d.restartNow(d.hosts)
		told := askFor(h, c)
		assert.Equal(t, []any{nil, rev}, []any{told.err, told.event.Rev})
	})
}

// A client asked for an outcome from within the answer to its write. The node then left its cluster in the middle of a tick, and
// kept telling others that it was a member.
func TestNodeTakesNoRequestWithinATurn(t *testing.T) {
	w := levelFourWorld(3)
	n := w.alive()[0]
	var order []string
	n.turn(func() {
		n.turn(func() { order = append(order, "next") })
		order = append(order, "first")
	})
	w.runFor(time.Millisecond)
	assert.Equal(t, []string{"first", "next"}, order)
}

// levelFourWorld returns a new cluster without clients.
func levelFourWorld(voters int) *world {
	w := newWorld(first(1, seedsOf("calm"))[0], nil)
	w.plan.voters, w.plan.level3, w.plan.mishaps, w.plan.damaged = voters, true, 0, 0
	w.startFounded()
	w.awaitCluster()
	w.runFor(time.Second)
	return w
}

func TestEscapeHidesOutcomesAndVoidsLateCopies(t *testing.T) {
	w := levelFourWorld(3)
	h, survivor := w.newCaller(), w.nodes[0]
	cw, _ := loseAnswer(t, h, survivor)
	c := cw.copies[0]
	w.nodes[1].kill()
	w.nodes[2].kill()
	w.when(escapeEvery, func() bool { return w.letEscape(survivor) }, func() {})
	w.run(w.now+resumeWithin, func() bool { return w.escapes > 0 })
	askFor(h, cw)
	assert.Equal(t, 1, w.traced[nobodyCanTell])

	var result answer
	late := &writeCopy{Copy: c.Copy, mark: "late", mutation: store.Mutation{Op: store.Del, Path: c.mutation.Path, Guard: store.Clobber}}
	late.Seq++
	(&attempt{caller: h, writeCopy: late, heard: func(answer) {}}).arrive(h.connect(survivor), func(a answer) { result = a })
	w.runFor(time.Second)
	assert.Equal(t, []error{errVoid, nil}, []error{result.err, w.failure})
}

// The first question let the fence rest. The second one waited for the end of that rest, which a node that had left its
// cluster meanwhile never saw.
func TestMemberThatLeavesALostClusterKeepsNoQuestion(t *testing.T) {
	w := levelFourWorld(5)
	survivor := w.nodes[0]
	for _, n := range w.nodes[2:5] {
		n.kill()
		w.restart(n)
	}
	w.run(w.now+resumeWithin, survivor.core.Abstains) // it waits for the votes of the other survivor
	assert.T(t, survivor.core != nil && survivor.core.Abstains())

	var errs []error
	of := backend.Copy{Fence: store.AdminName, Client: 1, Ticket: store.Ticket{Seq: 1, Since: survivor.tree().Rev()}}
	for range 2 {
		survivor.askOutcome(of, func(_ backend.Outcome, err error) { errs = append(errs, err) })
	}
	assert.Equal(t, []error{peer.ErrNoMajority, peer.ErrNoMajority}, errs)
}

// The oracle knows one loss, and refuses all that is similar.
func TestOracleAllowsOnlyTheLossOfAForcedRecovery(t *testing.T) {
	const fork, jump = 10, store.JumpSize
	for name, c := range map[string]struct {
		voidAt, changeAt int64
		isAllowed        bool
	}{
		"the answer is lost, and a vote is adopted": {fork + 1, jump + 1, true},
		"the answer is kept, and a vote is adopted": {fork, jump + 1, false},
		"the copy arrives after the recovery":       {fork + 1, jump + 2, false},
		"the copy had succeeded":                    {fork, fork - 1, false},
		"the copy succeeds later":                   {fork - 1, fork, false},
	} {
		w, lost := emptyWorld(1, nil), newHistory("lost")
		in := map[int64]*history{0: lost, 1: {parent: lost, fork: fork, adoptedRev: jump + 1}}
		cw := new(clientWrite)
		w.tickets.add(cw, &writeCopy{
			Copy:    backend.Copy{Ticket: store.Ticket{Seq: 1}},
			mark:    "void",
			claims:  []claim{{kind: isVoid, node: &node{}, history: lost, shown: c.voidAt}},
			changes: []point{{in[epochOf(c.changeAt)], c.changeAt}},
		})
		w.tickets.add(cw, &writeCopy{mark: "next", changes: []point{{in[1], jump + 3}}})
		w.tickets.check()
		assert.Equal(t, c.isAllowed, w.failure == nil, name, w.failure)
	}
}
