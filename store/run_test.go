package store

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"
	"weak"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/test/need"
)

// randomMutations returns mutations of a few paths, so that many fail, and directories come and go. Some are transactions.
func randomMutations(random *rand.Rand, n int) [][]byte {
	path := func() string {
		p := fmt.Sprintf("/%d", random.IntN(3))
		for random.IntN(3) > 0 {
			p += fmt.Sprintf("/%d", random.IntN(40))
		}
		return p
	}
	mutations := make([][]byte, n)
	for i := range mutations {
		m := Mutation{Op: Set, Path: path(), Guard: Clobber, Body: fmt.Append(nil, i)}
		switch random.IntN(12) {
		case 0, 1:
			m.Op, m.Body = Del, nil
		case 2:
			m.Guard = random.Int64N(int64(i + 1))
		case 3:
			m.Path = "/ctl/session/s"
		case 4:
			m.Path = "/ctl/err"
		case 5:
			m.Session = "s"
		case 6:
			mutations[i] = Transaction{{Op: Set, Path: path(), Guard: Clobber}, {Op: Del, Path: path() + "_", Guard: Clobber}}.Append(nil)
			continue
		case 7:
			mutations[i] = []byte("none")
			continue
		}
		mutations[i] = m.Append(nil)
	}
	return mutations
}

// files returns all files of a snapshot, and what the nodes of the tree count.
func files(s *Snapshot) string { return fmt.Sprint(s.Len(), slices.Collect(s.Files(0))) }

// A store to which mutations are applied together is the same, at each rev, as one to which they are applied one by one.
func TestApplyAllIsTheSameAsApply(t *testing.T) {
	need.Slow(t)
	for seed := range uint64(20) {
		random := rand.New(rand.NewPCG(seed, 1))
		single, together := New(400), New(400)
		mutations := randomMutations(random, 500)
		for len(mutations) > 0 {
			group := mutations[:1+random.IntN(min(len(mutations), 2*maxRun))]
			mutations = mutations[len(group):]
			var want []Event
			for _, m := range group {
				want = append(want, single.Apply(m))
			}
			held := together.Snapshot()
			before := files(held)
			assert.Equal(t, fmt.Sprint(want), fmt.Sprint(together.ApplyAll(group)))
			assert.Equal(t, before, files(held), "a snapshot from before has changed")
			assert.Equal(t, nil, together.Check())
		}
		last := single.Snapshot().Rev()
		for _, k := range random.Perm(420) {
			rev := last - int64(k)
			want, wantErr := single.At(rev)
			got, err := together.At(rev)
			assert.Equal(t, wantErr, err)
			if err == nil {
				assert.Equal(t, files(want), files(got), rev)
			}
		}
	}
}

// A transaction changes its own nodes in place. That must not reach the trees of earlier revs, and a failed one must leave nothing.
func TestTransactionsKeepEarlierTrees(t *testing.T) {
	s := New(100)
	setAll := func(body string) (all Transaction) {
		for k := range 3 * fanout {
			all = append(all, Change{Op: Set, Path: fmt.Sprint("/dir/", k), Guard: Clobber, Body: []byte(body)})
		}
		return all
	}
	s.Apply(setAll("first").Append(nil))
	first := s.Snapshot()
	want := files(first)
	failed := s.Apply(append(setAll("never"), Change{Op: Check, Path: "/missing", Guard: 1, Exact: true}).Append(nil))
	assert.NotEqual(t, nil, failed.Err)
	dir := MustParseGlob("/dir/*")
	assert.Equal(t, slices.Collect(first.All(dir)), slices.Collect(s.Snapshot().All(dir)))
	assert.Equal(t, nil, s.Apply(setAll("second").Append(nil)).Err)
	assert.Equal(t, want, files(first))
	assert.Equal(t, nil, s.Check())
}

// Readers may ask for any rev while the writer goes on.
func TestReadersDuringRuns(t *testing.T) {
	s := New(200)
	done := make(chan struct{})
	go func() {
		defer close(done)
		random := rand.New(rand.NewPCG(1, 1))
		for range 200 {
			s.ApplyAll(randomMutations(random, 20))
		}
	}()
	for reading := true; reading; {
		select {
		case <-done:
			reading = false
		default:
		}
		last := s.Snapshot().Rev()
		for rev := max(last-30, 1); rev <= last; rev++ {
			v, err := s.At(rev)
			if err != nil {
				continue // the writer is faster
			}
			assert.Equal(t, rev, v.Rev())
			n := 0
			for e := range v.Files(0) {
				assert.T(t, e.Rev <= rev, e, rev)
				n++
			}
			assert.Equal(t, v.Len(), n)
		}
	}
}

