package bootstrap

import (
	"fmt"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/peer/codec"
	"github.com/ha/doozerd/peer/internal/recovery"
	"github.com/ha/doozerd/store"
)

// onDisk returns what a disk has of a cluster that has called writes stored on the disks of all five hosts.
func onDisk(cluster string, rev, least int64) codec.Journal {
	return codec.Journal{Cluster: cluster, Rev: rev, Disks: "a:1 b:1 c:1 d:1 e:1\n", First: jumpAfter(rev), Least: least, Counts: true}
}

// stores lets the disk of A store what the assembly wants, and returns that.
func (m *meeting) stores() int64 {
	first := m.FirstToStore()
	m.StoredFirst(first, true)
	return first
}

// proposedAfterStoring is proposed for a process whose disk has to store something before.
func (m *meeting) proposedAfterStoring() (f *codec.Founding, stored int64) {
	prepare := m.until(codec.AssemblePrepare)
	m.promise(prepare.Ballot, nil, m.addrs[1:]...)
	m.Tick(m.raw + turnEvery)
	for _, n := range m.Ready() {
		assert.NotEqual(m.t, codec.AssembleAccept, n.Assemble.Kind)
	}
	stored = m.stores()
	if accept := m.until(codec.AssembleAccept); accept != nil {
		f = accept.Value
	}
	return f, stored
}

// An empty disk may have been replaced, and a host that shows nothing may have the only copy of a write that was called stored.
func TestMajorityOfDisksMustShowData(t *testing.T) {
	data, empty := onDisk("FORMER", 50, 0), codec.Journal{Counts: true}
	m := withJournals(t, data, data, empty, empty, empty)
	assert.Equal(t, []any{(*codec.Founding)(nil), int64(0)}, []any{m.proposed(), m.FirstToStore()})
	newer := onDisk("FORMER", 60, 0)
	m.says("c:1", codec.Assemble{Kind: codec.AssembleGreeted, Journal: &newer})
	f, _ := m.proposedAfterStoring()
	assert.Equal(t, []any{"C", []string{"A", "B", "C"}}, []any{f.Source, f.Disks})
}

// A disk that does not count is no part of the majority, even if it has data: the journal may go on with older data.
func TestDiskThatDoesNotCount(t *testing.T) {
	data := onDisk("FORMER", 50, 0)
	other := data
	other.Counts = false
	m := withJournals(t, data, data, other, other, other)
	assert.Equal(t, []any{(*codec.Founding)(nil), int64(0)}, []any{m.proposed(), m.FirstToStore()})
}

// Before a process accepts or proposes a founding, its disk has stored the beginning of the new cluster.
func TestDiskStoresBeginningBeforeFounding(t *testing.T) {
	data := onDisk("FORMER", 50, 0)
	m := withJournals(t, data, data, data, data, data)
	f, stored := m.proposedAfterStoring()
	assert.Equal(t, []int64{store.JumpSize, store.JumpSize}, []int64{f.First, stored})

	m = withJournals(t, data, data, data, data, data)
	m.Ready()
	m.says("b:1", codec.Assemble{Kind: codec.AssembleAccept, Ballot: 100, Value: f})
	assert.Equal(t, (*codec.Founding)(nil), m.accepted.value)
	assert.Equal(t, f.First, m.stores())
	m.says("b:1", codec.Assemble{Kind: codec.AssembleAccept, Ballot: 100, Value: f})
	assert.Equal(t, f, m.accepted.value)
}

// The disk may have stored the beginning of a cluster that was never completed, or of which nobody here has data.
func TestClusterBeginsAboveAllThatDisksHaveStored(t *testing.T) {
	data := onDisk("FORMER", 50, 0)
	m := withJournals(t, data, data, onDisk("FORMER", 40, 7*store.JumpSize), data, data)
	f, _ := m.proposedAfterStoring()
	assert.Equal(t, int64(8*store.JumpSize), f.First)

	m = withJournals(t, onDisk("FORMER", 50, 9*store.JumpSize), data, data, data, data)
	m.Ready()
	m.says("b:1", codec.Assemble{Kind: codec.AssembleAccept, Ballot: 100, Value: f})
	assert.Equal(t, []any{(*codec.Founding)(nil), int64(0)}, []any{m.accepted.value, m.FirstToStore()})
}

