package peer

import (
	"slices"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/consensus"
	"github.com/ha/doozerd/peer/codec"
	"github.com/ha/doozerd/peer/internal/core"
	"github.com/ha/doozerd/store"
)

// leave asks a process to leave, and ends it when it says that it may go.
func (r *rig) leave(id string, limit time.Duration) {
	r.t.Helper()
	r.cores[id].Leave()
	r.until(id+" may go", limit, r.cores[id].Left)
	r.kill(id)
}

func TestLeavingVoterHandsOver(t *testing.T) {
	r := founded(t, 3, 3)
	r.join("D", "10.0.0.4:1", "A")
	r.run(time.Second)
	r.leave("B", 5*time.Second)
	r.until("D has its place", 5*time.Second, r.areVoters("A", "C", "D"))
	assert.Equal(t, 0, len(filesOf(r.cores["A"].Store().Snapshot(), "B")))
}

// Clients wait for a voter's host, and give up at an observer.
func TestHostOfAVoterIsKnownDuringItsRestart(t *testing.T) {
	r := founded(t, 3, 3)
	r.observe("D", "10.0.0.4:1", "A")
	isVoterHost := func(id string) bool { return r.cores[id].Members().IsVoterHost() }
	assert.Equal(t, []bool{true, false}, []bool{isVoterHost("B"), isVoterHost("D")})
	r.cores["D"].Leave()
	r.cores["B"].Leave()
	r.until("B has no vote", 5*time.Second, func() bool { return r.cores["B"].Left() && !r.cores["B"].Writable() })
	assert.Equal(t, []bool{true, false}, []bool{isVoterHost("B"), isVoterHost("D")})

	addr := r.cores["B"].Config().Addr
	r.kill("B", "D")
	r.join("E", addr, "A")
	r.until("E has joined", 5*time.Second, r.cores["E"].Joined)
	assert.Equal(t, []bool{false, true}, []bool{r.cores["E"].Writable(), isVoterHost("E")})
}

// B may be the only voter that has accepted a chosen batch. It hears only A of its successors, which is no majority.
func TestLeavingVoterStaysUntilItsSuccessorsHaveApplied(t *testing.T) {
	r := founded(t, 3, 3)
	r.join("D", "10.0.0.4:1", "A")
	r.run(time.Second)
	b := r.cores["B"]
	b.Leave()
	r.until("the slot names D", time.Second, func() bool { return r.file("B", slotPath(1)) == "D" })
	r.loses = func(m *consensus.Message) bool { return m.To == "B" && m.From != "A" }
	r.until("D has its place", time.Second, r.areVoters("A", "C", "D"))
	r.run(time.Second)
	assert.T(t, !b.Left())
	r.loses = nil
	r.until("B may go", 5*time.Second, b.Left)
	r.kill("B")
}

func TestVotersLeaveOneAfterTheOther(t *testing.T) {
	r := founded(t, 3, 3)
	assert.Equal(t, nil, r.set("A", "/x", "1"))
	r.leave("A", leaveLimit)
	r.leave("B", leaveLimit)
	r.cores["C"].Leave()
	r.run(leaveLimit)
	assert.T(t, !r.cores["C"].Left() && !r.cores["C"].LeaveOverdue(), "it has the only copy of the data")
	r.until("C may go", time.Minute, r.cores["C"].Left)
	assert.Equal(t, []string{"C"}, r.voters())
	assert.Equal(t, "1", r.file("C", "/x"))
}

// A cluster that grew from one host has one slot. Its observers may have ended just before the voter, to be started again.
func TestOnlyVoterStaysIfItHadOthers(t *testing.T) {
	r := founded(t, 1, 1)
	r.join("B", "10.0.0.2:1", "A")
	r.run(time.Second)
	r.leave("B", leaveLimit)
	a := r.cores["A"]
	a.Leave()
	r.run(2 * leaveLimit)
	assert.T(t, !a.Left() && !a.LeaveOverdue(), "it has the only copy of the data")
	r.join("C", "10.0.0.2:1", "A")
	r.until("A may go", leaveLimit, a.Left)
	assert.Equal(t, []string{"C"}, r.cores["C"].Engine().Voters())
}

