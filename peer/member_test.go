package peer

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/consensus"
	"github.com/ha/doozerd/peer/codec"
	"github.com/ha/doozerd/peer/internal/core"
	"github.com/ha/doozerd/peer/internal/transfer"
	"github.com/ha/doozerd/store"
)

func TestFirstVotersFoundACluster(t *testing.T) {
	for n := 2; n <= 9; n++ {
		r := founded(t, n, n)
		assert.Equal(t, nil, r.set("A", "/x", "1"))
		assert.Equal(t, "local", r.file("B", "/ctl/name"))
		for _, id := range r.order {
			assert.Equal(t, "true", r.file("A", nodePath(id, writableFile)))
			assert.Equal(t, "host", r.file("A", nodePath(id, hostnameFile)))
			assert.Equal(t, r.cores[id].Config().Addr, r.file("A", nsPath("local", id)))
			assert.NotEqual(t, "", r.file("A", appliedPath(id)))
		}
		assert.Equal(t, store.Missing, revOf(r.cores["A"].Store().Snapshot(), "/ctl/err"))
	}
}

func TestSecondVoterWritesFirstFilesIfNeeded(t *testing.T) {
	r := newRig(t)
	r.found(3, 3)
	r.kill("A")
	r.until("founded without A", 10*time.Second, func() bool { return len(r.voters()) == 2 })
	assert.Equal(t, nil, r.set("B", "/x", "1"))
}

func TestAttachedNodeIsObserver(t *testing.T) {
	r := founded(t, 3, 3)
	assert.Equal(t, nil, r.set("A", "/x", "1"))
	r.join("D", "10.0.0.4:1", "B")
	r.until("D is registered", 5*time.Second, func() bool { return isRegistered(r.cores["A"].Store().Snapshot(), "D") })
	r.run(time.Second)
	assert.Equal(t, "1", r.file("D", "/x"))
	assert.Equal(t, "10.0.0.4:1", r.file("A", nodePath("D", addrFile)))
	assert.Equal(t, "1.0", r.file("A", nodePath("D", versionFile)))
	for _, none := range []string{appliedPath("D"), nodePath("D", writableFile), nsPath("local", "D")} {
		assert.Equal(t, store.Missing, revOf(r.cores["A"].Store().Snapshot(), none))
	}
	assert.Equal(t, ErrReadOnly, r.set("D", "/x", "2"))
}

func TestObserverTakesFreeSlot(t *testing.T) {
	r := founded(t, 1, 1)
	r.join("B", "10.0.0.2:1", "A")
	r.join("C", "10.0.0.3:1", "A")
	r.run(time.Second)
	assert.Equal(t, []string{"A"}, r.voters())
	assert.Equal(t, nil, r.write("A", store.Mutation{Op: store.Set, Path: "/ctl/cal/1", Guard: store.Missing}))
	r.until("one of them is a voter", 5*time.Second, func() bool { return len(r.voters()) == 2 })
	r.run(time.Second)
	assert.Equal(t, 2, len(r.voters()))
	assert.Equal(t, nil, r.write("A", store.Mutation{Op: store.Set, Path: "/ctl/cal/2", Guard: store.Missing}))
	r.until("both are voters", 5*time.Second, r.areVoters("A", "B", "C"))
	assert.Equal(t, nil, r.set("C", "/x", "1"))
}

// evicted returns a function that reports whether id holds no slot at A.
func (r *rig) evicted(id string) func() bool {
	return func() bool {
		return slotOf(r.cores["A"].Store().Snapshot(), id).Path == ""
	}
}

// While the node was cut off, all members that it knew were replaced.
func TestIsolatedNodeFindsCurrentMembers(t *testing.T) {
	r := founded(t, 3, 3)
	r.join("D", "10.0.0.4:1", "A")
	r.until("D has joined", time.Second, func() bool { return r.cores["D"].Joined() })
	r.run(time.Second)
	r.cut["D"] = true
	for k, next := range []string{"E", "F", "G"} {
		r.kill([]string{"A", "B", "C"}[k])
		r.join(next, fmt.Sprintf("10.0.0.%d:1", k+1), []string{"B", "C", "E"}[k])
		r.until(next+" is a voter", 5*time.Second, func() bool { return r.cores[next].Writable() })
		r.run(time.Second)
	}
	delete(r.cut, "D")
	assert.Equal(t, nil, r.set("G", "/x", "1"))
	r.until("D has caught up", 10*time.Second, func() bool { return r.file("D", "/x") == "1" })
	r.run(5 * time.Second)
	assert.Equal(t, "10.0.0.4:1", r.file("G", nodePath("D", addrFile)))
}

