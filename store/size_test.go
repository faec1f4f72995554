package store

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/bmizerany/assert"
)

func setOfSize(path string, size int) []byte {
	return Mutation{Op: Set, Path: path, Guard: Clobber, Body: make([]byte, size)}.Append(nil)
}

func TestSizeAndGrowth(t *testing.T) {
	s := checked(t, New(10))
	for _, c := range []struct {
		op            Op
		path, body    string
		growth, delta int64
	}{
		{Set, "/a/b/f", "12345", 3*EntryOverhead + 13, 3*EntryOverhead + 13},
		{Set, "/a/g", "", EntryOverhead + 4, EntryOverhead + 4},
		{Set, "/a/b/f", "1234567", 2, 2},
		{Set, "/a/b/f", "1", 0, -6},
		{Del, "/a/missing/f", "", 0, 0},
		{Del, "/a/b/f", "", 0, -2*EntryOverhead - 8},
		{Del, "/a/g", "", 0, -2*EntryOverhead - 5},
	} {
		before := s.Snapshot()
		assert.Equal(t, c.growth, before.Growth(Change{Op: c.op, Path: c.path, Body: []byte(c.body)}), c)
		assert.Equal(t, nil, s.Apply(Mutation{Op: c.op, Path: c.path, Guard: Clobber, Body: []byte(c.body)}.Append(nil)).Err)
		assert.Equal(t, c.delta, s.Snapshot().Size()-before.Size(), c)
	}
	assert.Equal(t, int64(0), s.Snapshot().Size())
}

// Otherwise a client could send many transactions that each delete the same file and create another one.
func TestDeleteDoesNotOffsetGrowth(t *testing.T) {
	s := New(10)
	s.Apply(setOfSize("/a", 1000))
	assert.Equal(t, int64(EntryOverhead+2), s.Snapshot().Growth(Change{Op: Del, Path: "/a"}, Change{Op: Set, Path: "/b"}))
}

func liveHeap() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// Each workload keeps more than 20 MB in a history that is limited in revs only.
func TestHistoryIsLimitedInBytes(t *testing.T) {
	const limit, value = 2 << 20, 64 << 10
	long, deep := strings.Repeat("n", 4000), strings.Repeat("/d", 500)
	deletion := func(path string) []byte { return Mutation{Op: Del, Path: path, Guard: Clobber}.Append(nil) }
	for name, step := range map[string]func(i int) [][]byte{
		"one file": func(int) [][]byte { return [][]byte{setOfSize("/f", value)} },
		"runs": func(int) [][]byte {
			return [][]byte{setOfSize("/f", value), setOfSize("/f", value), setOfSize("/g", 1)}
		},
		"deletes": func(i int) [][]byte {
			return [][]byte{setOfSize(fmt.Sprint("/", i), value), deletion(fmt.Sprint("/", i-1))}
		},
		"transactions": func(int) [][]byte {
			return [][]byte{Transaction{{Op: Set, Path: "/f", Guard: Clobber, Body: make([]byte, value)}, {Op: Set, Path: "/g", Guard: Clobber}}.Append(nil)}
		},
		"values in /ctl": func(i int) [][]byte { return [][]byte{setOfSize([]string{"/ctl/f", "/g"}[i%2], (1-i%2)*2*value)} },
		"deep path":      func(int) [][]byte { return [][]byte{setOfSize(deep, 1)} },
		"long names": func(i int) [][]byte {
			return [][]byte{setOfSize(fmt.Sprint("/", i%20, long), 1), setOfSize("/1", 1), deletion("/1")}
		},
	} {
		before := liveHeap()
		s := NewLimited(2000, Limits{HistoryBytes: limit})
		for i := range 400 {
			s.ApplyAll(step(i))
		}
		used := liveHeap() - before
		assert.T(t, used < 2*limit, name, used)
		assert.Equal(t, nil, s.Check(), name)
		_, err := s.At(s.Snapshot().Rev() - 3)
		assert.Equal(t, nil, err, name)
		_, _, err = s.Events(MustParseGlob("/**"), 1, s.Snapshot().Rev(), 1)
		assert.Equal(t, ErrTooLate, err, name)
		_, err = s.FilesAt(1)
		assert.Equal(t, ErrTooLate, err, name)
	}
}

func TestLargeChangeAndItsPredecessorStayReadable(t *testing.T) {
	s := checked(t, NewLimited(100, Limits{HistoryBytes: 1}))
	for range 5 {
		rev := s.Apply(setOfSize("/f", 1000)).Rev
		for _, rev := range []int64{rev - 1, rev} {
			_, err := s.At(rev)
			assert.Equal(t, nil, err)
			_, err = s.FilesAt(rev)
			assert.Equal(t, nil, err)
		}
	}
}

func TestPulsesDoNotDisplaceChanges(t *testing.T) {
	s := checked(t, NewLimited(100, Limits{HistoryBytes: 20_000}))
	first := s.Apply(setOfSize("/f", 1)).Rev
	s.Apply(setOfSize("/f", 1))
	for range 1000 {
		s.Apply(setOfSize("/ctl/pulse", 10))
	}
	_, err := s.FilesAt(first)
	assert.Equal(t, nil, err)
}

func TestBuilderReusesEqualValues(t *testing.T) {
	s := New(1)
	set(s, "/changed", Clobber, "old")
	set(s, "/same", Clobber, "same")
	b := NewBuilder(9)
	b.Reuse(s.Snapshot())
	assert.Equal(t, nil, b.Add(Event{Rev: 9, Path: "/changed", Body: []byte("new")}))
	assert.Equal(t, nil, b.Add(Event{Rev: 2, Path: "/same", Body: []byte("same")}))
	built, err := b.Snapshot()
	assert.Equal(t, nil, err)
	changed, _, _ := built.Get("/changed")
	assert.Equal(t, "new", string(changed))
	old, _, _ := s.Snapshot().Get("/same")
	same, _, _ := built.Get("/same")
	assert.T(t, &old[0] == &same[0])
	assert.Equal(t, s.Snapshot().Size(), built.Size())
}