// A cluster that has never waited for disks may have ended before its journals had anything of it. Only the marks of the disks tell.
func TestClusterWithoutDiskListBeginsAboveLostOne(t *testing.T) {
	data := codec.Journal{Cluster: "FORMER", Rev: 50, First: 3 * store.JumpSize}
	marked := data
	marked.Least, marked.Counts = 7*store.JumpSize, true
	m := withJournals(t, data, data, marked, data, data)
	f := m.proposed()
	assert.Equal(t, []any{int64(8 * store.JumpSize), 0}, []any{f.First, len(f.Disks)})
}

// If the disk fails then, the process is a voter whose disk does not count, and the others found the cluster.
func TestDiskFailsBeforeFounding(t *testing.T) {
	data := onDisk("FORMER", 50, 0)
	m := withJournals(t, data, data, data, data, data)
	prepare := m.until(codec.AssemblePrepare)
	m.promise(prepare.Ballot, nil, m.addrs[1:]...)
	m.Tick(m.raw + turnEvery)
	m.StoredFirst(m.FirstToStore(), false)
	prepare = m.until(codec.AssemblePrepare)
	m.promise(prepare.Ballot, nil, m.addrs[1:]...)
	f := m.until(codec.AssembleAccept).Value
	assert.Equal(t, []string{"B", "C", "D", "E"}, f.Disks)
	assert.Equal(t, 5, len(f.Voters))
}

// A founding that another process has accepted, and that this one never will, is given up.
func TestRefusedFoundingIsGivenUp(t *testing.T) {
	data := onDisk("FORMER", 50, 0)
	f := &codec.Founding{Cluster: "OLD", Voters: votersAt("a:1", "b:1", "c:1"), Slots: 5, Source: "B", Journal: &data, First: store.JumpSize, Disks: []string{"A", "B", "C"}}
	m := withJournals(t, onDisk("FORMER", 50, 3*store.JumpSize), data, data, data, data)
	prepare := m.until(codec.AssemblePrepare)
	m.promise(prepare.Ballot, f, m.addrs[1:]...)
	m.Tick(m.raw + turnEvery)
	assert.Equal(t, int64(4*store.JumpSize), m.stores())
	assert.NotEqual(t, "OLD", m.until(codec.AssembleAccept).Value.Cluster)
}

// Two clusters may have gone on from one. Only the later one can have called anything stored.
func TestLaterClusterIsNewer(t *testing.T) {
	first, second := onDisk("FIRST", store.JumpSize+500, 0), onDisk("SECOND", 2*store.JumpSize+1, 0)
	first.Origin, second.Origin = "FORMER 50\n", "FORMER 40\n"
	f, _ := withJournals(t, first, second, first, first, onDisk("FORMER", 60, 0)).proposedAfterStoring()
	assert.Equal(t, "B", f.Source)
	assert.T(t, !recovery.IsNewer(&first, &second))
}

// Votes of the last members may have decided something else than their cluster did, so a disk with more than these members counts.
func TestDiskIsNewerThanVotes(t *testing.T) {
	memory, disk := onDisk("FORMER", 60, 0), onDisk("FORMER", 55, 0)
	memory.Memory, memory.Known = true, 50
	assert.Equal(t, []bool{false, true}, []bool{recovery.IsNewer(&memory, &disk), recovery.IsNewer(&disk, &memory)})
	disk.Rev = 50
	assert.Equal(t, []bool{true, true}, []bool{recovery.IsNewer(&memory, &disk), recovery.IsNewer(&disk, &memory)})
	memory.Complete, disk.Rev = true, 55
	assert.T(t, recovery.IsNewer(&memory, &disk))
}

