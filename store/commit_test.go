package store

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/bmizerany/assert"
)

const pulsePath = "/ctl/node/A/applied"

// A follower collects what a watch delivers.
type follower struct {
	events []Event
	err    error
}

func follow(t *testing.T, s *Store, glob string) *follower {
	f := new(follower)
	s.Watch(mustGlob(t, glob), s.Snapshot().Rev()+1, func(events []Event, err error) { f.events, f.err = append(f.events, events...), err })
	return f
}

// withoutPulses describes events as clients see them.
func withoutPulses(events []Event) (lines []string) {
	for _, e := range events {
		if !IsPulse(e.Path) {
			lines = append(lines, fmt.Sprintln(e.Rev, e.Op, e.Path, string(e.Body), e.Session, e.More, e.Err))
		}
	}
	return lines
}

func eventsFrom(t *testing.T, s *Store, glob string, rev int64) []Event {
	t.Helper()
	events, _, err := s.Events(mustGlob(t, glob), rev, s.Snapshot().Rev(), 1<<20)
	assert.Equal(t, nil, err, rev)
	return events
}

// nextEpoch returns the tree and the history of s after a skip.
func nextEpoch(t *testing.T, s *Store) *Builder {
	b, _ := carriedWithPast(t, s, 1000, 1<<20)
	first, _ := NextJump(s.Snapshot().Rev())
	assert.Equal(t, nil, b.SkipTo(first))
	return b
}

func TestClientsSeeOnlyWhatIsCommitted(t *testing.T) {
	s := New(4)
	view := s.Committed()
	set(s, "/lock", Missing, "a")
	s.DeferCommits(true)
	var waited events
	wait(t, view, "/lock", 2, waited.fire)
	watched := follow(t, view, "/**")
	for range 20 { // more than history has
		set(s, "/lock", Clobber, "b")
	}
	body, _, _ := view.Snapshot().Get("/lock")
	_, errAt := view.At(2)
	_, errFiles := view.FilesAt(2)
	assert.Equal(t, []any{"a", ErrFuture, ErrFuture, int64(1)}, []any{string(body), errAt, errFiles, view.Delivered()})
	assert.Equal(t, []int{0, 0, 1}, []int{len(waited.revs()), len(watched.events), len(eventsFrom(t, view, "/**", 1))})
	assert.T(t, s.UncommittedBytes() > 0)

	assert.Equal(t, int64(3), s.Commit(3))
	assert.Equal(t, []any{[]int64{2}, 2}, []any{waited.revs(), len(watched.events)})
	s.DeferCommits(false)
	assert.Equal(t, []any{20, int64(0)}, []any{len(watched.events), s.UncommittedBytes()})
	checked(t, s)
}

func TestCommitEndsAtAnyRevOutsideATransaction(t *testing.T) {
	for seed := range uint64(50) {
		r := rand.New(rand.NewPCG(seed, 2))
		s, all := NewLimited(16, Limits{HistoryBytes: r.Int64N(2) * 4000}), New(1000)
		s.DeferCommits(true)
		watched := follow(t, s.Committed(), "/**")
		changeRandomly(r, 30, s, all)
		events, want := eventsFrom(t, all, "/**", 1), int64(0)
		for _, e := range events {
			if !e.More {
				want = e.Rev
			}
			if assert.Equal(t, want, s.Commit(e.Rev)); want > 0 {
				tree, _ := all.At(want)
				assert.Equal(t, files(tree), files(checked(t, s).Committed().Snapshot()))
			}
		}
		assert.Equal(t, events, watched.events)
	}
}

