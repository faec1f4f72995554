package peer

import (
	"strings"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/consensus"
	"github.com/ha/doozerd/internal/journal/diskmark"
	"github.com/ha/doozerd/peer/codec"
	"github.com/ha/doozerd/peer/internal/epoch"
	"github.com/ha/doozerd/peer/internal/transfer"
	"github.com/ha/doozerd/peer/link"
	"github.com/ha/doozerd/store"
)

func TestLogSaysThatTheRevsOfAnEpochAreUsedUp(t *testing.T) {
	for rev, isFull := range map[int64]bool{3 << 30: false, 3<<30 + 1: true, store.JumpSize + 1: false} {
		r := newRig(t)
		e := newNodeState(r.config("A", "A:1").withDefaults())
		e.connect(idleLinks{})
		c, err := foundCore(e.config, codec.Founding{Cluster: "C", Voters: []codec.Voter{{ID: "A", Addr: "A:1"}}, Slots: 1})
		assert.Equal(t, nil, err)
		c.Disks().NoteInstalled(rev)
		(&running{nodeState: e, core: c}).leaveEpoch()
		log := r.logs["A"].String()
		assert.T(t, strings.Contains(log, "leaving the epoch"), log)
		assert.Equal(t, isFull, strings.Contains(log, "the revs of this epoch are used up"), log)
	}
}

// Moved disks count only in the next epoch, so a quorum of the voters alone is no reason to keep the present one.
func TestEpochIsNotLiveWithoutAQuorumOfDisks(t *testing.T) {
	r := committing(t)
	a := &running{nodeState: newNodeState(r.config("A", "A:1").withDefaults()), core: r.cores["A"]}
	assert.T(t, a.local().IsLive)
	r.giveDisk("B", "c")
	r.giveDisk("C", "b")
	r.store("ABC", 5*time.Second)
	assert.T(t, a.core.Members().MajoritySends())
	assert.T(t, !a.local().IsLive)
}

// idleLinks is for a stage that dials, and sends nothing.
type idleLinks struct{ Links }

func (idleLinks) Want([]link.Peer) {}

// A voter that joined its epoch again would have forgotten its votes. The first voters of an epoch rely on this rule, too,
// because they keep their slots whether or not they have joined.
func TestProcessNeverRejoinsTheEpochThatItHasLeft(t *testing.T) {
	r := committing(t)
	data := r.cores["B"].EpochData()
	stepOf := func(s *seeking) epoch.StepKind {
		s.journal = &HeldJournal{Mark: diskmark.Mark{ID: "a"}, Cluster: data.Cluster, Rev: data.Rev, Quorum: data.Quorum}
		member := &codec.EpochState{Number: 1, EpochData: data}
		member.Disk, member.Member, member.Open = "b", true, true
		s.epochs.machine.Take(0, "B", "10.0.0.2:1", member)
		return s.epochs.machine.Tick(0, s.local()).Kind
	}
	assert.Equal(t, epoch.Join, stepOf(newSeeking(r.nodeState("NEW", "10.0.0.1:1"), nil)))
	left := (&running{nodeState: r.nodeState("A", "10.0.0.1:1"), core: r.cores["A"]}).leaveEpoch()
	r.kill("A")
	assert.Equal(t, epoch.Wait, stepOf(left.(*seeking)))
}

func (r *rig) nodeState(id, addr string) *nodeState {
	e := newNodeState(r.config(id, addr).withDefaults())
	e.connect(idleLinks{})
	return e
}

// seat gives the slot of C to the process D, as the source of an epoch would before D has joined.
func (r *rig) seat() {
	r.kill("C")
	r.at["10.0.0.3:1"] = "D"
	r.begin(setting(nodePath("D", addrFile), "10.0.0.3:1").Append(nil))
	r.begin(setting(slotPath(2), "D").Append(nil))
	r.store("AB", time.Second)
}

// The data of a long join is old, and its slot no longer shows that the process has caught up.
func TestFirstVoterServesOnlyAfterItHasRegisteredItself(t *testing.T) {
	r := committing(t)
	r.seat()
	r.loses = func(m *consensus.Message) bool { return m.From == "D" && m.Kind == consensus.Suggest }
	r.join("D", "10.0.0.3:1", "A")
	r.store("AB", 500*time.Millisecond)
	d := &running{nodeState: r.nodeState("D", "10.0.0.3:1"), core: r.cores["D"]}
	d.store = d.core.Store()
	assert.T(t, d.core.Writable() && d.core.Disks().Committed() > 0)
	assert.T(t, !d.isCommitted())
	r.loses = nil
	r.store("AB", 2*time.Second)
	assert.T(t, d.isCommitted())
}

// The snapshot of a long join names the process as a voter, although an observer has its slot by then.
func TestFirstVoterThatWasEvictedDuringItsJoinGetsItsSlotBack(t *testing.T) {
	r := committing(t)
	r.observe("O", "10.0.0.9:1", "A")
	r.seat()
	r.loses = func(m *consensus.Message) bool { return m.From == "D" && m.Kind == consensus.Suggest }
	r.join("D", "10.0.0.3:1", "A")
	r.store("AB", 500*time.Millisecond)
	assert.T(t, r.cores["D"].Writable())
	r.divert = func(n *codec.Note) bool { return n.From == "D" && n.Kind == codec.Forward }
	r.begin(setting(slotPath(2), "O").Append(nil))
	r.store("AB", time.Second)
	assert.T(t, r.cores["O"].Writable())

	r.loses, r.divert = nil, nil
	r.giveDisk("D", "c")
	r.store("ABD", 10*time.Second)
	assert.Equal(t, "D", r.file("A", slotPath(2)))
}

// A host that has died during its join must not keep an epoch alive that cannot start.
func TestSourceSendsOnlyWhileAHostFetches(t *testing.T) {
	r := founded(t, 1, 1)
	source := r.cores["A"].Source()
	r.join("B", "10.0.0.2:1", "A")
	r.until("B fetches", time.Second, source.IsSending)
	r.cut["B"] = true
	r.run(2*transfer.FetchKeepAlive + rigTurn)
	assert.T(t, !source.IsSending())
}

// Members without a majority ask each other for a newer snapshot without end. That kept an epoch alive that could not start, although
// a quorum of the disks could have begun the next one.
func TestSourceSendsNothingToAMemberThatHasEverything(t *testing.T) {
	r := founded(t, 1, 1)
	a := r.cores["A"]
	r.until("A has decided two instances", time.Minute, func() bool { return a.Engine().LastApplied() >= 2 })
	requestParts(a, "B", codec.Fetch{Above: a.Engine().LastApplied()})
	assert.T(t, !a.Source().IsSending())
	requestParts(a, "B", codec.Fetch{Above: a.Engine().LastApplied() - 1})
	assert.T(t, a.Source().IsSending())
}