// A process that is started again just after its host's voter has handed over may get old data, which names only that voter. It need not
// wait until that one counts as silent.
func TestNodeWhoseVotersHaveEndedLooksForOthersAtOnce(t *testing.T) {
	r := founded(t, 1, 1)
	r.observe("B", "10.0.0.2:1", "A")
	r.run(2 * transfer.SnapshotFresh)
	for id, addr := range map[string]string{"C": "10.0.0.3:1", "D": "10.0.0.1:1"} { // D is at the address of A
		r.join(id, addr, "A")
		r.until(id+" has joined", time.Second, func() bool { return r.cores[id].Joined() })
		r.cut[id] = true
	}
	r.leave("A", time.Second)
	clear(r.cut)
	r.until("both look for others", time.Second, func() bool {
		return r.cores["C"].Members().Isolated() && r.cores["D"].Members().Isolated()
	})
	assert.Equal(t, nil, r.set("B", "/x", "1"))
	for _, id := range []string{"C", "D"} {
		r.until(id+" has caught up", 2*time.Second, func() bool { return r.file(id, "/x") == "1" })
	}
}

// Two voters were cut off together while all others were replaced. They hear each other.
func TestIsolatedVotersFindCurrentMembers(t *testing.T) {
	r := founded(t, 5, 5)
	r.run(time.Second)
	apart := func(id string) { r.apart["D "+id], r.apart["E "+id] = true, true }
	for _, id := range []string{"A", "B", "C"} {
		apart(id)
	}
	r.run(time.Second)
	for k, next := range []string{"F", "G", "H"} {
		r.leave([]string{"A", "B", "C"}[k], 20*time.Second)
		apart(next)
		r.join(next, fmt.Sprintf("10.0.0.%d:1", k+1), []string{"B", "C", "F"}[k])
		r.until(next+" is a voter", 10*time.Second, func() bool { return r.cores[next].Writable() })
	}
	clear(r.apart)
	assert.Equal(t, nil, r.set("H", "/x", "1"))
	for _, id := range []string{"D", "E"} {
		r.until(id+" has caught up", time.Minute, func() bool { return r.file(id, "/x") == "1" })
	}
}

func TestInvalidSlotsDoNotStopVoters(t *testing.T) {
	for name, changes := range map[string][]store.Mutation{
		"no voter is registered":      {setting(slotPath(0), "nobody"), setting(slotPath(1), "nobody"), setting(slotPath(2), "nobody")},
		"all slots are deleted":       {deleting(slotPath(0)), deleting(slotPath(1)), deleting(slotPath(2))},
		"all slots are empty":         {setting(slotPath(0), ""), setting(slotPath(1), ""), setting(slotPath(2), "")},
		"two slots name one voter":    {setting(slotPath(0), "C")},
		"a slot is a directory":       {setting("/ctl/cal/a/b", "A")},
		"a slot names no id":          {setting(slotPath(2), "../../..")},
		"a voter has a wrong address": {setting(nodePath("B", addrFile), "elsewhere")},
		"a voter is unregistered":     {deleting(nodePath("B", addrFile))},
	} {
		for _, pause := range []time.Duration{0, time.Second} {
			r := founded(t, 3, 3)
			for _, m := range changes {
				r.run(pause)
				assert.Equal(t, nil, r.write(r.voters()[0], m), name)
			}
			r.run(3 * time.Second)
			assert.NotEqual(t, 0, len(r.voters()))
			assert.Equal(t, nil, r.set(r.voters()[0], "/x", "1"))
			rev := r.cores["A"].Store().Snapshot().Rev()
			r.run(5 * time.Second)
			if used := r.cores["A"].Store().Snapshot().Rev() - rev; used > 30 {
				t.Errorf("%s: an idle cluster used %d revs in 5 s\n%s", name, used, r.dump())
			}
		}
	}
}

