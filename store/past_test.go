package store

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/bmizerany/assert"
)

// withPast returns a store that has copied the tree and the history of another one, and the rev after which its history begins.
func withPast(t *testing.T, from *Store, maxChanges, maxBytes int) (*Store, int64) {
	t.Helper()
	b, since := carriedWithPast(t, from, maxChanges, maxBytes)
	to := New(from.History())
	assert.Equal(t, nil, to.Install(b))
	return checked(t, to), since
}

func carriedWithPast(t *testing.T, from *Store, maxChanges, maxBytes int) (b *Builder, since int64) {
	t.Helper()
	b = carried(t, from)
	log := from.UndoLog(from.Snapshot().Rev(), maxChanges, maxBytes)
	b.BeginPast(log.Since, log.CtlSince)
	for _, u := range log.Changes {
		assert.Equal(t, nil, b.AddUndo(u))
	}
	return b, log.Since
}

// changeRandomly applies runs of mutations, transactions, pulses, and sessions with files.
func changeRandomly(r *rand.Rand, count int, stores ...*Store) {
	path := func() string { return []string{"/k/a", "/k/b", "/k/d", "/k/d/x", "/k/d/y"}[r.IntN(5)] }
	body := func() []byte { return fmt.Append(nil, r.IntN(1000)) }
	for range count {
		var all [][]byte
		switch r.IntN(6) {
		case 0:
			all = append(all, Mutation{Op: Set, Path: pulsePath, Guard: Clobber, Body: body()}.Append(nil))
		case 1:
			all = append(all, Transaction{{Op: Del, Path: path(), Guard: Clobber}, {Op: Set, Path: path(), Guard: Clobber, Body: body()}}.Append(nil))
		case 2:
			all = append(all, Transaction{{Op: Set, Path: SessionDir + "S", Guard: Missing}}.Append(nil),
				Transaction{{Op: Set, Path: path(), Guard: Clobber, Body: body(), Session: "S"}}.Append(nil))
		case 3:
			all = append(all, Transaction{{Op: Del, Path: SessionDir + "S", Guard: Clobber}}.Append(nil))
		default:
			for range 1 + r.IntN(4) {
				m := Mutation{Op: Del, Path: path(), Guard: Clobber}
				if r.IntN(3) > 0 {
					m.Op, m.Body = Set, body()
				}
				all = append(all, m.Append(nil))
			}
		}
		changed := time.UnixMilli(1 + r.Int64N(1000))
		for _, s := range stores {
			s.SetChanged(changed)
			s.ApplyAll(all)
		}
	}
}

// pastOf returns what clients can read and watch outside /ctl, from a rev on.
func pastOf(t *testing.T, s *Store, rev int64) string {
	t.Helper()
	glob := mustGlob(t, "/k/**")
	tree, err := s.FilesAt(rev)
	assert.Equal(t, nil, err, rev)
	events, _, err := s.Events(glob, rev, s.Snapshot().Rev(), 1<<20)
	assert.Equal(t, nil, err, rev)
	return fmt.Sprint(slices.Collect(tree.All(glob)), events)
}

// Each store copies from the one before, as in a rolling restart.
func TestCopiedHistoryIsTheSame(t *testing.T) {
	for seed := range uint64(200) {
		r := rand.New(rand.NewPCG(seed, 1))
		first := New(1000)
		last := first
		for range 3 {
			changeRandomly(r, r.IntN(8), slices.Compact([]*Store{first, last})...)
			if first.Snapshot().Rev() == 0 {
				continue
			}
			var since int64
			last, since = withPast(t, last, []int{3, 1000, 1000}[r.IntN(3)], []int{20, 1 << 20, 1 << 20}[r.IntN(3)])
			for rev := since + 1; rev <= first.Snapshot().Rev(); rev++ {
				assert.Equal(t, pastOf(t, first, rev), pastOf(t, last, rev), seed, rev)
			}
			if since > 0 && since < last.Snapshot().Rev() {
				_, _, err := last.Events(mustGlob(t, "/k/**"), since, since, 1)
				assert.Equal(t, ErrTooLate, err, seed)
			}
		}
	}
}

func TestQuietWatchResumesAtACopy(t *testing.T) {
	s := New(4)
	set(s, "/k/quiet", Clobber, "1")
	for range 3 {
		for range 10 {
			set(s, pulsePath, Clobber, "")
		}
		s, _ = withPast(t, s, 100, 100)
	}
	var got events
	wait(t, s, "/k/quiet", 2, got.fire)
	e := set(s, "/k/quiet", Clobber, "2")
	assert.Equal(t, []int64{e.Rev}, got.revs())
}

func TestWrongUndoLogCostsOnlyTheHistory(t *testing.T) {
	from := storeOf(t, "/k/a /k/b")
	for _, u := range []Undo{
		{Event: Event{Rev: 2, Op: Set, Path: "no path"}},
		{Event: Event{Rev: 2, Op: Check, Path: "/k/b"}},
		{Event: Event{Rev: 3, Op: Del, Path: "/k/c"}},
		{Event: Event{Rev: 2, Op: Set, Path: "/k/a"}},
		{Event: Event{Rev: 2, Op: Del, Path: "/k/b"}},
		{Event: Event{Rev: 2, Op: Set, Path: "/k/b", More: true}},
		{Event: Event{Rev: 2, Op: Set, Path: "/k/b"}, Before: Event{Rev: 2}},
		{Event: Event{Rev: 2, Op: Del, Path: "/k"}},
		{Event: Event{Rev: 2, Op: Del, Path: "/k/a/x"}, Before: Event{Rev: 1}},
	} {
		b := carried(t, from)
		b.BeginPast(0, 0)
		assert.T(t, errors.Is(b.AddUndo(u), ErrBadSnapshot), u)
		s := installed(t, b)
		assert.Equal(t, files(from.Snapshot()), files(s.Snapshot()))
		_, err := s.FilesAt(1)
		assert.Equal(t, ErrTooLate, err)
	}
}
