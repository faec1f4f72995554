package disks

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/clusterstatus"
	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/peer/codec"
)

func journalStatus(t *journalTable, now time.Duration) *clusterstatus.Status {
	s := &clusterstatus.Status{ID: "A"}
	t.addTo(s, now, func(*journalProgress) journalRole { return otherJournal }, false)
	return s
}

func newJournals() *journalTable { return new(newJournalTable()) }

func TestJournalKeepsUp(t *testing.T) {
	journals := newJournals()
	for s := range 100 {
		now, newest := time.Duration(s)*time.Second, int64(1000*s)
		journals.note(codec.JournalReport{Name: "db1:/j", Stored: newest - 500}, "A", newest, now) // always half a second behind
		status := journalStatus(journals, now)
		assert.Equal(t, newest-500, status.Journals[0].Stored)
		assert.T(t, status.Journals[0].Behind <= 2*time.Second, now, status.Journals[0].Behind)
		assert.Equal(t, 0, len(status.Advice))
	}
}

// A journal that has ended, and one that cannot write, are both behind everything that happens afterwards.
func TestJournalFallsBehind(t *testing.T) {
	for _, reports := range []bool{true, false} {
		journals := newJournals()
		journals.note(codec.JournalReport{Name: "db1:/j", Stored: 10}, "A", 10, 0)
		for s := range 41 {
			if reports {
				journals.note(codec.JournalReport{Name: "db1:/j", Stored: 10}, "A", int64(11+s), time.Duration(s)*time.Second)
			}
		}
		s := journalStatus(journals, 40*time.Second)
		assert.T(t, s.Journals[0].Behind >= 39*time.Second, s.Journals[0].Behind)
		assert.T(t, strings.HasPrefix(strings.Join(s.Advice, "|"), "the journal db1:/j is "), s.Advice)
		journals.note(codec.JournalReport{Name: "db1:/j", Stored: 100}, "A", 100, 41*time.Second)
		s = journalStatus(journals, 41*time.Second)
		assert.Equal(t, []any{time.Duration(0), 0}, []any{s.Journals[0].Behind, len(s.Advice)})
		assert.Equal(t, 0, len(journalStatus(journals, 41*time.Second+JournalMemory+1).Journals))
		assert.Equal(t, 0, len(journals.marks))
	}
}

func TestNodeRemembersSomeJournals(t *testing.T) {
	journals := newJournals()
	for i := range 2 * MaxJournals {
		journals.note(codec.JournalReport{Name: fmt.Sprint(i), Stored: 5}, "A", 5, time.Duration(i))
	}
	assert.Equal(t, MaxJournals, len(journals.marks))
	assert.T(t, journals.marks[fmt.Sprint(2*MaxJournals-1)] != nil && journals.marks["0"] == nil)
}

// Each node says that a disk is full, and what helps, until the journal has stored something.
func TestJournalReportsProblem(t *testing.T) {
	journals := newJournals()
	journals.note(codec.JournalReport{Name: "db1:/j", Stored: 10}, "A", 10, 0)
	journals.note(codec.JournalReport{Name: "db1:/j", Problem: "write /j: no space left on device"}, "A", 20, time.Second)
	other := newJournals()
	other.take(journals.reports(2*time.Second), "B", 7*time.Second)
	for _, s := range []*clusterstatus.Status{journalStatus(journals, 2*time.Second), journalStatus(other, 7*time.Second)} {
		assert.Equal(t, []string{"the journal db1:/j stores nothing: write /j: no space left on device"}, s.Trouble)
		assert.Equal(t, 1, len(s.Problems))
		assert.Equal(t, []any{s.Trouble[0], 2 * time.Second, 1}, []any{s.Problems[0].Text, s.Problems[0].For, len(s.Problems[0].Steps)})
	}
	assert.Equal(t, int64(10), journalStatus(journals, 2*time.Second).Journals[0].Stored)
	journals.note(codec.JournalReport{Name: "db1:/j", Stored: 20}, "A", 20, 3*time.Second)
	other.take(journals.reports(3*time.Second), "B", 8*time.Second)
	assert.Equal(t, 0, len(journalStatus(journals, 3*time.Second).Trouble)+len(journalStatus(other, 8*time.Second).Trouble))
}