// One current voter has lost its slot, and the others their registrations. No voter takes the slot of another.
func TestVotersRestoreTheirOwnSlots(t *testing.T) {
	r := founded(t, 3, 3)
	write := func(m store.Mutation) {
		m.Guard = store.Clobber
		r.cores["A"].Propose(m.Append(nil), func(store.Event, error) {})
	}
	write(store.Mutation{Op: store.Set, Path: slotPath(0), Body: []byte("C")}) // both in one batch, so that there always is a voter in a slot
	write(store.Mutation{Op: store.Set, Path: slotPath(2), Body: []byte("A")})
	r.until("A and C have each other's slots", time.Second, func() bool { return r.file("B", slotPath(2)) == "A" })
	write(store.Mutation{Op: store.Set, Path: slotPath(0)})
	write(store.Mutation{Op: store.Del, Path: nodePath("A", addrFile)})
	write(store.Mutation{Op: store.Del, Path: nodePath("B", addrFile)})
	r.until("C has lost its slot", time.Second, func() bool { return r.file("B", slotPath(0)) == "" })
	r.until("all are back", 5*time.Second, func() bool { return len(votersIn(r.cores["C"].Store().Snapshot())) == 3 && r.cores["C"].Writable() })
	for k, id := range []string{"C", "B", "A"} {
		assert.Equal(t, id, r.file("B", slotPath(k)))
	}
}

// Members use the rev that they have read as the guard of a request, so that it fails if another member was faster, or if
// an evicted voter has registered again.
func TestRequestsAreGuarded(t *testing.T) {
	r := founded(t, 3, 3)
	r.join("D", "10.0.0.4:1", "A")
	r.run(time.Second)
	r.cut["C"] = true
	registration, slots, deletions := nodePath("C", addrFile), 0, 0
	r.overhear = func(from string, o core.Output) {
		slots += guarded(t, r.cores[from], o, calDir)
		deletions += guarded(t, r.cores[from], o, registration)
	}
	r.until("D is a voter, and C is unregistered", 10*time.Second, func() bool {
		a := r.cores["A"]
		return slices.Equal(a.Engine().Voters(), []string{"A", "B", "D"}) && revOf(a.Store().Snapshot(), registration) == store.Missing
	})
	assert.T(t, slots > 0 && deletions > 0, slots, deletions)
}

// guarded returns the number of requests below a path in an output of c, and checks their guards.
func guarded(t *testing.T, c *core.Core, o core.Output, under string) (n int) {
	t.Helper()
	for _, m := range asks(o) {
		if strings.HasPrefix(m.Path, under) {
			n++
			assert.T(t, m.Guard >= store.Missing && m.Guard <= revOf(c.Store().Snapshot(), m.Path), m)
		}
	}
	return n
}

// A node that has claimed a slot twice may get two, while another observer waits for one.
func TestSecondSlotIsFreed(t *testing.T) {
	r := founded(t, 3, 3)
	r.observe("D", "10.0.0.4:1", "A")
	assert.Equal(t, nil, r.set("A", slotPath(3), "B"))
	r.until("D is a voter", 5*time.Second, r.areVoters("A", "B", "C", "D"))
}

// Only the voter itself freed its second slot, so a healthy host could not write until that voter was evicted.
func TestSecondSlotOfSilentVoterIsFreed(t *testing.T) {
	r := newRig(t)
	r.timeout = time.Minute
	r.settle(3, 3)
	r.observe("D", "10.0.0.4:1", "A")
	r.loses = func(m *consensus.Message) bool { return m.From == "B" || m.To == "B" }
	assert.Equal(t, nil, r.set("A", slotPath(3), "B"))
	r.until("D is a voter", 5*time.Second, r.cores["D"].Writable)
}

