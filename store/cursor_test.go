package store

import (
	"fmt"
	"math"
	"strings"
	"sync"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/visibility"
)

func changeOthers(s *Store, n int) {
	for i := range n {
		set(s, fmt.Sprint("/other/", i%10), Clobber, "")
	}
}

// isTooLate reports whether a wait and a watch from rev fail. They must agree.
func isTooLate(t *testing.T, s *Store, g *Glob, rev int64) bool {
	t.Helper()
	_, waitErr := s.Committed().Wait(g, rev, func(Event, error) {})
	_, _, err := s.Committed().Events(g, rev, s.Snapshot().Rev(), math.MaxInt)
	assert.Equal(t, waitErr, err)
	return err == ErrTooLate
}

func TestOnlyALostMatchIsTooLate(t *testing.T) {
	s := checked(t, New(4))
	set(s, "/app/brief", Clobber, "")
	del(s, "/app/brief", Clobber)
	set(s, "/ctl/x", Clobber, "")
	changeOthers(s, 10_000)
	for glob, want := range map[string]bool{"/app/*": true, "/*/brief": true, "/app/b": false, "/*/quiet": false, "/ctl/*": false} {
		assert.Equal(t, want, isTooLate(t, s, MustParseGlob(glob), 2), glob)
		assert.T(t, !isTooLate(t, s, MustParseGlob(glob), 3), glob)
	}
}

func TestChangeBeforeThePathLogIsTooLate(t *testing.T) {
	s := checked(t, NewLimited(4, Limits{HistoryBytes: 32 << 10}))
	for i := range 10 { // so that one of them ends a block
		set(s, fmt.Sprint("/app/", i), Clobber, "")
	}
	changeOthers(s, 4)
	for range 500 {
		changeOthers(s, 1)
		for i := range int64(10) {
			assert.T(t, isTooLate(t, s, MustParseGlob(fmt.Sprint("/app/", i)), i+1))
		}
	}
	assert.T(t, isTooLate(t, s, MustParseGlob("/app/*"), 11))
	assert.T(t, !isTooLate(t, s, MustParseGlob("/app/*"), s.Snapshot().Rev()-300))
}

func TestWaitForAFileOfAnyAge(t *testing.T) {
	s := checked(t, NewLimited(4, Limits{HistoryBytes: 32 << 10}))
	set(s, "/app/limit", Clobber, "")
	changeOthers(s, 1000)
	var got events
	wait(t, s, "/app/limit", 2, got.fire)
	wait(t, s, "/app/limit/**", 2, got.fire)
	set(s, "/app/limit", Clobber, "")
	wait(t, s, "/app/limit", 2, got.fire)
	assert.Equal(t, []int64{1002, 1002}, got.revs())
}

func TestPathLogBeginsWithTheHistoryOfASnapshot(t *testing.T) {
	from, s := New(4), checked(t, New(4))
	set(from, "/app/a", Clobber, "")
	changeOthers(from, 10)
	set(from, "/ctl/x", Clobber, "")
	for range 10 {
		set(from, "/ctl/y", Clobber, "")
	}
	tree := from.Snapshot()
	b, log := NewBuilder(tree.Rev()), from.UndoLog(tree.Rev(), MaxUndoChanges, MaxUndoBytes)
	for e := range tree.Files(0) {
		assert.Equal(t, nil, b.Add(e))
	}
	b.BeginPast(log.Since, log.CtlSince)
	for _, u := range log.Changes {
		assert.Equal(t, nil, b.AddUndo(u))
	}
	assert.Equal(t, nil, s.Install(b))
	changeOthers(s, 10)
	assert.T(t, isTooLate(t, s, MustParseGlob("/app/*"), log.Since))
	assert.T(t, !isTooLate(t, s, MustParseGlob("/app/*"), log.Since+1))
	assert.T(t, isTooLate(t, s, MustParseGlob("/ctl/x"), log.Since+1))
}

func TestPathLogBeginsAfterAJump(t *testing.T) {
	s := checked(t, New(4))
	set(s, "/app/a", Clobber, "")
	s.Jump(nil)
	changeOthers(s, 10)
	for _, glob := range []string{"/app/a", "/app/*"} {
		assert.T(t, isTooLate(t, s, MustParseGlob(glob), 2), glob)
		assert.T(t, !isTooLate(t, s, MustParseGlob(glob), JumpSize+1), glob)
	}
}

func TestTooLateRevealsNoHiddenPath(t *testing.T) {
	s := checked(t, NewLimited(4, Limits{HistoryBytes: 32 << 10}))
	ofTeam := func(glob string) *Glob {
		return visibility.Restrict(MustParseGlob(glob), func(path string) bool { return strings.HasPrefix(path, "/team/") })
	}
	for _, path := range []string{"/hidden/secret", "/team/own", SessionDir + "abc", "/ctl/a", "/ctl/b", "/ctl/c", "/ctl/d"} {
		set(s, path, Clobber, "")
	}
	changeOthers(s, 10)
	for glob, want := range map[string]bool{"/*/secret": false, "/*/own": true, SessionDir + "a*": true, SessionDir + "b*": true} {
		assert.Equal(t, want, isTooLate(t, s, ofTeam(glob), 1), glob)
	}
	changeOthers(s, 1000)
	assert.T(t, isTooLate(t, s, ofTeam("/hidden/secret"), 3), "it must look like a missing file")
	assert.T(t, !isTooLate(t, s, ofTeam("/team/own"), 3))
}

func TestLongPathsCountWithinHistory(t *testing.T) {
	const limit = 1 << 20
	s := NewLimited(2000, Limits{HistoryBytes: limit})
	for range 2000 {
		set(s, "/"+strings.Repeat("x", MaxPath-1), Clobber, "")
	}
	h := s.history()
	var paths, versions int64
	for e := range h.paths.Load().from(1) {
		paths += int64(len(e.path))
	}
	kept := h.inRing()
	for _, v := range kept[1 : len(kept)-1] { // the limit applies before the newest one is added
		versions += v.garbage
	}
	assert.T(t, paths > limit/8 && paths <= limit/pathLogShare && paths+versions <= limit, paths, versions)
}

func TestQuietWatchResumesBesideAWriter(t *testing.T) {
	s := New(2)
	var writer sync.WaitGroup
	defer writer.Wait()
	writer.Go(func() { changeOthers(s, 20_000) })
	for rev := int64(0); rev < 20_000; rev = s.Snapshot().Rev() {
		for _, glob := range []string{"/app/*", "/*/quiet"} {
			events, _, err := s.Events(MustParseGlob(glob), rev-5, rev, 1)
			assert.T(t, err == nil && len(events) == 0, rev, err)
		}
	}
}
