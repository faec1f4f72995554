package peer

import (
	"fmt"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/peer/codec"
	"github.com/ha/doozerd/peer/internal/epoch"
	"github.com/ha/doozerd/store"
)

var recordOfFirst = ctl.Quorum{Mode: ctl.QuorumOn, Identity: "FIRST", Since: 1, Current: []ctl.Disk{{ID: "D", Addr: "A:1"}}}.String()

// afterLeaving returns a seeker that has applied rev 5, and has seen rev 3 committed.
func afterLeaving(t *testing.T) *seeking {
	e := newNodeState(Config{ID: "A", Addr: "A:1"}.withDefaults())
	c, err := joinCore(e.config, "FIRST")
	assert.Equal(t, nil, err)
	e.store.DeferCommits(true)
	e.store.Apply(store.RaiseLevel().Append(nil))
	for _, path := range []string{ctl.QuorumPath, "/committed", "/adopted", "/last"} {
		e.store.Apply(store.Mutation{Op: store.Set, Path: path, Body: []byte(recordOfFirst)}.Append(nil))
	}
	e.store.Commit(3)
	c.Disks().ReadRecord(e.store.Snapshot())
	c.Disks().NoteInstalled(5)
	e.former = c
	return &seeking{withoutCluster: withoutCluster{e}}
}

// See ZOOKEEPER-2845.
func TestTreeInMemoryIsContinuedOnlyIfAllOfItIsAdopted(t *testing.T) {
	for adopted, want := range map[int64]int64{3: 3, 4: 3, 5: 5, 9: 5} {
		b := afterLeaving(t).baseInMemory(codec.EpochData{Cluster: "NEXT", Rev: epoch.First(1), Origin: fmt.Sprintln("FIRST", adopted), Quorum: recordOfFirst})
		assert.Equal(t, []int64{want, want}, []int64{b.After, b.Tree.Snapshot().Rev()}, adopted)
	}
}

// A host that has joined with an older snapshot may have reported more than it has applied.
func TestMemoryStandsOnlyForAJournalThatHasNoMore(t *testing.T) {
	for stored, want := range map[int64]bool{0: false, 4: true, 5: true, 6: false} {
		s := afterLeaving(t)
		s.epochs.ownStored = stored
		assert.Equal(t, want, s.showsMemory(), stored)
	}
}

// After two quick failovers, the last epoch of a host is one that the source never had. See KIP-279.
func TestCommonPrefixIsFoundByEpoch(t *testing.T) {
	source := codec.EpochData{Cluster: "THIRD", Rev: epoch.First(2) + 20, Origin: "FIRST 30\n", Quorum: recordOfFirst}
	for own, want := range map[codec.EpochData]int64{
		{Cluster: "SECOND", Rev: epoch.First(1) + 9, Origin: "FIRST 25\n"}: 25,
		{Cluster: "SECOND", Rev: epoch.First(1) + 9, Origin: "FIRST 35\n"}: 30,
		{Cluster: "THIRD", Rev: epoch.First(2) + 9, Origin: "FIRST 30\n"}:  epoch.First(2) + 9,
		{Cluster: "OTHER", Rev: 9}: 0,
	} {
		assert.Equal(t, int64(0), commonPrefix(own, source)) // a forced recovery may lie between
		own.Quorum = recordOfFirst
		assert.Equal(t, want, commonPrefix(own, source), own)
	}
}