// A reader that asks for the next event whenever it has got one misses none, however short history is.
func TestRunsDoNotOutrunReaders(t *testing.T) {
	for _, length := range []int{1, 2, 3, 10, 100} {
		s := New(length)
		all := MustParseGlob("/**")
		var got []int64
		var read func(rev int64)
		read = func(rev int64) {
			_, err := s.Wait(all, rev, func(e Event, err error) {
				assert.Equal(t, nil, err)
				got = append(got, e.Rev)
				read(e.Rev + 1)
			})
			assert.Equal(t, nil, err)
		}
		read(1)
		var mutations [][]byte
		var want []int64
		for k := range 200 {
			mutations = append(mutations, Mutation{Op: Set, Path: "/a", Guard: Clobber}.Append(nil))
			want = append(want, int64(k+1))
		}
		s.ApplyAll(mutations)
		assert.Equal(t, want, got)
	}
}

// Nothing keeps a version in memory that has left history.
func TestOldRunsAreFreed(t *testing.T) {
	s := New(100)
	set := Mutation{Op: Set, Path: "/a", Guard: Clobber, Body: make([]byte, 100)}.Append(nil)
	run := slices.Repeat([][]byte{set}, s.runLimit())
	s.ApplyAll(run)
	first, body := weak.Make(s.history().newest.Load()), weak.Make(&s.Last().Body[0])
	set = slices.Clone(set)
	run = slices.Repeat([][]byte{set}, s.runLimit())
	for range 2 * maxRun {
		s.ApplyAll(run)
	}
	runtime.GC()
	assert.T(t, first.Value() == nil)
	assert.T(t, body.Value() == nil)
	runtime.KeepAlive(s)
}

// A long body is not copied. A short one does not keep the rest of its transaction in memory.
func TestBodiesInMutations(t *testing.T) {
	s := New(10)
	isPart := func(path string, mutation []byte) bool {
		body, _, err := s.Snapshot().Get(path)
		assert.Equal(t, nil, err)
		return &body[len(body)-1] == &mutation[bytes.LastIndex(mutation, body)+len(body)-1]
	}
	long, short := bytes.Repeat([]byte("long"), 100), []byte("short")
	both := Transaction{{Op: Set, Path: "/short", Guard: Clobber, Body: short}, {Op: Set, Path: "/long", Guard: Clobber, Body: long}}.Append(nil)
	s.Apply(both)
	assert.Equal(t, []bool{false, true}, []bool{isPart("/short", both), isPart("/long", both)})
	for _, body := range [][]byte{short, long} {
		m := Mutation{Op: Set, Path: "/a", Guard: Clobber, Body: body}.Append(nil)
		s.Apply(m)
		assert.Equal(t, len(body) == len(long), isPart("/a", m))
	}
}

// A run changes its nodes in place, so nothing may read the directory as it was before a change.
func TestRunEmptiesLargeDirectory(t *testing.T) {
	s := New(1000)
	var sets, dels [][]byte
	for k := range 3 * fanout {
		path := fmt.Sprintf("/dir/%03d", k)
		sets = append(sets, Mutation{Op: Set, Path: path, Guard: Clobber}.Append(nil))
		dels = append(dels, Mutation{Op: Del, Path: path, Guard: Clobber}.Append(nil))
	}
	s.ApplyAll(sets)
	slices.Reverse(dels)
	s.ApplyAll(dels)
	assert.Equal(t, int64(0), s.Snapshot().Size())
	assert.Equal(t, nil, s.Check())
}

// A replay shares nodes with its store. The runs of another store that installs it must not take them for their own.
func TestRunLeavesNodesOfAnotherStore(t *testing.T) {
	const runs = 4
	first, second := New(100), New(100)
	for range runs {
		set(first, "/dir/a", Clobber, "first")
	}
	b, err := first.Replay(100, 1<<20).Finish(runs, nil)
	assert.Equal(t, nil, err)
	assert.Equal(t, nil, second.Install(b))
	for range runs - 1 {
		set(second, "/other", Clobber, "")
	}
	before := second.Snapshot()
	set(second, "/dir/a", Clobber, "second")
	for _, tree := range []*Snapshot{first.Snapshot(), before} {
		body, _, err := tree.Get("/dir/a")
		assert.Equal(t, []any{"first", nil}, []any{string(body), err})
	}
}
