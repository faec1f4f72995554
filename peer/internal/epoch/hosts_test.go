package epoch

import (
	"fmt"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/peer/codec"
)

func committedAt(rev int64, d codec.EpochData) codec.EpochData {
	d.Committed = rev
	return d
}

func TestWhichDataLacksACommittedChange(t *testing.T) {
	rev := First(1) + 5
	other := stateOf("A", has(committedAt(rev, nextEpoch)))
	recent := ""
	for epoch := int64(999); epoch > 1; epoch-- {
		recent += fmt.Sprintf("E%d %d\n", epoch, First(epoch))
	}
	after := func(cluster string, end int64) codec.EpochData {
		return dataOf("FIRST", "THIRD", First(2), fmt.Sprintf("%s %d\nFIRST 5\n", cluster, end))
	}
	for d, want := range map[codec.EpochData]bool{
		dataOf("FIRST", "FIRST", 5, "OLD 1\n"):       false, // only behind
		nextEpoch:                                    false,
		dataOf("FIRST", "TWIN", rev, ""):             true,
		dataOf("", "FIRST", rev, "FIRST 5\n"):        false, // a backup
		after("NEXT", rev):                           false,
		after("FIRST", rev):                          false, // from a backup
		after("NEXT", rev-1):                         true,
		after("TWIN", rev):                           true,
		dataOf("FIRST", "LATE", First(1000), recent): false, // its origin does not reach back so far
	} {
		assert.Equal(t, want, stateOf("B", has(d)).lacksCommitted(other), d)
	}
}

func TestCommittedRevLastsWhileTheDataHasIt(t *testing.T) {
	for d, want := range map[codec.EpochData]int64{
		nextEpoch: 5,
		dataOf("FIRST", "NEXT", First(1), "FIRST 4\n"): 0,
		dataOf("FIRST", "FIRST", 4, ""):                0,
		dataOf("OTHER", "OTHER", 9, ""):                0,
	} {
		m := New("A", "A:1")
		m.Tick(0, Local{Data: committedAt(5, stateOf("A").EpochData)})
		m.Tick(0, Local{Data: d})
		assert.Equal(t, want, m.self.Committed, d)
	}
}

func TestWhichDataIsRelated(t *testing.T) {
	for _, row := range []struct {
		a, b                codec.EpochData
		isRelated, isInLine bool
	}{
		{nextEpoch, codec.EpochData{}, true, true},
		{notDurable, notDurable, true, true},
		{notDurable, dataOf("", "OTHER", 5, ""), false, false},
		{dataOf("FIRST", "NEXT", First(1), ""), dataOf("FIRST", "LATE", First(99), ""), true, true},
		{nextEpoch, fromABackup, true, false},
	} {
		a, b := stateOf("A", has(row.a)), stateOf("B", has(row.b))
		assert.Equal(t, []bool{row.isRelated, row.isRelated}, []bool{a.isRelated(b), b.isRelated(a)}, row)
		assert.Equal(t, []bool{row.isInLine, row.isInLine}, []bool{a.isInLineWith(b), b.isInLineWith(a)}, row)
	}
}