// An observer may learn late that it has a slot. It claims no other in the meantime, although its rank among
// the observers changes.
func TestObserverClaimsOneSlotAtATime(t *testing.T) {
	r := founded(t, 3, 3)
	r.join("E", "10.0.0.5:1", "A")
	r.until("E is registered", 5*time.Second, func() bool { return isRegistered(r.cores["E"].Store().Snapshot(), "E") })
	e := r.cores["E"]
	for k := 3; k < 5; k++ {
		r.cores["A"].Propose(setting(slotPath(k), "").Append(nil), func(store.Event, error) {})
	}
	asked := map[string]bool{}
	r.overhear = func(from string, o core.Output) {
		for _, m := range asks(o) {
			if from == "E" && strings.HasPrefix(m.Path, calDir) {
				asked[m.Path] = true
			}
		}
	}
	r.until("E asks", 5*time.Second, func() bool { return len(asked) > 0 })
	r.mail = nil // the messages are lost
	assert.Equal(t, nil, r.set("A", nodePath("D", addrFile), "10.0.0.4:1"))
	r.until("E knows of D", 200*time.Millisecond, func() bool { return isRegistered(e.Store().Snapshot(), "D") })
	r.run(e.Config().FillDelay) // it runs the reconcilers twice, and is the second of two observers
	assert.Equal(t, 1, len(asked))
}

func TestObserverToleratesSilenceOfOneVoter(t *testing.T) {
	r := founded(t, 3, 3)
	r.observe("D", "10.0.0.4:1", "A")
	r.run(10 * time.Second)
	d := r.cores["D"]
	assert.T(t, d.Majority())
	assert.Equal(t, 0, len(d.Status().Trouble))
	r.kill("A", "B", "C")
	r.until("D knows that all are gone", 10*time.Second, func() bool { return !d.Majority() })
}

// Idle voters send few heartbeats, but enough of them.
func TestIdleVotersHearAMajority(t *testing.T) {
	r := newRig(t)
	r.tune = func(c *Config) { c.FillDelay, c.Pulse, c.Timeout = 2*time.Second, time.Hour, time.Hour }
	r.found(3, 3)
	r.until("founded", time.Minute, r.areVoters("A", "B", "C"))
	a := r.cores["A"]
	r.cut["B"] = true
	r.run(3 * time.Second)
	assert.T(t, a.Majority())
	r.cut["C"] = true
	r.run(17 * time.Second)
	assert.T(t, a.Majority()) // for longer than the pause between two heartbeats
	r.run(6 * time.Second)
	assert.T(t, !a.Majority())
}

func TestLostMajorityIsLoggedOnce(t *testing.T) {
	r := founded(t, 3, 3)
	r.cut["B"], r.cut["C"] = true, true
	r.run(5 * time.Second)
	delete(r.cut, "B")
	r.run(2 * time.Second)
	assert.Equal(t, 1, strings.Count(r.logs["A"].String(), "no majority of the voters is heard"))
	assert.Equal(t, 1, strings.Count(r.logs["A"].String(), "a majority of the voters is heard again"))
}

// A slot without a voter is a problem, too.
func TestStatusReportsInvalidSlots(t *testing.T) {
	r := founded(t, 3, 3)
	a := r.cores["A"]
	assert.Equal(t, []string{}, a.Status().Trouble)
	for k, id := range []string{"NONSENSE-" + strings.Repeat("x", 1000), ""} {
		assert.Equal(t, nil, r.set("A", slotPath(3+k), id))
	}
	r.turn()
	assert.Equal(t, []string{
		"slots without a voter: 1",
		`slot /ctl/cal/3 names "NONSENSE-xxxxxxxxxxxxxxx", which is no member: empty or delete it`,
	}, a.Status().Trouble)
}

// A restored copy of /ctl names processes that have ended. After the timeout these entries are deleted, and the
// live processes have their slots again.
func TestLeftoversOfEndedProcessesAreDeleted(t *testing.T) {
	r := founded(t, 3, 3)
	const dead, listed = "DEADDEADDEADDEAD", "LISTEDLISTEDLIST"
	files := []string{nodePath(dead, hostnameFile), nodePath(dead, appliedFile), nsPath(DefaultCluster, dead), nsPath(DefaultCluster, listed)}
	for _, path := range files {
		assert.Equal(t, nil, r.set("A", path, "x"))
	}
	assert.Equal(t, nil, r.set("A", slotPath(1), dead))
	assert.Equal(t, nil, r.set("A", slotPath(2), "nonsense"))
	written := r.now
	kept := []string{nsPath(DefaultCluster, "by-hand"), nsPath("other", "OTHEROTHEROTHERO"), "/ctl/node/notes/x"}
	for _, path := range kept {
		assert.Equal(t, nil, r.set("A", path, "x"))
	}
	r.until("all are voters again", 3*rigTimeout, r.areVoters("A", "B", "C"))
	assert.T(t, r.now-written >= rigTimeout, r.now-written)
	r.until("the files are gone", 3*rigTimeout, func() bool {
		return !slices.ContainsFunc(files, func(path string) bool { return r.file("A", path) != "" })
	})
	for _, path := range kept {
		assert.Equal(t, "x", r.file("A", path))
	}
}

