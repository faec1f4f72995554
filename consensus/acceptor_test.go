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

// suggestionOfB is for instance 1. Among three voters, a has the ballots 3 and 6, b has 4 and 7, and c has 5 and 8.
var suggestionOfB = Message{Kind: Suggest, From: "b", To: "a", Owner: "b", Range: one(1), Batch: Batch{"b", 1, [][]byte{{1}}}}

// aboutFirst returns a message about instance 1. Its batch is the no-op.
func aboutFirst(kind Kind, from string, ballot uint64) Message {
	return Message{Kind: kind, From: from, To: "a", Owner: "b", Range: one(1), Ballot: ballot}
}

// answersTo returns the kinds and the receivers of what e says about the owner's instances in answer to m.
func answersTo(e *Engine, m Message) (answers []Message) {
	e.Ready()
	e.Step(m)
	for _, a := range e.Ready().Messages {
		if a.Owner == m.Owner {
			answers = append(answers, Message{Kind: a.Kind, To: a.To})
		}
	}
	return answers
}

func TestProposalBelowThePromiseGetsNoVote(t *testing.T) {
	for _, proposal := range []Message{suggestionOfB, aboutFirst(Accept, "b", 4)} {
		e := newEngine(t)
		e.Step(aboutFirst(Prepare, "c", 5))
		assert.Equal(t, []Message{{Kind: Reject, To: "b"}}, answersTo(e, proposal))
	}
}

func TestOnlyAVoteForTheSuggestionIsRepeated(t *testing.T) {
	e := newEngine(t, "a", "b", "c", "d", "e")
	e.Step(suggestionOfB)
	assert.Equal(t, []Message{{Kind: Accepted, To: "b"}}, answersTo(e, suggestionOfB))

	e = newEngine(t, "a", "b", "c", "d", "e")
	e.Step(aboutFirst(Accept, "c", 7))
	assert.Equal(t, []Message{{Kind: Reject, To: "b"}}, answersTo(e, suggestionOfB))
}

func TestSecondBatchOfABallotIsDropped(t *testing.T) {
	e := newEngine(t, "a", "b", "c", "d", "e")
	e.Step(suggestionOfB)
	second := suggestionOfB
	second.Batch.Seq++
	assertDropped(t, e, second)
}

func TestRevocationOfADecidedInstanceGetsTheDecision(t *testing.T) {
	for _, kind := range []Kind{Prepare, Accept} {
		e := newEngine(t)
		e.Step(aboutFirst(Decided, "b", 0))
		assert.Equal(t, []Message{{Kind: Decided, To: "c"}}, answersTo(e, aboutFirst(kind, "c", 5)))
	}
}

func TestObserverTakesNoPartInARevocation(t *testing.T) {
	for _, kind := range []Kind{Prepare, Accept} {
		assertIgnored(t, newEngine(t, "aa", "b", "c"), aboutFirst(kind, "c", 5))
	}
}

// The ballot of the Reject need not be valid for the next voters, and the owner would drop the message.
func TestRejectNamesThePromisedInstancesOfOneSetOfVoters(t *testing.T) {
	for _, promised := range []Range{{4, 8}, {4, 17}} {
		e := newEngine(t)
		skipUpTo(e, 1)
		e.Ready()
		e.Applied(1, []string{"a", "aa", "b"}) // from 17 on, which b owns
		e.Step(Message{Kind: Prepare, From: "c", To: "a", Owner: "b", Range: promised, Ballot: 5})
		e.Step(Message{Kind: Prepare, From: "aa", To: "a", Owner: "b", Range: one(17), Ballot: 4})
		late := suggestionOfB
		late.Range = one(4)
		e.Step(late)
		assert.Equal(t, promised, sent(e, Reject)[0].Range)
	}
}