// The process may be stopped next, before it has all data.
func TestOnlyVoterStaysIfProcessHasBegunToJoin(t *testing.T) {
	r := founded(t, 1, 1)
	a := r.cores["A"]
	a.Take(codec.Note{Kind: codec.FetchPart, From: "B", To: "A"})
	a.Leave()
	r.run(2 * leaveLimit)
	assert.T(t, !a.Left() && !a.LeaveOverdue())
}

// On a slow network, the observer is still registered when the voter looks for a successor.
func TestLeavingObserverGetsNoSlot(t *testing.T) {
	r := founded(t, 1, 1)
	r.observe("B", "10.0.0.2:1", "A")
	r.run(time.Second)
	r.overhear = func(_ string, o core.Output) {
		for k := range o.Notes {
			if o.Notes[k].Kind == codec.Forward {
				o.Notes[k].To = "nobody"
			}
		}
	}
	r.cores["B"].Leave()
	r.run(time.Second)
	r.cores["A"].Leave()
	r.run(leaveLimit, func() { assert.Equal(t, "A", r.file("A", slotPath(0))) })
	assert.T(t, isRegistered(r.cores["A"].Store().Snapshot(), "B"))
}

func TestVoterThatNeverHadOthersEndsAtOnce(t *testing.T) {
	founded(t, 1, 1).leave("A", 200*time.Millisecond)
}

// The next cluster goes on from the journal, so nobody need wait for another host.
func TestLastVoterWithJournalDoesNotStay(t *testing.T) {
	r := founded(t, 3, 3)
	r.leave("A", leaveLimit)
	r.leave("B", leaveLimit)
	c := r.cores["C"]
	c.Disks().NoteOwnJournal(codec.JournalReport{Name: "journal of C"})
	c.Leave()
	r.run(leaveLimit+time.Second, r.storing(threeHosts, "C"))
	assert.T(t, c.LeaveOverdue())
	c.Disks().NoteOwnJournal(codec.JournalReport{Name: "journal of C", Problem: "the disk is full"})
	assert.T(t, !c.LeaveOverdue())
}

// It may be needed, together with the remaining voters, to find out what was decided.
func TestIsolatedLeavingVoterStays(t *testing.T) {
	r := founded(t, 4, 4)
	r.cores["A"].Leave()
	r.until("A is no voter", 5*time.Second, func() bool { return !slices.Contains(r.cores["B"].Engine().Voters(), "A") })
	r.cut["A"] = true
	for _, id := range []string{"B", "C", "D"} {
		r.cores["A"].Lost(id) // the kernel closes the links of a process that is cut off
	}
	r.run(5 * time.Second)
	assert.T(t, !r.cores["A"].Left())
	r.cut["A"] = false
	r.until("A may go", 5*time.Second, r.cores["A"].Left)
}

// The kernel may close the links of voters that are about to connect again.
func TestLeavingVoterKeepsSlotsOfVotersThatConnectAgain(t *testing.T) {
	r := founded(t, 5, 5)
	a := r.cores["A"]
	a.Leave()
	r.until("it is the turn of A", leaveLimit, func() bool {
		a.Lost("D")
		a.Lost("E")
		return r.file("A", "/ctl/leaving") == "A"
	})
	r.until("A may go", leaveLimit, func() bool {
		assert.T(t, len(r.cores["B"].Engine().Voters()) >= 4, "only A gives up its slot")
		return a.Left()
	})
}

// demote empties the slots of some voters at once, as an operator would.
func (r *rig) demote(by string, ids ...string) {
	c := r.cores[by]
	for _, id := range ids {
		slot := slotOf(c.Store().Snapshot(), id)
		c.Propose(store.Mutation{Op: store.Set, Path: slot.Path, Guard: slot.Rev}.Append(nil), func(store.Event, error) {})
	}
}