// A process may register some time after it was given a slot.
func TestSlotWaitsForLateRegistration(t *testing.T) {
	r := founded(t, 3, 3)
	assert.Equal(t, nil, r.set("A", slotPath(3), "LATELATELATELATE"))
	r.run(rigTimeout * 3 / 4)
	r.join("LATELATELATELATE", "10.0.0.9:1", "A")
	r.until("it is a voter", rigTimeout, r.areVoters("A", "B", "C", "LATELATELATELATE"))
	r.run(3 * rigTimeout)
	assert.Equal(t, "LATELATELATELATE", r.file("A", slotPath(3)))
}

// They may overwrite a registration that exists, and write all other files.
func TestClientsCannotRegisterProcesses(t *testing.T) {
	n, err := Start(Config{Addr: "127.0.0.1:1"})
	assert.Equal(t, nil, err)
	defer n.Close()
	write := func(op store.Op, path string) error {
		done := make(chan error, 1)
		err := n.Propose(context.Background(), store.Mutation{Op: op, Path: path, Guard: store.Clobber}, func(_ store.Event, err error) { done <- err })
		if err != nil {
			return err
		}
		return <-done
	}
	err = write(store.Set, nodePath("DEADDEADDEADDEAD", addrFile))
	var forbidden interface{ Forbidden() bool }
	assert.T(t, errors.As(err, &forbidden) && forbidden.Forbidden(), err)
	assert.T(t, strings.Contains(err.Error(), "leave /ctl out"), err)
	for _, path := range []string{nodePath(n.ID(), addrFile), nodePath("DEADDEADDEADDEAD", hostnameFile), "/ctl/node/a/b/addr", "/ctl/node/addr", "/app/addr"} {
		assert.Equal(t, nil, write(store.Set, path), path)
	}
	assert.Equal(t, nil, write(store.Del, nodePath("DEADDEADDEADDEAD", addrFile)))
}

// Its proposals would be decided much later, when the other voters are heard again.
func TestVoterWithoutMajorityEvictsNobody(t *testing.T) {
	r := founded(t, 3, 3)
	r.cut["C"] = true
	c := r.cores["C"]
	r.overhear = func(from string, o core.Output) {
		for _, m := range asks(o) {
			if from == "C" {
				assert.Equal(t, appliedPath("C"), m.Path)
			}
		}
	}
	for r.run(rigTimeout); c.Engine().Silence("A") < rigTimeout+time.Second; r.turn() {
		c.Take(codec.Note{Kind: codec.Report, From: "B", To: "C", Silent: []string{"A"}}) // B is heard but does not hear C
	}
}

// The last answers of two voters came at different times. So for a moment, only one of them has been silent for the whole timeout.
func TestVoterThatLostItsMajorityAMomentAgoEvictsNobody(t *testing.T) {
	r := founded(t, 3, 3)
	c := r.cores["C"]
	r.apart["A C"] = true
	r.run(rigTimeout / 4)
	r.cut["C"] = true
	r.overhear = func(from string, o core.Output) {
		for _, m := range asks(o) {
			if from == "C" {
				assert.Equal(t, appliedPath("C"), m.Path)
			}
		}
	}
	r.run(rigTimeout, func() { c.Take(codec.Note{Kind: codec.Report, From: "B", To: "C", Silent: []string{"A", "C"}}) })
}

// After all voters have lost each other, they come back one after the other. One that comes back a moment later
// than a majority must not be evicted for the time in which nobody heard anybody. One that stays away must be.
func TestEvictionWaitsAfterMajorityReturns(t *testing.T) {
	r := founded(t, 5, 5)
	all := []string{"A", "B", "C", "D", "E"}
	for _, id := range all {
		r.cut[id] = true
	}
	r.run(2 * rigTimeout)
	for _, id := range all[:4] {
		r.run(rigTimeout / 6)
		delete(r.cut, id)
	}
	r.run(rigTimeout / 3)
	assert.Equal(t, all, r.voters())
	assert.Equal(t, nil, r.set("A", "/x", "1"))
	for k, id := range all {
		assert.Equal(t, id, r.file("A", slotPath(k)))
	}
	r.run(3 * rigTimeout / 2)
	assert.Equal(t, "", r.file("A", slotPath(4)))
	assert.Equal(t, "D", r.file("A", slotPath(3)))
}

