package disks

import (
	"fmt"
	"strings"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/internal/wire"
	"github.com/ha/doozerd/peer/codec"
	"github.com/ha/doozerd/peer/internal/epoch"
	"github.com/ha/doozerd/store"
)

const pulsePath = "/ctl/node/A/applied"

// A recovery from the disks that lack the record would count by the former list.
func TestNothingIsCommittedBeforeTheRecord(t *testing.T) {
	m := newDurableMember()
	before, rev := m.Committed(), m.set("/x", "1")
	m.set(ctl.QuorumPath, recordWith(ctl.QuorumOn, "abc", "abd"))
	m.report("abcd", rev)
	assert.Equal(t, []int64{before, before}, []int64{m.Committed(), m.Stored()})
}

func TestNothingIsCommittedWithoutTheMode(t *testing.T) {
	m := newMember()
	m.takeReport(&codec.Confirmation{Committed: m.set("/x", "1")})
	assert.Equal(t, int64(0), m.NextCommit())
}

func TestOnlyPulsesNeedNoDisk(t *testing.T) {
	m := newDurableMember()
	change := m.Committed()
	m.set(pulsePath, "1")
	rev := m.set(pulsePath, "2")
	assert.T(t, !m.IsFresh())
	m.report("", 0)
	assert.Equal(t, rev, m.Committed())
	assert.Equal(t, change, m.CommittedChange())
	m.NoteApplied("A", []store.Event{{Path: pulsePath, Rev: rev + 1}}, rev+2) // a change without an event follows
	assert.Equal(t, rev+2, m.LastChange())
}

// A host that claims too much takes the next epoch for a fork. One that claims too little misses a real fork.
func TestCommittedChangeFollowsTheCommitsFromBelow(t *testing.T) {
	m := newDurableMember()
	record := m.Committed()
	assert.Equal(t, record, m.CommittedChange())
	first, second, third := m.set("/x", "1"), m.set("/x", "2"), m.set("/x", "3")
	for _, step := range [][2]int64{{first, record}, {second, record}, {third, third}} {
		m.report("ab", step[0])
		assert.Equal(t, step[1], m.CommittedChange(), step)
		m.set("/x", "more")
	}
}

func TestWhichReportsCount(t *testing.T) {
	for what, change := range map[string]func(*member, *codec.JournalReport){
		"another epoch":     func(_ *member, r *codec.JournalReport) { r.Cluster = "D" },
		"no identity":       func(_ *member, r *codec.JournalReport) { r.Disk = "" },
		"two words":         func(_ *member, r *codec.JournalReport) { r.Disk = "b c" },
		"a long identity":   func(_ *member, r *codec.JournalReport) { r.Disk = strings.Repeat("b", wire.MaxPeerID+1) },
		"the node has left": func(m *member, _ *codec.JournalReport) { m.hasLeft = true },
	} {
		m, r := newMember(), codec.JournalReport{Disk: "b", Host: "b:1", Cluster: "C", Stored: 1}
		change(m, &r)
		m.shareReport(&r)
		assert.Equal(t, 0, len(m.progress.reports)+len(m.sent), what)
	}
	m := newMember()
	m.takeReport(&codec.Confirmation{Host: "b:1", Disk: "b c", Stored: 1})
	m.takeReport(&codec.Confirmation{Host: "b:1", Disk: "b"})
	assert.Equal(t, 0, len(m.progress.reports))

	m.report("a", 7)
	assert.Equal(t, "BCD", m.receiversOf(codec.Confirmed))
	m.report("a", 6)
	assert.Equal(t, int64(7), m.StoredHere())
}

func TestIdleDiskRepeatsNoReport(t *testing.T) {
	m := newDurableMember()
	receivers := func(rev int64) string {
		m.sent = nil
		m.report("a", rev)
		return m.receiversOf(codec.Confirmed)
	}
	assert.Equal(t, "BCD", receivers(m.Applied()), "the host has confirmed no round")
	assert.T(t, m.isConfirmedBy("b"))
	assert.Equal(t, "", receivers(m.Applied()))
	pulse := m.set(pulsePath, "1")
	assert.Equal(t, "", receivers(pulse))
	own, _ := m.confirmation(1)
	assert.Equal(t, pulse, own.Stored)
	change := m.set("/x", "1")
	assert.Equal(t, "BCD", receivers(change))
	assert.Equal(t, "", receivers(change))
}

// The host of the disk repeats only what this member passes on.
func TestReportOfAnotherHostsJournalIsRepeated(t *testing.T) {
	m := newDurableMember()
	assert.T(t, m.isConfirmedBy("b"))
	m.sent = nil
	m.report("b", m.set(pulsePath, "1"))
	assert.Equal(t, "BCD", m.receiversOf(codec.Confirmed))
}

// A member that has missed the reports of an unlisted disk does not ask its host for a confirmation.
func TestUnlistedDiskRepeatsItsReport(t *testing.T) {
	m := newMember()
	m.report("abcd", m.set(ctl.QuorumPath, recordWith(ctl.QuorumOn, "bcd", "")))
	assert.T(t, m.isConfirmedBy("bc"))
	m.sent = nil
	m.report("a", m.Applied())
	assert.Equal(t, "BCD", m.receiversOf(codec.Confirmed))
}

func TestReportsOfStrangersLeaveRoomForListedDisks(t *testing.T) {
	m := newMember()
	rev := m.set(ctl.QuorumPath, recordWith(ctl.QuorumOn, "abc", ""))
	for k := range 2 * maxDiskReports {
		m.takeReport(&codec.Confirmation{Host: fmt.Sprint(k), Disk: "x", Stored: rev})
	}
	assert.Equal(t, maxDiskReports, len(m.progress.reports))
	m.report("ab", rev)
	assert.Equal(t, rev, m.Committed())
}

func TestOwnReportHasTheOwnIdentity(t *testing.T) {
	m := newDurableMember()
	assert.T(t, m.HasOwnReport())
	m.pass(ConfirmSilence)
	assert.T(t, !m.HasOwnReport())
	m.NoteMark(Mark{})
	assert.T(t, !m.HasOwnReport())
}

// Another epoch may have completed the change, and committed on the new list alone.
func TestChangeOfAnEarlierEpochIsNotTakenBack(t *testing.T) {
	m := newMember()
	m.set(ctl.QuorumPath, recordWith(ctl.QuorumOn, "abc", "ade"))
	m.NoteInstalled(epoch.First(1))
	m.pass(2 * JointTimeout)
	assert.Equal(t, m.record.Quorum, m.nextRecord())
}

func TestSecondChangeWaitsForTheFirst(t *testing.T) {
	m := newDurableMember()
	m.report("abcd", m.set(ctl.QuorumPath, recordWith(ctl.QuorumOn, "abc", "abd")))
	assert.T(t, m.isConfirmedBy("bcd"))
	assert.NotEqual(t, nil, m.ChangeRecord(nil, []string{"b:1"}))
	assert.Equal(t, ctl.Quorum{}, m.proposed)
}