// B may depend on A to learn what was decided while both were voters.
func TestLeavingVoterStaysForFormerVoters(t *testing.T) {
	for name, demoted := range map[string]func(a *core.Core) bool{
		"the window has instances that both vote on": func(a *core.Core) bool { return slices.Equal(a.Engine().Voters(), []string{"C"}) },
		"these have left the window":                 func(a *core.Core) bool { return len(a.Engine().Snapshot().Eras) == 1 && !a.Engine().Writable() },
	} {
		t.Run(name, func(t *testing.T) {
			r := founded(t, 3, 3)
			a, b := r.cores["A"], r.cores["B"]
			r.demote("C", "A", "B")
			r.cut["B"] = true
			r.until("A is no voter", 5*time.Second, func() bool { return demoted(a) })
			r.kill("C")
			a.Leave()
			r.run(3 * time.Second)
			assert.T(t, !a.Left())
			assert.Equal(t, []string{"A", "B", "C"}, b.Engine().Voters())
			r.cut["B"] = false
			r.until("A has left", 5*time.Second, a.Left)
			assert.Equal(t, []string{"C"}, b.Engine().Voters())
		})
	}
}

// If a slot still named the node, a late registration would make it a voter again.
func TestLeavingNodeFreesAllItsSlots(t *testing.T) {
	r := founded(t, 3, 3)
	c := r.cores["C"]
	assert.Equal(t, nil, r.write("A", deleting(nodePath("C", addrFile))))
	c.Leave()
	r.until("C has left", 10*time.Second, c.Left)
	assert.Equal(t, "", r.file("A", slotPath(2)))
}

// Before that is decided, it cannot know whether the others need it.
func TestLeavingVoterStaysUntilItsSlotIsFree(t *testing.T) {
	r := founded(t, 3, 3)
	b := r.cores["B"]
	b.Leave()
	giving := false
	r.overhear = func(from string, o core.Output) {
		giving = giving || from == "B" && slices.ContainsFunc(asks(o), func(m store.Mutation) bool { return m.Path == slotPath(1) })
	}
	r.until("B gives its slot back", 10*time.Second, func() bool { return giving })
	r.cut["C"] = true // so that it takes a while
	r.kill("A")
	for range 100 {
		r.turn()
		assert.T(t, r.file("B", slotPath(1)) != "B" || !b.Left())
	}
}

func TestAllVotersLeaveAtOnce(t *testing.T) {
	for n := 1; n <= 5; n++ {
		r := founded(t, n, n)
		for _, id := range r.order {
			r.cores[id].Leave()
		}
		r.until("all are gone", time.Minute+leaveLimit, func() bool {
			for _, id := range slices.Clone(r.order) {
				if r.cores[id].Left() {
					r.kill(id)
				}
			}
			return len(r.order) == 0
		})
	}
}

// A process that has just started may be a voter before it knows, because it replaces one at its address.
func TestNodeWithPendingRegistrationStays(t *testing.T) {
	r := founded(t, 3, 3)
	r.kill("C")
	r.join("X", "10.0.0.3:1", "A")
	a, x := r.cores["A"], r.cores["X"]
	r.until("X is registered", 5*time.Second, func() bool { return isRegistered(a.Store().Snapshot(), "X") })
	r.cut["X"] = true
	r.until("the others have made it a voter", 5*time.Second, func() bool { return slices.Contains(votersIn(a.Store().Snapshot()), "X") })
	assert.T(t, !isRegistered(x.Store().Snapshot(), "X"))
	position := x.Position()
	known := max(position.Instance, position.Eras[len(position.Eras)-1].From-1)
	for _, id := range []string{"A", "B"} { // a majority has applied everything that X knows
		x.Step(consensus.Message{Kind: consensus.Status, From: id, To: "X", Applied: known, Sent: r.now})
	}
	x.Leave()
	r.run(2 * time.Second)
	assert.T(t, !x.Left())
	r.cut["X"] = false
	r.until("X has left", 5*time.Second, x.Left)
	assert.Equal(t, []string{"A", "B"}, votersIn(r.cores["A"].Store().Snapshot()))
}

