package store

import (
	"errors"
	"fmt"
	"math"
	"sync"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/jumps"
)

func TestNextJump(t *testing.T) {
	for _, test := range []struct{ rev, want int64 }{
		{0, 1 << 32}, {1, 1 << 32}, {1<<32 - 1, 1 << 32}, {1 << 32, 2 << 32}, {1<<32 + 5, 2 << 32}, {7<<32 + 1, 8 << 32},
		{lastJump - 1, lastJump},
	} {
		got, err := NextJump(test.rev)
		assert.Equal(t, nil, err)
		assert.Equal(t, test.want, got)
	}
	for _, rev := range []int64{lastJump, lastJump + 1, maxRev, math.MaxInt64} {
		_, err := NextJump(rev)
		assert.T(t, errors.Is(err, ErrNoJump), err)
	}
}

// A guard from before the jump is lower than the rev of every file, so it allows no change of one.
func TestJumpEndsGuards(t *testing.T) {
	s := checked(t, New(10))
	set(s, "/a", Clobber, "a")
	set(s, "/d/b", Clobber, "b")
	s.Jump(nil)
	assert.Equal(t, int64(JumpSize), s.Snapshot().Rev())
	for _, path := range []string{"/a", "/d/b"} {
		rev, _ := s.Snapshot().Stat(path)
		assert.Equal(t, int64(JumpSize), rev)
		for _, old := range []int64{1, 2, 3, 1000, JumpSize - 1} {
			assert.Equal(t, ErrRevMismatch, set(s, path, old, "x").Err)
		}
		assert.Equal(t, ErrRevMismatch, set(s, path, Missing, "x").Err)
	}
	assert.Equal(t, nil, set(s, "/a", JumpSize, "x").Err)
	assert.Equal(t, nil, set(s, "/d/b", Clobber, "x").Err)
	assert.Equal(t, nil, set(s, "/new", 3, "x").Err)
	assert.Equal(t, nil, s.Check())
}

// The lost majority of a durable cluster may have begun epochs that the survivor has missed.
func TestJumpOfDurableStoreSkipsEpochs(t *testing.T) {
	s := checked(t, New(10))
	old := set(s, "/a", Clobber, "a").Rev
	s.DeferCommits(true)
	s.Jump([][]byte{Mutation{Op: Set, Path: "/a", Guard: old, Body: []byte("accepted")}.Append(nil)})
	s.DeferCommits(false)
	const first = (jumps.Escape + 1) * JumpSize
	body, rev, _ := s.Committed().Snapshot().Get("/a")
	assert.Equal(t, []any{"accepted", int64(first + 1)}, []any{string(body), rev})
	assert.Equal(t, ErrRevMismatch, set(s, "/a", first-1, "stale").Err)
}

func TestJumpBeginsHistory(t *testing.T) {
	s := storeOf(t, "/a /b /c")
	held := s.Snapshot()
	s.Jump(nil)
	for _, rev := range []int64{1, 3, 4, JumpSize - 1} {
		_, err := s.At(rev)
		assert.Equal(t, ErrTooLate, err, rev)
		_, err = s.Wait(mustGlob(t, "/**"), rev, func(Event, error) { t.Error("fired") })
		assert.Equal(t, ErrTooLate, err, rev)
	}
	at, err := s.At(JumpSize)
	assert.Equal(t, nil, err)
	assert.Equal(t, "/a /b /c", walk(t, at, "/**"))
	assert.Equal(t, int64(JumpSize+1), set(s, "/a", Clobber, "").Rev)
	assert.Equal(t, int64(3), held.Rev())
	rev, _ := held.Stat("/c")
	assert.Equal(t, int64(3), rev)
}

// A wait for revs that may belong to lost stores gets ErrTooLate. A wait that has seen all revs continues.
func TestWaitsAcrossJump(t *testing.T) {
	const too, next = "rev no longer in history", JumpSize + 1
	for _, test := range []struct {
		glob string // "" waits for the rev
		rev  int64
		want string // after the jump, /x is set and then /a
	}{
		{"/a", 1, "event 4294967298"},
		{"/a", 6, "event 4294967298"},
		{"/**", 6, "event 4294967297"},
		{"/other", 6, ""},
		{"/**", 7, too},
		{"/other", 7, too},
		{"/**", JumpSize - 1, too},
		{"/**", JumpSize, "event 4294967297"},
		{"/**", next, "event 4294967297"},
		{"/a", next + 7, ""},
		{"", 6, too},
		{"", 7, too},
		{"", JumpSize, "snapshot 4294967296"},
		{"", next, "snapshot 4294967297"},
		{"", math.MaxInt64, ""},
	} {
		for _, registered := range []int{0, 3, 5} { // waits for a later rev are in waits.future until that rev is applied
			s := checked(t, New(10))
			got, w := "", (*Waiter)(nil)
			for done := range 6 {
				if done == registered {
					w = note(t, s, test.glob, test.rev, &got)
				}
				if done < 5 {
					set(s, "/before", Clobber, "")
				}
			}
			assert.Equal(t, "", got)
			s.Jump(nil)
			assert.Equal(t, nil, s.Check())
			set(s, "/x", Clobber, "")
			set(s, "/a", Clobber, "")
			assert.Equal(t, test.want, got, test.glob, test.rev, registered)
			assert.Equal(t, test.want == "", w.Cancel())
			assertNoWaits(t, s)
		}
	}
}