// The disk may have recovered since its host was last heard.
func TestProblemOfAbsentHostIsNotPresent(t *testing.T) {
	v := newVoter()
	v.journals.note(codec.JournalReport{Name: "b:/j", Host: "b:1", Cluster: "C", Problem: "no space"}, "B", 10, v.raw)
	for name, row := range map[string]struct {
		status   clusterstatus.Status
		problems int
	}{
		"heard":   {clusterstatus.Status{Members: []clusterstatus.Member{{ID: "B"}}}, 1},
		"silent":  {clusterstatus.Status{Members: []clusterstatus.Member{{ID: "B", Silence: ConfirmSilence}}}, 0},
		"evicted": {clusterstatus.Status{Members: []clusterstatus.Member{{ID: "B"}}, Gone: []clusterstatus.GoneVoter{{ID: "B"}}}, 0},
		"removed": {clusterstatus.Status{}, 0},
	} {
		v.journals.addTo(&row.status, v.raw, func(*journalProgress) journalRole { return quorumJournal }, false)
		assert.Equal(t, row.problems, len(row.status.Problems), name)
	}
	v.members = noMembers{}
	assert.Equal(t, diskSilent, v.problemOf(ctl.Disk{ID: "b:1", Addr: "b:1"}))
}

type noMembers struct{ Members }

func (noMembers) HasMemberAt(string) bool { return false }

// The hosts were started without the data that a journal has. Each node says so, until somebody has moved the file away.
func TestJournalOfLostDataIsReported(t *testing.T) {
	journals, other := newJournals(), newJournals()
	for k, former := range []string{"/j.C1-40", ""} {
		now := time.Duration(k+1) * time.Second
		journals.note(codec.JournalReport{Name: "db1:/j", Stored: 10, Former: former}, "A", 10, now)
		other.take(journals.reports(now), "B", now)
		for _, s := range []*clusterstatus.Status{journalStatus(journals, now), journalStatus(other, now)} {
			assert.Equal(t, former != "", strings.Contains(strings.Join(s.Trouble, "|"), "has data of another cluster, which this one lacks: /j.C1-40"))
			assert.Equal(t, len(s.Trouble), len(s.Problems))
		}
	}
}

// A journal that has moved on is behind at no node, and one that was asked to end neither.
func TestNewestReportOfJournalCounts(t *testing.T) {
	const later = time.Hour
	first, second := newJournals(), newJournals()
	first.note(codec.JournalReport{Name: "db1:/j", Stored: 10}, "A", 10, 0)
	second.take(first.reports(time.Second), "B", time.Second)
	second.note(codec.JournalReport{Name: "db1:/j", Stored: 50}, "B", 50, later)
	second.take(first.reports(later), "B", later) // what A knows is older
	first.take(second.reports(later), "A", later)
	s := journalStatus(first, later)
	assert.Equal(t, []int{0, 0, 0}, []int{len(s.Journals), len(s.Advice), len(s.Trouble)})

	first.note(codec.JournalReport{Name: "db1:/j", Stored: 60, Ended: true}, "A", 60, later+time.Second)
	second.take(first.reports(later+time.Second), "B", later+time.Second)
	s = journalStatus(first, 2*later)
	assert.Equal(t, []clusterstatus.Journal{{Name: "db1:/j", Stored: 60, Ended: true}}, s.Journals)
	assert.Equal(t, 0, len(s.Advice)+len(journalStatus(second, 2*later).Advice))
	assert.Equal(t, 0, len(journalStatus(first, later+time.Minute+JournalMemory).Journals))
}

func TestHostsWithOneNameKeepTheirJournalsApart(t *testing.T) {
	const hosts = "a:1 b:1 c:1"
	all := newJournals()
	for host := range strings.FieldsSeq(hosts) {
		own := newJournals()
		own.note(codec.JournalReport{Name: "localhost:/journal", Stored: 1, Host: host, Hosts: hosts, Cluster: "C"}, host, 1, 0)
		all.take(own.reports(0), "D", 0)
	}
	other := newJournals()
	other.take(all.reports(0), "E", 0)
	for _, journals := range []*journalTable{all, other} {
		assert.Equal(t, hosts, journals.agreedHosts("C", 0))
		assert.Equal(t, 3, len(journals.marks))
	}
}

func TestLostDiskOfADurableClusterRisksNoWrite(t *testing.T) {
	journals := newJournals()
	journals.note(codec.JournalReport{Name: "db1:/j", Problem: "no such file or directory"}, "A", 20, time.Second)
	for _, isDurable := range []bool{false, true} {
		s := &clusterstatus.Status{ID: "A"}
		journals.addTo(s, time.Second, func(*journalProgress) journalRole { return otherJournal }, isDurable)
		assert.Equal(t, !isDurable, strings.Contains(s.Problems[0].Steps[0].Text, "can lose changes"))
	}
}