// A process that is stopped right after its start does not know whether its registration was decided. It
// registers again to find out.
func TestNodeWithLostRegistrationLeavesSoon(t *testing.T) {
	r := founded(t, 1, 2)
	r.join("D", "10.0.0.4:1", "A")
	d := r.cores["D"]
	asked := false
	r.overhear = func(from string, o core.Output) { asked = asked || from == "D" && len(asks(o)) > 0 }
	r.until("D asks to be registered", 5*time.Second, func() bool { return asked })
	r.cut["D"] = true
	r.run(100 * time.Millisecond)
	assert.T(t, !isRegistered(r.cores["A"].Store().Snapshot(), "D"))
	d.Leave()
	assert.T(t, !d.Left())
	r.cut["D"] = false
	r.until("D has left", time.Second, d.Left)
	assert.Equal(t, 0, len(filesOf(r.cores["A"].Store().Snapshot(), "D")))
}

// A leaving node asks all voters, not only the one that it followed.
func TestObserverLeavesWhenItsVoterIsDead(t *testing.T) {
	r := observed(t, 3, time.Minute)
	r.run(5 * time.Second)
	d := r.cores["D"]
	r.kill(d.Engine().Upstream())
	d.Leave()
	r.until("D has left", 2*time.Second, d.Left)
	assert.T(t, !isRegistered(r.cores[r.voters()[0]].Store().Snapshot(), "D"))
}

// Members without a majority ask others for snapshots again and again. These requests must not keep a leaving
// node.
func TestObserverWithoutMajorityLeaves(t *testing.T) {
	r := founded(t, 2, 2)
	r.kill("B")
	r.join("C", "10.0.0.3:1", "A")
	c := r.cores["C"]
	r.until("C has joined", 5*time.Second, c.Joined)
	r.cores["A"].Met("10.0.0.3:1", "C")
	r.run(5 * time.Second)
	c.Leave()
	r.until("C may go", leaveLimit+time.Second, func() bool { return c.Left() || c.LeaveOverdue() })
}

// restart asks a process to leave, ends it as soon as it may stop, and starts another one at its address after
// some time.
func (r *rig) restart(id, next string, took time.Duration) {
	r.t.Helper()
	c := r.cores[id]
	r.until(id+" may go", leaveLimit, func() bool { return c.Left() || c.LeaveOverdue() })
	r.kill(id)
	r.run(took)
	r.join(next, c.Config().Addr, r.order[0])
}

// An operator restarts each host as soon as the last one has stopped.
func TestRollingRestartWithoutPauseKeepsData(t *testing.T) {
	for _, took := range []time.Duration{0, 300 * time.Millisecond, 3 * time.Second} {
		for _, n := range []int{2, 3, 5} {
			r := founded(t, n, n)
			assert.Equal(t, nil, r.set("A", "/x", "1"))
			var all []string
			for k := range n {
				id, next := string(rune('A'+k)), string(rune('P'+k))
				r.cores[id].Leave()
				r.restart(id, next, took)
				all = append(all, next)
			}
			r.until("all vote", 5*time.Second, r.areVoters(all...))
			assert.Equal(t, nil, r.set("P", "/y", "2"))
			assert.Equal(t, "1", r.file("Q", "/x"))
			r.check()
		}
	}
}

// A supervisor restarts each process as soon as it has ended.
func TestRestartOfAllHostsKeepsData(t *testing.T) {
	for _, n := range []int{2, 3, 5, 7} {
		r := founded(t, n, n)
		assert.Equal(t, nil, r.set("A", "/x", "1"))
		before := slices.Clone(r.order)
		for _, id := range before {
			r.cores[id].Leave()
		}
		var all []string
		r.until("all are restarted", time.Minute, func() bool {
			for k, id := range before {
				if c := r.cores[id]; c != nil && (c.Left() || c.LeaveOverdue()) {
					next := string(rune('P' + k))
					r.kill(id)
					r.join(next, c.Config().Addr, r.order[0])
					all = append(all, next)
				}
			}
			return len(all) == n
		})
		slices.Sort(all)
		r.until("all vote", 5*time.Second, r.areVoters(all...))
		assert.Equal(t, "1", r.file("P", "/x"))
	}
}

// Otherwise the observer would be left without a voter.
func TestOnlyVoterHandsOverToObserver(t *testing.T) {
	r := founded(t, 1, 1)
	r.observe("D", "10.0.0.4:1", "A")
	r.leave("A", time.Second)
	assert.Equal(t, nil, r.set("D", "/x", "1"))
}