// Mutations that were agreed on before the jump are applied with it. Their guards are compared with the revs from
// before. Waits see their events.
func TestJumpAppliesEarlierMutations(t *testing.T) {
	s := checked(t, New(10))
	set(s, "/a", Clobber, "old") // rev 1
	set(s, "/b", Clobber, "old")
	var got events
	wait(t, s, "/**", 3, got.fire)
	s.Jump([][]byte{
		Mutation{Op: Set, Path: "/a", Guard: 1, Body: []byte("new")}.Append(nil), // rev 3 without the jump
		Mutation{Op: Set, Path: "/a", Guard: 2, Body: []byte("late")}.Append(nil),
		Mutation{Op: Set, Path: "/a", Guard: 3, Body: []byte("newer")}.Append(nil),
		Mutation{Op: Del, Path: "/b", Guard: 2}.Append(nil),
		{1, 2, 3},
	})
	assert.Equal(t, []int64{JumpSize + 1}, got.revs())
	assert.Equal(t, int64(JumpSize+5), s.Snapshot().Rev())
	assert.Equal(t, "/a /ctl/err", walk(t, s.Snapshot(), "/**"))
	body, rev, _ := s.Snapshot().Get("/a")
	assert.Equal(t, "newer", string(body))
	assert.Equal(t, int64(JumpSize+3), rev)
	for at, want := range map[int64]error{1: nil, 2: ErrRevMismatch, 3: nil, 4: nil, 5: ErrBadMutation} {
		e := Event{}
		wait(t, s, "/**", JumpSize+at, func(found Event, _ error) { e = found })
		assert.Equal(t, want, e.Err, at)
	}
	assert.Equal(t, nil, s.Check())
}

func TestJumpOfManyFiles(t *testing.T) {
	s := checked(t, New(3))
	for i := range 3000 {
		path := fmt.Sprintf("/d%d/%d", i%3, i)
		set(s, path, Clobber, path)
	}
	before := s.Snapshot()
	s.Jump(nil)
	s.Jump(nil)
	now := s.Snapshot()
	assert.Equal(t, int64(2*JumpSize), now.Rev())
	assert.Equal(t, before.Len(), now.Len())
	for e := range before.Files(0) {
		body, rev, err := now.Get(e.Path)
		assert.Equal(t, nil, err)
		assert.Equal(t, int64(2*JumpSize), rev)
		assert.Equal(t, e.Path, string(body))
	}
	assert.Equal(t, nil, s.Check())
}

// A version after a jump can be transferred to another store like any other.
func TestSnapshotAfterJump(t *testing.T) {
	s := storeOf(t, "/a /b")
	s.Jump(nil)
	for range 2 {
		other := installed(t, carried(t, s))
		assertSame(t, s.Snapshot(), other.Snapshot())
		set(s, "/c", Clobber, "")
	}
}

// TestJumpConcurrently reads and waits at a store that jumps now and then.
func TestJumpConcurrently(t *testing.T) {
	s := checked(t, New(concurrentHistory))
	set(s, "/e0/f0", Clobber, "")
	done := make(chan struct{})
	var others sync.WaitGroup
	for range concurrentReaders {
		others.Go(func() { readJumps(t, s, done) })
		others.Go(func() { watchJumps(t, s, done) })
		others.Go(func() { awaitInstalled(t, s, done) })
	}
	for n := range concurrentRevs {
		set(s, fmt.Sprintf("/e%d/f%d", n%3, n%100), Clobber, "")
		if n%100 == 99 {
			s.Jump(nil)
		}
	}
	close(done)
	set(s, "/end", Clobber, "") // for goroutines that wait for one more
	others.Wait()
	assertNoWaits(t, s)
}

// readJumps reads versions until done. No file may have a rev from before the last jump.
func readJumps(t *testing.T, s *Store, done <-chan struct{}) {
	all := mustGlob(t, "/**")
	readNewest(t, s, done, func(newest *Snapshot) {
		for e := range newest.All(all) {
			if e.Rev/JumpSize != newest.Rev()/JumpSize || e.Rev > newest.Rev() {
				t.Errorf("%s of rev %d at rev %d", e.Path, e.Rev, newest.Rev())
			}
		}
	})
}

// watchJumps watches until done. It must see every rev, and the first one after each jump, except those that it is
// told to have missed.
func watchJumps(t *testing.T, s *Store, done <-chan struct{}) {
	all := mustGlob(t, "/**")
	for rev := int64(2); running(done); rev++ {
		fired := make(chan Event, 1)
		_, err := s.Wait(all, rev, func(e Event, err error) {
			if err != nil {
				t.Errorf("wait for rev %d: %v", rev, err)
			}
			fired <- e
		})
		if err != nil { // it was registered too late
			rev = s.Snapshot().Rev()
			continue
		}
		e := <-fired
		if jumped := e.Rev/JumpSize > rev/JumpSize && e.Rev%JumpSize == 1; e.Rev != rev && !jumped {
			t.Errorf("rev %d instead of %d", e.Rev, rev)
		}
		rev = e.Rev
	}
}