func TestWhichHostsAreIgnored(t *testing.T) {
	first := stateOf("A").EpochData
	backup := func(id, disk string) *Host { return stateOf(id, has(fromABackup), onDisk(disk)) }
	lost, listed := backup("C", "new"), []string{"A:1", "B:1", "C:1"}
	for what, row := range map[string]struct {
		local  Local
		others []*Host
		want   []Conflict
	}{
		"another cluster":              {Local{Data: first, Works: true}, []*Host{stateOf("B", has(unrelated))}, nil},
		"an empty disk":                {Local{Data: first, Works: true}, []*Host{stateOf("B", empty)}, nil},
		"an earlier epoch":             {Local{Data: nextEpoch, Works: true}, []*Host{stateOf("B")}, nil},
		"a later epoch":                {Local{Data: first, Works: true}, []*Host{stateOf("B", has(nextEpoch))}, []Conflict{Stray}},
		"disks that have been swapped": {Local{Data: first}, []*Host{stateOf("B", has(nextEpoch), onDisk("C"))}, nil},
		"the replaced cluster": {
			Local{Data: fromABackup, Works: true}, []*Host{stateOf("B", has(committedAt(7, first)), atRev(7))}, nil,
		},
		"a backup while the epoch works": {Local{Data: first, Works: true}, []*Host{backup("C", "C")}, []Conflict{Successor}},
		"a backup beside a quorum":       {Local{Data: first}, []*Host{stateOf("B"), backup("C", "C")}, []Conflict{Successor}},
		"a backup on a listed disk":      {Local{Data: first, Hosts: listed}, []*Host{backup("C", "C")}, nil},
		"a backup while a disk is read":  {Local{Data: first}, []*Host{stateOf("B", empty, busy), lost}, []Conflict{Successor}},
		"a backup beside an empty disk":  {Local{Data: first}, []*Host{stateOf("B", empty, onDisk("B")), lost}, nil},
		"a backup beside a foreign disk": {Local{Data: first}, []*Host{stateOf("B", has(unrelated), atRev(1)), lost}, nil},
		"a backup beside a fork": {
			Local{Data: committedAt(5, first)}, []*Host{stateOf("B", has(dataOf("FIRST", "TWIN", 5, ""))), lost}, []Conflict{Fork},
		},
		"a backup at a new host": {Local{Data: first}, []*Host{stateOf("X", has(dataOf("", "FORCED", First(9), "FIRST 5\n")))}, nil},
	} {
		a := &host{Machine: New("A", "A:1"), Local: row.local}
		a.Disk = "A"
		a.hear(row.others...)
		assert.Equal(t, row.want, conflictsOf(a), what)
		assert.T(t, row.want == nil || a.newest().conflict == NoConflict, what)
	}
}

// A has lost its disk. One more intact disk, wherever it answers, may be a quorum with that of the silent host C.
func TestBackupWaitsForASilentHost(t *testing.T) {
	for _, other := range []*Host{stateOf("B"), stateOf("Y", onDisk("B"))} {
		a := withDisk("A", "", "ACY")
		a.hear(other, stateOf("X", has(fromABackup)))
		assert.Equal(t, []Conflict{Successor}, conflictsOf(a), other.ID)
	}
}

func TestEpochOfTheChosenSourceIsNoStray(t *testing.T) {
	a := seeker("A", 5, "ABC")
	a.Stored = 1
	a.hear(stateOf("B", promised(1, "B"), sourceIs("X")))
	assert.Equal(t, Join, a.hear(stateOf("X", has(nextEpoch), onDisk("C"), open)))
}

func TestMismatchIsToldAndLastsForOneEpoch(t *testing.T) {
	a, b, c := seeker("A", 5, "ABC"), stateOf("B", open), stateOf("C", open)
	c.Differing = "A"
	a.NoteMismatch(b)
	a.hear(b, c, stateOf("D"))
	a.hear()
	assert.Equal(t, "B", a.differing())
	assert.Equal(t, []string{"B:1", "C:1"}, a.Disputants())
	assert.Equal(t, []Rival{{"B:1", Mismatch, RepeatEvery, true}}, a.Rivals())
	a.hear(stateOf("B", has(nextEpoch), open))
	assert.Equal(t, 0, len(a.Rivals()))
}

func TestOnlyOpenMembersOfThePromisedEpochOutvote(t *testing.T) {
	for what, row := range map[string]struct {
		c       *Host
		differs bool
	}{
		"not compared":  {stateOf("C", open), false},
		"not open":      {stateOf("C", stalled), true},
		"another epoch": {stateOf("C", has(nextEpoch), open), true},
	} {
		a, b := seeker("A", 5, "ABC"), stateOf("B", open)
		a.NoteMismatch(b)
		if row.differs {
			a.NoteMismatch(row.c)
		}
		a.hear(b, row.c)
		assert.Equal(t, 0, len(a.Outvoters()), what)
	}
}

