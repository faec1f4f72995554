package peer

import (
	"strings"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/peer/codec"
	"github.com/ha/doozerd/peer/internal/core"
	"github.com/ha/doozerd/store"
)

// transact proposes a transaction that sets these files at a node, and waits for the result.
func (r *rig) transact(at string, paths ...string) error {
	r.t.Helper()
	var t store.Transaction
	for _, path := range paths {
		t = append(t, store.Change{Op: store.Set, Path: path, Guard: store.Clobber, Body: []byte("x")})
	}
	answered, err := false, error(nil)
	r.cores[at].Propose(t.Append(nil), func(e store.Event, failure error) {
		answered, err = true, failure
		if err == nil {
			err = e.Err
		}
	})
	r.until("an answer to a transaction", 20*time.Second, func() bool { return answered })
	return err
}

// release makes the processes that are started from now on the first release, or the present one.
func (r *rig) release(first bool) {
	r.tune = func(c *Config) { c.FirstRelease = first }
	r.lacksTimes = r.lacksTimes || first
}

func TestTransactionRaisesLevel(t *testing.T) {
	r := upgraded(t, 3, 3)
	assert.Equal(t, store.LevelMutation, r.cores["A"].Status().Level)
	assert.Equal(t, nil, r.transact("A", "/a", "/b"))
	assert.Equal(t, nil, r.transact("B", "/my_app.yml", "/c"))
	r.join("D", "10.0.0.4:1", "C")
	r.until("D has joined", 5*time.Second, r.cores["D"].Joined)
	assert.Equal(t, nil, r.transact("C", "/d", "/10.0.0.1:8080"))
	r.until("D has all", 5*time.Second, func() bool { return r.file("D", "/10.0.0.1:8080") == "x" })
	r.check()
	for _, id := range r.order {
		assert.Equal(t, store.LevelTransaction, r.cores[id].Status().Level, id)
		assert.Equal(t, r.cores["A"].LevelFrom(), r.cores[id].LevelFrom(), id)
	}
}

// A member of the first release cannot decode a transaction. So each member must apply one as a failure that was decided before
// the level of its instance allows it.
func TestTransactionBelowLevelFails(t *testing.T) {
	r := upgraded(t, 3, 3)
	result := store.Event{}
	change := store.Transaction{{Op: store.Set, Path: "/a", Guard: store.Clobber}}
	r.cores["A"].Submit(core.Proposal{Mutation: change.Append(nil), Done: func(e store.Event, _ error) { result = e }})
	r.until("an answer", 2*time.Second, func() bool { return result.Rev > 0 })
	assert.Equal(t, store.ErrBadMutation, result.Err)
	r.run(time.Second)
	r.check()
}

// A transaction waits for a member that this node has not reached yet.
func TestTransactionWaitsForUnreachedMember(t *testing.T) {
	r := newRig(t)
	r.keepsLevel, r.cut["C"] = true, true
	r.found(3, 3)
	r.until("A and B vote", 5*time.Second, func() bool { return len(r.voters()) == 2 })
	answered := false
	change := store.Transaction{{Op: store.Set, Path: "/a", Guard: store.Clobber}}
	r.cores["A"].Propose(change.Append(nil), func(_ store.Event, err error) { answered = err == nil })
	r.run(time.Second / 2)
	assert.Equal(t, false, answered)
	delete(r.cut, "C")
	r.until("the transaction is answered", 2*time.Second, func() bool { return answered })
}

func TestLoneVoterRaisesLevel(t *testing.T) {
	r := upgraded(t, 1, 1)
	assert.Equal(t, nil, r.transact("A", "/a", "/b_"))
	assert.Equal(t, "x", r.file("A", "/b_"))
}

// A member of the first release holds the level back, and the error names it. A cluster in which nobody has used
// transactions accepts such members.
func TestFirstReleaseHoldsLevelBack(t *testing.T) {
	r := upgraded(t, 2, 3)
	r.release(true)
	r.join("C", "10.0.0.3:1", "A")
	r.until("C is a voter", 10*time.Second, r.areVoters("A", "B", "C"))
	before := r.cores["A"].Store().Snapshot().Rev()
	err := r.transact("A", "/a", "/b")
	assert.T(t, err != nil && strings.Contains(err.Error(), "member C at 10.0.0.3:1 runs release 1.0"), err)
	assert.T(t, strings.Contains(strings.Join(r.cores["A"].Status().Advice, "\n"), "level 1: member C at 10.0.0.3:1"))
	for e := range r.cores["A"].Store().Snapshot().Files(0) {
		assert.T(t, e.Rev <= before || e.Path != "/ctl/err", e.Path)
	}
	r.kill("C")
	r.until("C is removed", 20*time.Second, func() bool { return r.file("A", "/ctl/node/C/addr") == "" })
	r.run(time.Second) // the instances in which C votes pass
	assert.Equal(t, nil, r.transact("A", "/a", "/b"))

	r.join("D", "10.0.0.4:1", "A")
	r.run(10 * time.Second)
	assert.T(t, !r.cores["D"].Joined()) // of the first release
	r.kill("D")
	r.release(false)
	r.join("E", "10.0.0.5:1", "A")
	r.until("E is a voter", 10*time.Second, r.areVoters("A", "B", "E"))
}

// A process becomes a member between the proposal to raise the level and its decision.
func TestLevelIsNotRaisedPastNewMember(t *testing.T) {
	r := upgraded(t, 3, 3)
	r.cores["A"].Propose(codec.Raise{Level: store.LevelTransaction, Members: []string{"A", "B"}}.Append(nil), func(store.Event, error) {})
	r.run(time.Second)
	for _, id := range r.order {
		assert.Equal(t, uint64(0), r.cores[id].LevelFrom(), id)
	}
	assert.Equal(t, nil, r.transact("B", "/a", "/b"))
	r.check()
}

// An observer of the first release that follows a voter while the level is raised gets no further decisions. A process
// that has its data from that observer still learns the level.
func TestDataFromFirstReleaseDuringRaise(t *testing.T) {
	r := upgraded(t, 3, 3)
	r.release(true)
	r.join("O", "10.0.0.4:1", "A")
	r.until("O has joined", 5*time.Second, r.cores["O"].Joined)
	for _, id := range []string{"A", "B", "C"} { // O does not get registered
		assert.Equal(t, nil, r.write(id, store.Mutation{Op: store.Del, Path: "/ctl/node/O/addr", Guard: store.Clobber}))
	}
	raised := r.cores["A"].Store().Snapshot().Rev()
	r.cut["O"] = true
	assert.Equal(t, nil, r.transact("A", "/a", "/b"))
	delete(r.cut, "O")
	r.run(time.Second)
	assert.T(t, r.cores["O"].Store().Snapshot().Rev() <= raised+20)
	assert.Equal(t, "", r.file("O", "/a"))

	r.release(false)
	r.join("P", "10.0.0.5:1", "O")
	r.until("P has joined", 5*time.Second, r.cores["P"].Joined)
	r.until("P has all", 20*time.Second, func() bool { return r.file("P", "/a") == "x" })
	r.kill("O")
	assert.Equal(t, nil, r.transact("B", "/c", "/d"))
}
