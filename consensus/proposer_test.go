package consensus

import (
	"testing"
	"time"

	"github.com/bmizerany/assert"
)

func TestSuggestionIsResentToVotersThatDidNotAnswer(t *testing.T) {
	e := newEngine(t, "a", "b", "c", "d", "e")
	assert.Equal(t, nil, e.Propose(1, []byte("x")))
	first := sent(e, Suggest)
	assert.Equal(t, 4, len(first))
	e.Step(Message{Kind: Accepted, From: "b", To: "a", Owner: "a", Range: first[0].Range})
	var to []string
	for _, m := range sentDuring(e, delay/2, delay+delay/2, Suggest) {
		assert.Equal(t, first[0].Range, m.Range)
		to = append(to, m.To)
	}
	assert.Equal(t, []string{"c", "d", "e"}, to)
}

func TestResendsBackOff(t *testing.T) {
	e := newEngine(t)
	assert.Equal(t, nil, e.Propose(1, []byte("x")))
	e.Ready()
	n := len(sentDuring(e, 0, 40*delay, Suggest))
	assert.T(t, n >= 2*4 && n <= 2*8, n)
}

// A batch that was rejected or prepared may still be chosen by the voter that revokes its instance.
func TestRejectedBatchIsNotReproposed(t *testing.T) {
	e := newEngine(t)
	assert.Equal(t, nil, e.Propose(1, []byte("x")))
	i := sent(e, Suggest)[0].Range
	e.Step(Message{Kind: Reject, From: "b", To: "a", Owner: "a", Range: i, Ballot: 4})
	e.Step(Message{Kind: Prepare, From: "b", To: "a", Owner: "a", Range: i, Ballot: 4})
	assert.Equal(t, 0, len(sent(e, Suggest)))
	e.Step(Message{Kind: Decided, From: "b", To: "a", Owner: "a", Range: i})
	again := sent(e, Suggest)
	assert.Equal(t, 2, len(again)) // to b and c
	assert.T(t, again[0].Range.Lo > i.Lo)
}

// Two clients may propose equal bytes. The decision of one batch must not end the other's proposal.
func TestBatchesWithEqualBytesAreDistinct(t *testing.T) {
	e := newEngine(t) // a owns 3, b owns 1
	assert.Equal(t, nil, e.Propose(7, []byte("x")))
	ours := sent(e, Suggest)[0]
	e.Step(Message{Kind: Suggest, From: "b", To: "a", Owner: "b", Range: one(1), Batch: Batch{"b", ours.Batch.Seq, ours.Batch.Mutations}})
	decided := e.Ready().Decisions
	assert.Equal(t, 1, len(decided))
	assert.Equal(t, 0, len(decided[0].Tags))
	e.Step(Message{Kind: Decided, From: "b", To: "a", Owner: "a", Range: ours.Range})
	again := sent(e, Suggest)
	assert.Equal(t, 2, len(again)) // to b and c
	assert.Equal(t, ours.Batch, again[0].Batch)
}

// A demoted voter fails its pending proposals at once, although it still owns some instances of the window.
func TestDemotedVoterFailsPendingProposals(t *testing.T) {
	e := newEngine(t)
	skipUpTo(e, 1)
	e.Ready()
	assert.Equal(t, nil, e.Propose(1, []byte("x")))
	e.Applied(1, []string{"b", "c"})
	r := e.Ready()
	assert.Equal(t, []Failure{{1, ErrReadOnly}}, r.Failures)
	for _, m := range r.Messages {
		assert.T(t, m.Kind != Suggest, m)
	}
}

// proposeAndApply proposes mutations of these lengths in one turn. It returns how many of them each batch has.
func proposeAndApply(t *testing.T, e *Engine, lengths ...int) []int {
	t.Helper()
	for k, n := range lengths {
		assert.Equal(t, nil, e.Propose(uint64(k), make([]byte, n)))
	}
	var batches []int
	for _, d := range e.Ready().Decisions {
		batches = append(batches, len(d.Batch.Mutations))
		e.Applied(d.Instance, nil)
	}
	return batches
}

// A batch ends before the mutation that exceeds the limit. A longer mutation is a batch by itself.
func TestBatchBytes(t *testing.T) {
	for _, tt := range []struct{ lengths, batches []int }{
		{[]int{50, 50, 1}, []int{2, 1}},
		{[]int{51, 50}, []int{1, 1}},
		{[]int{1, 101, 1}, []int{1, 1, 1}},
		{[]int{101, 0, 100}, []int{1, 2}},
	} {
		assert.Equal(t, tt.batches, proposeAndApply(t, newEngineWith(t, Config{BatchBytes: 100}, "a"), tt.lengths...))
	}
}

func TestBarriersDoNotCountAgainstBatchBytes(t *testing.T) {
	e := newEngineWith(t, Config{BatchBytes: 100}, "a")
	assert.Equal(t, nil, e.Barrier(1))
	assert.Equal(t, nil, e.Propose(2, make([]byte, 101)))
	assert.Equal(t, nil, e.Barrier(3))
	assert.Equal(t, []uint64{1, 3}, e.Ready().Decisions[0].Barriers)
}

// A voter that is far behind would lose each batch that it suggests where the others have applied all instances.
func TestVoterThatIsFarBehindSuggestsAboveTheOthers(t *testing.T) {
	e := newEngineWith(t, Config{})
	e.Tick(1)
	e.Step(Message{Kind: Status, From: "b", To: "a", Applied: 2 * MaxLogBatches, Sent: 1})
	assert.Equal(t, nil, e.Propose(1, []byte("x")))
	suggested := sent(e, Suggest)
	assert.Equal(t, 2, len(suggested))
	assert.T(t, suggested[0].Range.Lo > 2*MaxLogBatches, suggested[0].Range)
	checkInvariants(t, e)
}

func TestLostBatchIsProposedTwiceAsFarAhead(t *testing.T) {
	e := newEngineWith(t, Config{})
	e.Tick(time.Millisecond)
	assert.Equal(t, nil, e.Propose(1, []byte("x")))
	var instances []uint64
	for range 5 {
		at := sent(e, Suggest)[0].Range
		instances = append(instances, at.Lo)
		e.Step(Message{Kind: Decided, From: "b", To: "a", Owner: "a", Range: at})
	}
	assert.Equal(t, []uint64{3, 9, 21, 45, 93}, instances)
}
