package store

import (
	"fmt"
	"testing"

	"github.com/bmizerany/assert"
)

// storeWithHolds returns a store with ten files. Its holds may keep five of them.
func storeWithHolds(t *testing.T) (s *Store, rewrite func(from, to int)) {
	s = checked(t, NewLimited(1, Limits{HeldBytes: 5 * fileSize("/0", 1000)}))
	rewrite = func(from, to int) {
		for i := from; i < to; i++ {
			s.Apply(setOfSize(fmt.Sprint("/", i), 1000))
		}
		s.Apply(Mutation{Op: Del, Path: "/missing", Guard: Clobber}.Append(nil)) // the last one leaves history
	}
	rewrite(0, 10)
	return s, rewrite
}

func isHeld(h *Hold) bool {
	_, err := h.Snapshot()
	return err == nil
}

func TestHoldCountsEachFileOnce(t *testing.T) {
	s, rewrite := storeWithHolds(t)
	var holds []*Hold
	for range 20 {
		holds = append(holds, s.Hold(s.Snapshot()))
		rewrite(0, 0)
	}
	for range 100 {
		rewrite(0, 5)
	}
	holds[0].Release()
	holds[7].Release()
	for i, h := range holds {
		assert.Equal(t, i != 0 && i != 7, isHeld(h), i)
	}
	rewrite(5, 6) // the others have taken over what the first one was charged
	for i, h := range holds {
		assert.T(t, !isHeld(h), i)
		h.Release()
	}
	assert.Equal(t, int64(0), s.holds.charged)
}

func TestOldestHoldIsRevoked(t *testing.T) {
	s, rewrite := storeWithHolds(t)
	old := s.Hold(s.Snapshot())
	rewrite(0, 3)
	recent, same := s.Hold(s.Snapshot()), s.Hold(s.Snapshot())
	same.Release()
	same.Release()
	rewrite(0, 3)
	_, err := old.Snapshot()
	assert.Equal(t, ErrTooLate, err)
	assert.T(t, isHeld(recent))
}

// A backup must not fail only because short listings come and go beside it.
func TestShortHoldsDoNotRevokeLongOne(t *testing.T) {
	s, rewrite := storeWithHolds(t)
	long, short := s.Hold(s.Snapshot()), s.Hold(s.Snapshot())
	for range 100 {
		next := s.Hold(s.Snapshot())
		rewrite(0, 1)
		short.Release()
		short = next
	}
	assert.T(t, isHeld(long))
}

func TestHoldOfFormerHistoryCountsInFull(t *testing.T) {
	s, _ := storeWithHolds(t)
	h := s.Hold(s.Snapshot())
	s.Jump(nil)
	assert.T(t, !isHeld(h))
}

func TestHoldsUseWhatTheTreeDoesNot(t *testing.T) {
	s := checked(t, NewLimited(1, Limits{HeldBytes: 1, TreeBytes: 10_000}))
	s.Apply(setOfSize("/a", 4000))
	h := s.Hold(s.Snapshot())
	s.Apply(setOfSize("/a", 4000))
	s.Apply(setOfSize("/b", 0))
	assert.T(t, isHeld(h))
	s.Apply(setOfSize("/b", 4000))
	assert.T(t, !isHeld(h))
}

// Readers with different rights hold different parts of one version.
func TestHoldReturnsItsOwnSnapshot(t *testing.T) {
	s := storeOf(t, "/a")
	whole, part := s.Snapshot(), &Snapshot{rev: s.Snapshot().rev, root: emptyDir()}
	for _, want := range []*Snapshot{part, whole, part} {
		got, err := s.Hold(want).Snapshot()
		assert.T(t, got == want, err)
	}
}
