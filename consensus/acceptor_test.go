package consensus

import (
	"testing"

	"github.com/bmizerany/assert"
)

func TestVoteOfNonVoterIsDropped(t *testing.T) {
	e := newEngine(t)
	assert.Equal(t, nil, e.Propose(1, []byte("x")))
	s := sent(e, Suggest)[0]
	e.Step(Message{Kind: Accepted, From: "d", To: "a", Owner: "a", Range: s.Range})
	assert.Equal(t, uint64(1), e.Counters().Dropped)
	assert.T(t, !e.window.at(s.Range.Lo).learner.decided)
}

func TestNoPromiseForAppliedInstance(t *testing.T) {
	e := newEngine(t)
	e.Step(Message{Kind: Skip, From: "b", To: "a", Skip: one(1)})
	applyAll(e)
	e.Step(Message{Kind: Prepare, From: "c", To: "a", Owner: "b", Range: Range{1, 5}, Ballot: 5})
	out := e.Ready().Messages
	assert.Equal(t, Log, out[0].Kind)
	assert.Equal(t, one(1), out[0].Range)
	assert.Equal(t, Promise, out[1].Kind)
	assert.Equal(t, one(4), out[1].Range)
}

// An engine that was stopped gets the log from one voter, and then thousands of old suggestions of another one. If it answered each with
// all later decisions, it would do nothing else for half a second.
func TestLateSuggestionGetsOnlyItsDecision(t *testing.T) {
	e := newEngine(t)
	ofB := func(i uint64) Batch { return Batch{Proposer: "b", Seq: i, Mutations: [][]byte{{1}}} }
	for _, i := range []uint64{1, 4, 7} {
		e.Step(Message{Kind: Decided, From: "c", To: "a", Owner: "b", Range: one(i), Batch: ofB(i)})
	}
	e.Step(Message{Kind: Suggest, From: "b", To: "a", Owner: "b", Range: one(1), Batch: ofB(1)})
	answers := sent(e, Decided)
	assert.Equal(t, 1, len(answers))
	assert.Equal(t, one(1), answers[0].Range)
}