func TestSilentVoterIsEvictedAndReplaced(t *testing.T) {
	r := founded(t, 3, 3)
	r.join("D", "10.0.0.4:1", "A")
	r.run(time.Second)
	r.cut["B"] = true
	died := r.now
	r.until("D has the slot of B", 10*time.Second, r.evicted("B"))
	took := r.now - died
	assert.T(t, took >= rigTimeout && took <= rigTimeout*3/2, took)
	r.until("D is a voter", 5*time.Second, func() bool { return r.cores["D"].Writable() })
	r.run(time.Second)
	tree := r.cores["A"].Store().Snapshot()
	assert.Equal(t, 0, len(filesOf(tree, "B")))
	assert.Equal(t, "D", bodyOf(tree, slotPath(1)))
	assert.Equal(t, nil, r.set("D", "/x", "1"))
}

// observerOfDeadVoter returns a rig in which D has just announced that it is writable, in the slot of the voter that it followed.
func observerOfDeadVoter(t *testing.T) (r *rig, survivor string) {
	r = founded(t, 3, 3)
	r.join("D", "10.0.0.4:1", "C")
	r.run(time.Second)
	r.kill(r.cores["D"].Engine().Upstream())
	r.until("D says that it is writable", 10*time.Second, func() bool { return r.file("D", nodePath("D", "writable")) == "true" })
	return r, r.order[0]
}

func TestSuccessorOfDeadUpstreamStaysWritable(t *testing.T) {
	r, _ := observerOfDeadVoter(t)
	assert.Equal(t, nil, r.set("D", "/x", "1"))
	r.run(2*rigTimeout, func() { assert.T(t, r.cores["D"].Writable()) })
}

// The file is no promise for the next write: a stalled node learns of its eviction after its clients have read the file.
func TestStalledVoterShowsWritableAndThenRefusesAWrite(t *testing.T) {
	r, survivor := observerOfDeadVoter(t)
	r.run(time.Second)
	r.cut["D"] = true
	r.until("D is evicted", 10*time.Second, func() bool { return !isRegistered(r.cores[survivor].Store().Snapshot(), "D") })
	delete(r.cut, "D")
	assert.Equal(t, "true", r.file("D", nodePath("D", "writable")))
	assert.Equal(t, ErrReadOnly, r.set("D", "/refused", "1"))
	r.until("D is a voter again", 10*time.Second, r.cores["D"].Writable)
	assert.Equal(t, nil, r.set("D", "/x", "1"))
	assert.Equal(t, "", r.file("D", "/refused"))
}

func TestEvictedVoterRejoins(t *testing.T) {
	r := founded(t, 3, 3)
	r.cut["B"] = true
	r.until("B is evicted", 10*time.Second, r.evicted("B"))
	for k := range 300 {
		assert.Equal(t, nil, r.set("A", fmt.Sprint("/f", k), "x"))
	}
	delete(r.cut, "B")
	r.until("B is a voter again", 5*time.Second, r.areVoters("A", "B", "C"))
	assert.Equal(t, nil, r.set("B", "/x", "1"))
}

// It still votes on some instances of the window, and exchanges heartbeats for as long.
func TestDemotedVoterCountsAsHeard(t *testing.T) {
	r := founded(t, 3, 3)
	r.cut["B"] = true // so that the change takes a while
	assert.Equal(t, nil, r.set("A", slotPath(2), ""))
	a := r.cores["A"]
	assert.Equal(t, []string{"A", "B"}, a.Engine().Voters())
	heard := false
	r.overhear = func(from string, o core.Output) {
		for _, n := range o.Notes {
			heard = heard || from == "A" && n.Kind == codec.Report && slices.Contains(n.Heard, "C")
		}
	}
	r.until("A says that it hears C", rigTimeout/4, func() bool { return heard })
}