func TestDiskHasLeftAListedHostOnlyIfThatHostSaysSo(t *testing.T) {
	for what, row := range map[string]struct {
		b    *Host
		want bool
	}{
		"still there": {stateOf("B"), false},
		"not read":    {stateOf("B", empty, busy), false},
		"gone":        {stateOf("B", empty), true},
	} {
		a, x := withDisk("A", "A", "ABCX"), stateOf("X", onDisk("B"))
		a.hear(row.b, x)
		assert.Equal(t, row.want, a.standsFor(x, listOf("B")[0], a.self.record), what)
	}
}

func TestEpochBeginsOnlyWithRealMoves(t *testing.T) {
	a := withDisk("A", "A", "ACX")
	a.hear(stateOf("B", busy), stateOf("X", onDisk("B"), busy))
	assert.Equal(t, map[string]string{}, a.Moves())
	a.hear(stateOf("Y", onDisk("C"), busy))
	_, blocked := a.BlockedMoves() // A and B need no other disk
	assert.Equal(t, 0, len(blocked))
}

func TestSingleHostMovesWithoutAList(t *testing.T) {
	x := seeker("X", 5, "A")
	x.Disk = "A"
	assert.Equal(t, "X", run(x))
}

func TestWhichAddressMayBeOutdated(t *testing.T) {
	record := ctl.Quorum{Current: listOf("ABX"), Started: "A:1 B:1 C:1"}
	inPlace, moved := withDisk("A", "A", "ABC"), withDisk("Y", "A", "YBC") // the list of a moved host is new
	inPlace.hear()
	moved.hear()
	assert.T(t, inPlace.mayBeOutdated("C:1", record))
	assert.T(t, !inPlace.mayBeOutdated("B:1", record))
	assert.T(t, !moved.mayBeOutdated("C:1", record))
}

func TestHostWithoutAListAsksTheHostsOfTheRecord(t *testing.T) {
	for _, a := range []*host{seeker("A", 5, "ABC"), seeker("A", 4, "")} {
		a.hear(stateOf("B"))
		assert.T(t, len(a.Addrs()) > 0)
	}
}

// The operator is told to give up a disk that is lost, and to wait for one that is busy.
func TestShortageCountsOnlyDisksOfTheCluster(t *testing.T) {
	ignored := dataOf("TWIN", "TWIN", First(9), "FIRST 4\n")
	for what, b := range map[string]*Host{
		"another cluster":       stateOf("B", has(unrelated)),
		"a member with no disk": stateOf("B", onDisk(""), stalled, busy),
		"an ignored seeker":     stateOf("B", has(ignored), busy),
		"an ignored member":     stateOf("B", has(ignored), open),
	} {
		a := seeker("A", 5, "ABC")
		a.Data.Committed = 5
		a.hear(b)
		assert.Equal(t, Shortage{Lost: []string{"B:1"}, Silent: []string{"C:1"}}, a.Shortage(), what)
	}
}

func TestNewDiskIsInPlaceAtAKnownAddress(t *testing.T) {
	a, newer := withDisk("A", "A", "ABX"), ctl.Quorum{Current: listOf("ABY")}
	a.hear()
	for id, want := range map[string]bool{"X": true, "Y": true, "Z": false} {
		assert.Equal(t, want, a.isInPlace(stateOf(id, onDisk("new")), newer), id)
	}
}

func TestCopyDoesNotDiscreditItsOriginal(t *testing.T) {
	assert.Equal(t, "A", run(seeker("A", 5, "ABC"), seeker("B", 5, "ABC"), onCopy("X", "B", 5)))
}

// A committed rev that the data lacks proves no fork, and must not hide a lower rev that proves one.
func TestCommittedRevBeyondTheDataIsNotKept(t *testing.T) {
	m := New("A", "A:1")
	m.setOwnData(committedAt(nextEpoch.Rev+1, nextEpoch))
	m.setOwnData(committedAt(nextEpoch.Rev, nextEpoch))
	twin := stateOf("B", has(dataOf("FIRST", "TWIN", nextEpoch.Rev, "")))
	assert.T(t, twin.lacksCommitted(m.self))
}