// The live store has applied a tail that the next epoch does not adopt, and has not committed all that it does adopt.
func TestWatchesContinueInTheNextEpoch(t *testing.T) {
	for seed := range uint64(100) {
		r := rand.New(rand.NewPCG(seed, 3))
		live, source := New(1000), New(1000)
		live.DeferCommits(true)
		all, some := follow(t, live.Committed(), "/**"), follow(t, live.Committed(), "/k/a")
		for range 3 {
			changeRandomly(r, 1+r.IntN(8), live, source)
			before := live.Commit(source.Snapshot().Rev() - r.Int64N(6))
			changeRandomly(r, r.IntN(4), live)
			tree, history := files(source.Snapshot()), withoutPulses(eventsFrom(t, source, "/**", 1))
			assert.Equal(t, nil, source.Install(nextEpoch(t, source)))
			assert.Equal(t, tree, files(source.Snapshot()))
			assert.Equal(t, history, withoutPulses(eventsFrom(t, source, "/**", 1)))

			changeRandomly(r, r.IntN(3), source)
			b, _ := carriedWithPast(t, source, 1000, 1<<20)
			assert.Equal(t, nil, live.Install(b))
			assert.Equal(t, before, live.Commit(source.Snapshot().Rev()-1))
			checked(t, live).Commit(source.Snapshot().Rev())
			assert.Equal(t, withoutPulses(eventsFrom(t, source, "/**", 1)), withoutPulses(all.events), seed)
			assert.Equal(t, withoutPulses(eventsFrom(t, source, "/k/a", 1)), withoutPulses(some.events), seed)
			assert.Equal(t, nil, errors.Join(all.err, some.err))
		}
	}
}

func TestGuardsReadsAndWaitsWorkAcrossASkip(t *testing.T) {
	s := New(10)
	first, second := set(s, "/f", Missing, "1").Rev, set(s, "/f", Clobber, "2").Rev
	s, _ = withPast(t, installed(t, nextEpoch(t, s)), 100, 1000)
	for rev, want := range map[int64]string{first: "1", second: "2", second + 5: "2", JumpSize: "2"} {
		tree, err := s.FilesAt(rev)
		assert.Equal(t, nil, err)
		body, _, _ := tree.Get("/f")
		assert.Equal(t, want, string(body))
	}
	var got events
	wait(t, s, "/f", second, got.fire)
	wait(t, s, "/f", second+5, got.fire)
	wait(t, s, "/*", second+5, got.fire)
	assert.Equal(t, ErrRevMismatch, set(s, "/f", first, "3").Err)
	assert.Equal(t, nil, set(s, "/f", second, "3").Err)
	assert.Equal(t, []int64{second, JumpSize + 2, JumpSize + 2}, got.revs())
	assert.T(t, errors.Is(carried(t, s).SkipTo(JumpSize), ErrBadSnapshot))
}

func TestCatchUpEndsOnlyTheWatchesThatMissEvents(t *testing.T) {
	from, behind, farBehind := New(4), New(4), New(4)
	for range 5 {
		set(from, "/k/a", Clobber, "")
		set(behind, "/k/a", Clobber, "")
	}
	quiet, all, late := follow(t, behind, "/k/*"), follow(t, behind, "/**"), follow(t, farBehind, "/k/*")
	var waited events
	wait(t, behind, "/k/b", 6, waited.fire)
	set(from, "/k/b", Clobber, "")
	for range 5 {
		set(from, "/ctl/busy", Clobber, "")
	}
	for _, s := range []*Store{behind, farBehind} {
		b, _ := carriedWithPast(t, from, 100, 1<<20)
		assert.Equal(t, nil, s.CatchUp(b))
		checked(t, s)
	}
	assert.Equal(t, []any{1, nil, []int64{6}}, []any{len(quiet.events), quiet.err, waited.revs()})
	assert.Equal(t, []any{0, ErrTooLate, ErrTooLate}, []any{len(all.events), all.err, late.err})
}

func TestPulsesPushNoWatcherOutOfHistory(t *testing.T) {
	s := New(4)
	for _, path := range []string{"/ctl/cal/0", "/app/config"} {
		set(s, path, Clobber, "")
		for range 20 {
			set(s, pulsePath, Clobber, "")
		}
	}
	for glob, want := range map[string][]int64{"/ctl/cal/*": {1}, "/*/config": {22}, "/**": {1, 22, 39, 40, 41, 42}} {
		got := eventsFrom(t, s, glob, 1)
		assert.T(t, slices.EqualFunc(got, want, func(e Event, rev int64) bool { return e.Rev == rev }), glob, got)
	}
}
