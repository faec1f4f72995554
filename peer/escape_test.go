package peer

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/peer/internal/core"
	"github.com/ha/doozerd/store"
)

func TestEscapeFromLostMajority(t *testing.T) {
	r := founded(t, 3, 3)
	assert.Equal(t, nil, r.set("B", "/x", "1"))
	r.run(time.Second)
	r.kill("A", "B")
	r.run(time.Second)
	r.cores["C"].Escape("SECOND")
	r.until("C takes writes alone", 5*time.Second, r.areVoters("C"))
	assert.Equal(t, nil, r.set("C", "/y", "1"))
	assert.Equal(t, "1", r.file("C", "/x"))
	r.run(2 * time.Second)
	tree := r.cores["C"].Store().Snapshot()
	assert.Equal(t, 0, len(filesOf(tree, "A")))
	assert.Equal(t, []string{"C"}, votersIn(tree))
	r.join("D", "10.0.0.1:1", "C")
	r.until("D has a free slot", 5*time.Second, r.areVoters("C", "D"))
}

// Clients of the lost majority may have locks of which the survivor knows nothing.
func TestEscapeSuspendsSessions(t *testing.T) {
	r := founded(t, 3, 3)
	r.kill("A", "B")
	r.cores["C"].Escape("SECOND")
	rev, _ := r.cores["C"].Store().Snapshot().Stat(store.SuspendedPath)
	assert.T(t, rev > store.JumpSize, rev)
}

// They name the former voters, so no process may join with them.
func TestEscapeDropsSnapshotsForOthers(t *testing.T) {
	r := founded(t, 3, 3)
	r.join("D", "10.0.0.4:1", "C")
	r.run(100 * time.Millisecond)
	r.kill("A", "B", "D")
	r.cores["C"].Escape("SECOND")
	r.until("C takes writes alone", 5*time.Second, r.areVoters("C"))
	r.join("E", "10.0.0.5:1", "C")
	r.until("E is a voter", 5*time.Second, r.areVoters("C", "E"))
	assert.Equal(t, uint64(0), r.cores["E"].Counters().Dropped)
}

// This also holds if the survivor makes another process a voter at once.
func TestMembersAgreeOnVotersAfterEscape(t *testing.T) {
	r := founded(t, 3, 3)
	r.kill("A", "B")
	r.run(time.Second)
	c := r.cores["C"]
	c.Escape("SECOND")
	r.until("the escape is over", 5*time.Second, func() bool { return r.areVoters("C")() && !c.Members().Escaping() })
	r.join("Y", "10.0.0.9:1", "C")
	r.until("Y has its first snapshot", 5*time.Second, func() bool { return r.cores["Y"].Engine() != nil })
	for _, m := range []store.Mutation{setting(nodePath("E", addrFile), "10.0.0.5:1"), setting(slotPath(0), "E")} { // in one batch
		c.Propose(m.Append(nil), func(_ store.Event, err error) { assert.Equal(t, nil, err) })
	}
	r.run(time.Second)
	assert.Equal(t, []string{"C", "E"}, c.Engine().Voters())
	assert.Equal(t, []string{"C", "E"}, r.cores["Y"].Engine().Voters())
}

// A write of the applied file that waited for a majority may have happened after all. Then the next one fails,
// but no other process has written the file.
func TestDelayedPulseIsNotBlamedOnOthers(t *testing.T) {
	ends := []func(r *rig){
		func(r *rig) { r.cores["C"].Escape("SECOND") },
		func(r *rig) { clear(r.cut) },
	}
	for k, end := range append(ends, ends...) {
		r := founded(t, 3, 3)
		r.run(3 * time.Second)
		log := r.logs["C"]
		r.cut["A"], r.cut["B"] = true, true
		r.run(time.Duration(9+6*(k/2)) * time.Second) // longer than the write timeout, and longer than twice that
		end(r)
		r.run(5 * time.Second)
		assert.T(t, !strings.Contains(log.String(), "somebody else"), log.String())
		assert.Equal(t, nil, r.set("C", appliedPath("C"), "1"))
		r.until("C's pulse has come again", 5*time.Second, func() bool { return r.file("C", appliedPath("C")) != "1" })
	}
}

// The slots name only the survivor before the escape, but others still vote on instances of the window. So the
// escape does not change the voters in /ctl.
func TestMemberJoinsAfterEscapeOfOnlyVoter(t *testing.T) {
	r := founded(t, 3, 3)
	a := r.cores["A"]
	r.demote("A", "B", "C")
	r.until("the slots name A alone", time.Second, func() bool { return slices.Equal(votersIn(a.Store().Snapshot()), []string{"A"}) })
	r.kill("B", "C")
	a.Escape("escaped")
	r.until("A has escaped", time.Second, func() bool { return !a.Members().Escaping() })
	assert.Equal(t, nil, r.set("A", slotPath(1), "B")) // by mistake, before B is unregistered
	r.join("D", "10.0.0.4:1", "A")
	r.until("D is a voter", 20*time.Second, r.areVoters("A", "D"))
}

// leftBehind returns a cluster of three. C is cut off while A and B write /f; then A and B die. lost is the rev
// of /f at A.
func leftBehind(t *testing.T) (r *rig, lost int64) {
	r = founded(t, 3, 3)
	assert.Equal(t, nil, r.set("A", "/f", "one"))
	r.run(time.Second)
	r.cut["C"] = true
	for range 20 {
		assert.Equal(t, nil, r.set("B", "/big", "x"))
	}
	assert.Equal(t, nil, r.set("A", "/f", "two"))
	lost = revOf(r.cores["A"].Store().Snapshot(), "/f")
	r.kill("A", "B")
	r.cut["C"] = false
	assert.Equal(t, "one", r.file("C", "/f"))
	return r, lost
}