// The observer died just before. If it had the only slot, nobody could write any more.
func TestOnlyVoterDoesNotHandOverToDeadObserver(t *testing.T) {
	r := founded(t, 1, 1)
	r.observe("D", "10.0.0.4:1", "A")
	r.run(time.Second)
	r.kill("D")
	r.turn() // deliver its last message
	r.cores["A"].Leave()
	r.run(2 * leaveLimit)
	assert.Equal(t, "A", r.file("A", slotPath(0)))
}

// Without the slot of the crashed voter, the remaining ones are a majority.
func TestLeavingVoterRemovesCrashedVoter(t *testing.T) {
	r := founded(t, 3, 3)
	r.kill("A")
	r.leave("B", leaveLimit)
	assert.Equal(t, nil, r.set("C", "/x", "1"))
}

// There is one slot, so no other host is missing.
func TestLoneNodeLeavesAtOnce(t *testing.T) {
	r := founded(t, 1, 1)
	r.leave("A", 100*time.Millisecond)
}

// Each of them finds enough other voters. But together they must not leave nobody.
func TestLeavingVotersHandOverInTurn(t *testing.T) {
	r := founded(t, 9, 9)
	for _, id := range r.order[:8] {
		r.cores[id].Leave()
	}
	r.run(leaveLimit)
	assert.Equal(t, []string{"I"}, r.cores["I"].Engine().Voters())
	assert.Equal(t, nil, r.set("I", "/x", "1"))
}

func TestTurnToLeaveIsDeleted(t *testing.T) {
	r := founded(t, 3, 3)
	r.leave("A", leaveLimit)
	r.until("nothing of that is left", time.Second, func() bool { return revOf(r.cores["B"].Store().Snapshot(), "/ctl/leaving") == store.Missing })
}

// That process died just before it became a voter.
func TestLeavingVoterIgnoresVoterThatNeverAnswered(t *testing.T) {
	r := founded(t, 3, 3)
	r.join("D", "10.0.0.3:1", "A")
	a, b := r.cores["A"], r.cores["B"]
	r.until("D is registered", 5*time.Second, func() bool { return isRegistered(a.Store().Snapshot(), "D") })
	r.cut["D"], r.cut["C"] = true, true
	b.Leave()
	assert.Equal(t, nil, r.set("A", slotPath(2), "D"))
	r.run(500 * time.Millisecond) // a silent voter does not count as missing yet
	assert.Equal(t, []string{"A", "B", "D"}, a.Engine().Voters())
	r.until("B may go", leaveLimit+time.Second, func() bool { return b.Left() || b.LeaveOverdue() })
	r.kill("B")
	assert.Equal(t, nil, r.set("A", "/x", "1"))
}

// On a busy host, the other voter may need some seconds to answer. An observer already has the data, and waits for a slot.
func TestVoterWaitsForSlowSuccessor(t *testing.T) {
	r := founded(t, 3, 3)
	r.observe("D", "10.0.0.4:1", "A")
	a := r.cores["A"]
	r.cores["C"].Leave()
	assert.Equal(t, nil, r.set("A", slotPath(2), ""))
	r.until("A and B vote", time.Second, func() bool { return len(a.Engine().Voters()) == 2 })
	r.cut["B"] = true
	a.Leave()
	r.run(3 * time.Second)
	assert.T(t, !a.Left() && !a.LeaveOverdue())
	delete(r.cut, "B")
	r.until("A may go", 5*time.Second, a.Left)
	assert.T(t, !slices.Contains(r.cores["B"].Engine().Voters(), "A"))
}

// Any other member that stops may miss later decisions, so it must not record a clean stop.
func TestOnlyTheLastVoterDecidesAlone(t *testing.T) {
	r := founded(t, 3, 3)
	last := r.cores["C"]
	for _, id := range []string{"A", "B"} {
		assert.T(t, !last.DecidesAlone())
		leaving := r.cores[id]
		r.leave(id, leaveLimit)
		assert.T(t, !leaving.DecidesAlone())
	}
	r.until("C decides alone", leaveLimit, last.DecidesAlone)
}