func TestMinorityCannotEvict(t *testing.T) {
	r := founded(t, 3, 3)
	r.cut["A"], r.cut["B"] = true, true
	r.run(3 * rigTimeout)
	delete(r.cut, "A")
	delete(r.cut, "B")
	r.run(time.Second)
	assert.Equal(t, []string{"A", "B", "C"}, r.voters())
	assert.Equal(t, nil, r.set("A", "/x", "1"))
}

// An observer exchanges heartbeats with one voter only. The silence of the others before it became a voter
// proves nothing.
func TestNewVoterReportsNobodyAsSilent(t *testing.T) {
	r := founded(t, 3, 3)
	r.join("D", "10.0.0.4:1", "A")
	r.run(2 * rigTimeout)
	assert.Equal(t, nil, r.write("A", store.Mutation{Op: store.Set, Path: slotPath(3), Guard: store.Missing}))
	r.until("D is a voter", 5*time.Second, r.cores["D"].Writable)
	for _, id := range []string{"A", "B", "C"} {
		assert.T(t, r.cores["D"].Engine().Silence(id) < rigTimeout, id)
	}
}

func TestRestartedProcessReplacesItsPredecessor(t *testing.T) {
	r := founded(t, 3, 3)
	r.kill("C")
	r.run(100 * time.Millisecond)
	r.join("X", "10.0.0.3:1", "A")
	r.until("X is a voter", 2*time.Second, r.areVoters("A", "B", "X"))
	r.run(time.Second)
	tree := r.cores["A"].Store().Snapshot()
	assert.Equal(t, 0, len(filesOf(tree, "C")))
	assert.Equal(t, "X", bodyOf(tree, slotPath(2)))
}

// A voter that has lost a race for a slot pauses before its next request. It unregistered the former process meanwhile, so the
// slot named no member, and stayed taken for the eviction timeout.
func TestSlotIsHandedOverAfterALostRace(t *testing.T) {
	r := newRig(t)
	r.timeout = time.Minute
	r.settle(3, 3)
	r.kill("C")
	r.run(time.Second)
	slot := slotOf(r.cores["A"].Store().Snapshot(), "C")
	for _, id := range []string{"A", "B"} {
		rewrite := store.Mutation{Op: store.Set, Path: slot.Path, Guard: slot.Rev, Body: slot.Body}
		r.cores[id].Propose(rewrite.Append(nil), func(store.Event, error) {})
		assert.T(t, r.cores[id].Members().Request(rewrite))
	}
	r.join("X", "10.0.0.3:1", "A")
	r.until("X is a voter", 5*time.Second, r.areVoters("A", "B", "X"))
}

// Two slots are opened at the same moment. Two observers take them, and do not ask for the same one.
func TestObserversTakeDifferentSlots(t *testing.T) {
	r := founded(t, 1, 1)
	r.join("B", "10.0.0.2:1", "A")
	r.join("C", "10.0.0.3:1", "A")
	r.run(time.Second)
	for _, path := range []string{"/ctl/cal/1", "/ctl/cal/2"} {
		m := store.Mutation{Op: store.Set, Path: path, Guard: store.Missing}
		r.cores["A"].Propose(m.Append(nil), func(store.Event, error) {})
	}
	r.until("all are voters", 5*time.Second, r.areVoters("A", "B", "C"))
	first, _ := r.cores["A"].Store().Snapshot().Stat("/ctl/cal/1")
	second, _ := r.cores["A"].Store().Snapshot().Stat("/ctl/cal/2")
	assert.Equal(t, int64(1), max(first-second, second-first)) // at the same moment
}

// A node that last dialled the address before the restart knows the old process there. That one does not take the place of the new one.
func TestFormerProcessIsNoSuccessor(t *testing.T) {
	const addr = "10.0.0.3:1"
	r := founded(t, 4, 5)
	r.kill("C")
	others := []string{"A", "B", "D"}
	for _, id := range append(others, "E") {
		r.met[id+" "+addr] = "E" // it does not dial again
	}
	r.join("E", addr, "A")
	r.until("E is a voter", 2*time.Second, r.cores["E"].Writable)
	r.cut["E"] = true
	for _, id := range others {
		r.cores[id].Met(addr, "C")
	}
	r.run(rigTimeout / 2)
	assert.T(t, slices.Contains(r.cores["A"].Engine().Voters(), "E"))
}