func settingF(body string, guard int64) store.Mutation {
	return store.Mutation{Op: store.Set, Path: "/f", Guard: guard, Body: []byte(body)}
}

// awaitEvent waits at c for an event of path, and records the result.
func awaitEvent(t *testing.T, c *core.Core, path string, rev int64, ended *[]error) {
	t.Helper()
	_, err := c.Store().Wait(store.MustParseGlob(path), rev, func(_ store.Event, err error) { *ended = append(*ended, err) })
	if err != nil {
		*ended = append(*ended, err)
	}
}

// Clients of the former members hold revs that the survivor never had. These must not be taken for revs of the
// survivor, neither as guards nor as revs to watch from.
func TestRevsOfFormerMembersDoNotMatchAfterEscape(t *testing.T) {
	r, lost := leftBehind(t)
	c := r.cores["C"]
	var next, beyond, late []error
	awaitEvent(t, c, "/f", c.Store().Snapshot().Rev()+1, &next)
	awaitEvent(t, c, "/f", lost+1, &beyond)
	c.Escape("SECOND")
	assert.Equal(t, []error{store.ErrTooLate}, beyond)
	assert.Equal(t, 0, len(next))
	r.until("C takes writes alone", 5*time.Second, r.areVoters("C"))
	assert.Equal(t, nil, r.set("C", "/f", "acknowledged"))
	assert.Equal(t, []error{nil}, next)
	awaitEvent(t, c, "/f", lost+1, &late)
	assert.Equal(t, []error{store.ErrTooLate}, late)

	assert.Equal(t, store.ErrRevMismatch, r.write("C", settingF("old", lost)))
	assert.Equal(t, "acknowledged", r.file("C", "/f"))
	assert.Equal(t, nil, r.write("C", settingF("new", revOf(c.Store().Snapshot(), "/f"))))
	r.join("D", "10.0.0.4:1", "C")
	r.until("D is a voter", 5*time.Second, r.areVoters("C", "D"))
	assert.Equal(t, store.ErrRevMismatch, r.write("D", settingF("old", lost)))
	r.check()
	for e := range r.cores["D"].Store().Snapshot().Files(0) {
		assert.T(t, e.Rev >= store.JumpSize, e.Path, e.Rev)
	}
}

// This also holds for an observer that escapes, and for a second escape.
func TestEveryEscapeRaisesRevs(t *testing.T) {
	r := founded(t, 3, 3)
	r.join("D", "10.0.0.4:1", "A")
	r.until("D is a member", 5*time.Second, func() bool { return isRegistered(r.cores["D"].Store().Snapshot(), "D") })
	assert.Equal(t, nil, r.set("A", "/f", "one"))
	r.run(time.Second)
	survivors := []string{"D", "E", "F"}
	for k, id := range survivors {
		for _, other := range slices.Clone(r.order) {
			if other != id {
				r.kill(other)
			}
		}
		c := r.cores[id]
		c.Escape("AGAIN" + id)
		assert.Equal(t, int64(k+1), c.Store().Snapshot().Rev()/store.JumpSize)
		r.until(id+" takes writes alone", 5*time.Second, r.areVoters(id))
		assert.Equal(t, store.ErrRevMismatch, r.write(id, settingF("old", int64(k+1)*store.JumpSize-1)))
		if k+1 < len(survivors) {
			r.join(survivors[k+1], "10.0.0.5:"+id, id)
			r.until("the next survivor is a voter", 5*time.Second, r.areVoters(id, survivors[k+1]))
			r.check()
		}
	}
	assert.Equal(t, "one", r.file("F", "/f"))
}

// Another waiting write may have a guard from the former members, and overwrite them.
func TestEscapeAcknowledgesNoWaitingWrites(t *testing.T) {
	const lost = 1000 // a rev that only the former members may have had
	r := founded(t, 3, 3)
	r.run(time.Second)
	r.kill("A", "B")
	c := r.cores["C"]
	var errs []error
	done := func(_ store.Event, err error) { errs = append(errs, err) }
	c.Propose(settingF("first", store.Clobber).Append(nil), done)
	r.turn()
	c.Propose(settingF("second", lost).Append(nil), done)
	c.Propose(nil, done)
	r.turn()
	c.Propose(settingF("third", store.Clobber).Append(nil), done)
	assert.Equal(t, 0, len(errs))
	c.Escape("SECOND")
	assert.Equal(t, 4, len(errs))
	for k, err := range errs {
		assert.Equal(t, k == 0, errors.Is(err, ErrNoMajority), err) // the third is withdrawn at once
		assert.Equal(t, k > 0, errors.Is(err, ErrOutcomeUnknown), err)
	}
	assert.Equal(t, "second", r.file("C", "/f"))
	r.run(time.Second)
	assert.Equal(t, "second", r.file("C", "/f"))
}

// The node keeps its state if there are no higher revs.
func TestEscapeIsRefusedWithoutFreeRevs(t *testing.T) {
	r, _ := leftBehind(t)
	c := r.cores["C"]
	r.run(3 * time.Second)
	last := store.NewBuilder(1<<62 - 1)
	assert.Equal(t, nil, last.Add(store.Event{Path: "/f", Rev: 1}))
	assert.Equal(t, nil, c.Store().Install(last))
	err := (&running{nodeState: new(nodeState), core: c}).escape()
	assert.T(t, errors.Is(err, store.ErrNoJump), err)
	assert.Equal(t, "CLUSTER", c.Cluster())
	assert.Equal(t, false, c.Engine().Escaping())
}
