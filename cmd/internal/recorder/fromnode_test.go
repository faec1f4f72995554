package recorder

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/journal"
	"github.com/ha/doozerd/internal/test/need"
	"github.com/ha/doozerd/store"
)

// A recorder in the process of its node does what one with a connection does.
func TestInProcess(t *testing.T) {
	need.Slow(t)
	inProcess = true
	defer func() { inProcess = false }()
	for name, test := range map[string]func(*testing.T){
		"TestJournalHasEverything":           TestJournalHasEverything,
		"TestJournalGoesOn":                  TestJournalGoesOn,
		"TestDamagedJournal":                 TestDamagedJournal,
		"TestJournalMissesChanges":           TestJournalMissesChanges,
		"TestJournalOfAnotherCluster":        TestJournalOfAnotherCluster,
		"TestOnlyOneProcessWrites":           TestOnlyOneProcessWrites,
		"TestFilesThatAreNoJournal":          TestFilesThatAreNoJournal,
		"TestJournalWaitsForDisk":            TestJournalWaitsForDisk,
		"TestMovedJournal":                   TestMovedJournal,
		"TestJournalHasLogIndexes":           TestJournalHasLogIndexes,
		"TestSyncWaitsForDisk":               TestSyncWaitsForDisk,
		"TestDiskRefusesOlderCluster":        TestDiskRefusesOlderCluster,
		"TestJournalWaitsWhileItIsRead":      TestJournalWaitsWhileItIsRead,
		"TestDiskWithNewerMarkDoesNotCount":  TestDiskWithNewerMarkDoesNotCount,
		"TestReportedChangesSurvivePowerCut": TestReportedChangesSurvivePowerCut,
		"TestRestartAfterFailedSync":         TestRestartAfterFailedSync,
		"TestServersShowProblemOfJournal":    TestServersShowProblemOfJournal,
		"TestNothingIsStoredWithoutItsName":  TestNothingIsStoredWithoutItsName,
	} {
		t.Run(name, test)
	}
}

// While the disk hangs, the node takes more changes than its backlog. The journal gets the others from history.
func TestNodeGoesOnWhileDiskHangs(t *testing.T) {
	inProcess = true
	defer func() { inProcess = false }()
	var hangs atomic.Bool
	answers := make(chan struct{})
	defer replaceDisk(func(*os.File) error {
		if hangs.Load() {
			<-answers
		}
		return nil
	})()
	c, file := startCluster(t, 10000), journalIn(t)
	var stored atomic.Int64
	c.report(stored.Store)
	r := c.record(file, nil)
	r.expect(begins)
	hangs.Store(true)
	first := c.set(1, "/first", "")
	last := c.set(300, "/%d", strings.Repeat("x", 2*maxBacklog/300))
	hangs.Store(false)
	close(answers)
	waitFor(t, func() bool { return stored.Load() >= last }) // a recorder that is told to end has only FinishPatience
	r.stop()
	c.expectSame(file)
	revs, warnings := revsOf(t, file)
	assert.Equal(t, []any{int(last-first) + 1, 0}, []any{len(revs), warnings})
}

// When a recorder stops, its goroutines end at the same time. None may clear the events that another one is writing.
func TestBacklogIsIntactWhenRecorderStops(t *testing.T) {
	c := startCluster(t, 100)
	s := &nodeSource{node: c, arrived: make(chan struct{}, 1)}
	ctx, stop := context.WithCancel(t.Context())
	var paths []string
	write := func(events []store.Event) {
		for _, e := range events {
			if !store.IsInCtl(e.Path) {
				paths = append(paths, e.Path)
			}
		}
	}
	stopped, next := make(chan struct{}), c.Store().Snapshot().Rev()+1
	go func() {
		defer close(stopped)
		for events := range s.Changes(ctx, next, false) {
			taken := s.Take() // as the goroutine that stores may do at this moment
			write(events)
			write(taken)
		}
	}()
	waitFor(t, func() bool { return s.open.Load() != nil })
	c.set(1, "/a", "")
	c.set(1, "/b", "")
	stop()
	<-stopped
	write(s.Take())
	assert.Equal(t, []string{"/a", "/b"}, paths)
}

func TestStopRightAfterTheStartLosesNothing(t *testing.T) {
	c := startCluster(t, 100)
	rev := c.set(1, "/a", "kept")
	stopped, stop := context.WithCancel(t.Context())
	stop()
	file := filepath.Join(t.TempDir(), "journal")
	assert.Equal(t, nil, Run(stopped, Config{File: file, Name: "J", Open: FromNode(c, nil), Log: func(string) {}, StartPatience: patience}))
	in, err := os.Open(file)
	assert.Equal(t, nil, err)
	defer in.Close()
	state, err := journal.ReadState(in, journal.Latest)
	assert.T(t, err == nil && state.Rev == rev, err, state)
}
