package consensus

import (
	"slices"
	"testing"

	"github.com/bmizerany/assert"
)

func TestCoalescerNamesOnlyAddedInstances(t *testing.T) {
	e := newEngine(t) // c owns 2, 5, 8, 11
	for _, kind := range []Kind{Prepare, Promise, Accept, Accepted, Decided} {
		b := coalescer{engine: e, to: "b"}
		for _, i := range []uint64{2, 5, 11} {
			b.add(e.window.at(i), Message{Kind: kind, Ballot: 5})
		}
		b.flush()
		sent := sent(e, kind)
		assert.Equal(t, 2, len(sent))
		assert.Equal(t, Range{2, 6}, sent[0].Range)
		assert.Equal(t, one(11), sent[1].Range)
	}
}

// acceptSuggestions makes e accept suggestions of b, each with one mutation of the given length.
func acceptSuggestions(t *testing.T, e *Engine, lengths ...int) {
	t.Helper()
	for k, n := range lengths {
		i := uint64(1 + 5*k) // b owns 1, 6, 11, 16
		e.Step(Message{Kind: Suggest, From: "b", To: "a", Owner: "b", Range: one(i), Batch: Batch{"b", i, [][]byte{make([]byte, n)}}})
		assert.T(t, e.window.at(i).acceptor.hasAccepted)
	}
	e.Ready()
}

// A Promise that would be too large is split, and each part names its instances.
func TestPromiseIsLimitedInSize(t *testing.T) {
	e := newEngineWith(t, Config{}, "a", "b", "c", "d", "e")
	const fitting = 64 // votes in one message
	lengths := slices.Repeat([]int{MaxMessageSize/fitting - 3*itemOverhead}, fitting+1)
	acceptSuggestions(t, e, append(lengths, MaxMessageSize)...)
	const next = 1 + 5*fitting
	e.Step(Message{Kind: Prepare, From: "c", To: "a", Owner: "b", Range: Range{1, next + 6}, Ballot: 7})
	promises := sent(e, Promise)
	assert.Equal(t, 3, len(promises))
	for k, want := range []struct {
		r     Range
		votes int
	}{{Range{1, next - 4}, fitting}, {one(next), 1}, {one(next + 5), 1}} {
		assert.Equal(t, want.r, promises[k].Range)
		assert.Equal(t, want.votes, len(promises[k].Votes))
	}
}

// What exceeds the limit is left out, and sent when the other voter asks again.
func TestReplyIsLimitedInSize(t *testing.T) {
	e := newEngine(t, "a", "b", "c", "d", "e")
	acceptSuggestions(t, e, MaxReplySize, MaxReplySize, 1)
	prepare := Message{Kind: Prepare, From: "c", To: "a", Owner: "b", Range: Range{1, 12}, Ballot: 7}
	e.Step(prepare)
	promises := sent(e, Promise)
	assert.Equal(t, 1, len(promises))
	assert.Equal(t, one(1), promises[0].Range)
	prepare.Range.Lo = 6
	e.Step(prepare)
	promises = sent(e, Promise)
	assert.Equal(t, 1, len(promises))
	assert.Equal(t, one(6), promises[0].Range)
	prepare.Range.Lo = 11
	e.Step(prepare)
	assert.Equal(t, one(11), sent(e, Promise)[0].Range)
}