// A release that knows nothing of disks may propose a founding. It could begin without the newest data.
func TestFoundingWithoutDisksIsRefused(t *testing.T) {
	data := onDisk("FORMER", 50, 0)
	m := withJournals(t, data, data, data, data, data)
	m.Ready()
	older := &codec.Journal{Cluster: "FORMER", Rev: 50}
	f := &codec.Founding{Cluster: "NEW", Voters: votersAt("a:1", "b:1", "c:1"), Slots: 5, Source: "B", Journal: older}
	m.says("b:1", codec.Assemble{Kind: codec.AssembleAccept, Ballot: 100, Value: f})
	assert.Equal(t, (*codec.Founding)(nil), m.accepted.value, fmt.Sprint(m.accepted))

	// The process that has proposed it has accepted it. The others create another cluster, which that one can accept.
	for _, f := range []*codec.Founding{f, {Cluster: "EMPTY", Voters: f.Voters, Slots: 5}} {
		m = withJournals(t, data, data, data, data, data)
		prepare := m.until(codec.AssemblePrepare)
		m.promise(prepare.Ballot, f, "b:1")
		m.promise(prepare.Ballot, nil, "c:1", "d:1", "e:1")
		m.Tick(m.raw + turnEvery)
		assert.Equal(t, int64(store.JumpSize), m.stores())
		assert.NotEqual(t, f.Cluster, m.until(codec.AssembleAccept).Value.Cluster)
	}
}

// A disk that is mounted late may be the one that is missing. Data that a process has shown stays.
func TestDiskIsLookedAtAgain(t *testing.T) {
	data, nothing := onDisk("FORMER", 50, 0), codec.Journal{Damaged: true}
	for _, v := range []struct {
		own   codec.Journal
		again bool
	}{{nothing, true}, {data, false}, {journalAt(50), false}} {
		m := withJournals(t, v.own, data, nothing, nothing, nothing)
		assert.T(t, !m.NeedsJournal())
		for end := m.now + lookAgainTime; m.now < end; m.Tick(m.raw + turnEvery) {
			m.Ready()
		}
		assert.Equal(t, v.again, m.NeedsJournal(), v.own)
	}
}

// The survivor was one of two voters, but a later cluster may have begun while it was partitioned.
func TestMemoryReplacesNoDisk(t *testing.T) {
	survivor, empty := onDisk("FORMER", 50, 0), codec.Journal{}
	survivor.Memory, survivor.Complete = true, true
	m := withJournals(t, empty, survivor, empty, empty, empty)
	assert.Equal(t, (*codec.Founding)(nil), m.proposed())
}

func TestBackupNeedsNoDiskIfNoHostHasAJournal(t *testing.T) {
	backup, empty := onDisk("FORMER", 50, 0), codec.Journal{}
	backup.Counts, backup.Backup = false, true
	assert.Equal(t, "B", withJournals(t, empty, backup, empty, backup, empty).proposed().Source)
	for _, other := range []codec.Journal{onDisk("FORMER", 40, 0), {Damaged: true}} {
		assert.Equal(t, (*codec.Founding)(nil), withJournals(t, empty, backup, other, empty, empty).proposed())
	}
}

func TestRemedyNamesMissingDisks(t *testing.T) {
	data, empty := onDisk("FORMER", 50, 0), codec.Journal{Counts: true}
	m := withJournals(t, data, data, empty, empty, empty)
	m.proposed()
	assert.Equal(t, "the cluster needs a quorum of its journals: start c:1, d:1, e:1 with their disks "+
		"(a moved journal needs the files beside it, such as journal.disk). Only if those disks are gone permanently, see 'doozer help salvage'",
		m.Remedy(func(text string) string { return text }))
}
