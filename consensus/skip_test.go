package consensus

import (
	"testing"

	"github.com/bmizerany/assert"
)

func TestSkipIsNotInferred(t *testing.T) {
	e := newEngine(t) // c owns 2, 5, 8
	e.Step(Message{Kind: Suggest, From: "c", To: "a", Owner: "c", Range: one(8), Batch: Batch{"c", 2, [][]byte{{1}}}, Skip: Range{4, 8}})
	assert.T(t, e.window.at(5).learner.decided)
	assert.T(t, !e.window.at(2).learner.decided)
}

func TestOwnerSkipsPreparedInstances(t *testing.T) {
	e := newEngine(t) // a owns 3, 6, 9, 12, 15
	e.Step(Message{Kind: Prepare, From: "b", To: "a", Owner: "a", Range: Range{3, 10}, Ballot: 4})
	skips := sent(e, Skip)
	assert.Equal(t, 2, len(skips))
	assert.Equal(t, Range{1, 10}, skips[0].Skip)
	assert.Equal(t, nil, e.Propose(1, []byte("x")))
	assert.Equal(t, one(12), sent(e, Suggest)[0].Range)
}

func TestOwnerSkipsRejectedInstances(t *testing.T) {
	e := newEngine(t)
	e.Step(Message{Kind: Reject, From: "b", To: "a", Owner: "a", Range: Range{3, 10}, Ballot: 4})
	assert.Equal(t, nil, e.Propose(1, []byte("x")))
	assert.Equal(t, one(12), sent(e, Suggest)[0].Range)
}

// An engine that receives nothing from an owner learns from other voters that the owner has suggested, and waits
// for the instances below.
func TestAcceptedOfAnotherVoterCausesSkip(t *testing.T) {
	e := newEngine(t)
	e.Step(Message{Kind: Accepted, From: "c", To: "a", Owner: "b", Range: one(7)})
	told := sent(e, Skip)
	assert.Equal(t, 2, len(told))
	assert.Equal(t, Range{1, 7}, told[0].Skip)
}

func TestSkipOfASuggestedInstanceIsDropped(t *testing.T) {
	e := newEngine(t, "a", "b", "c", "d", "e")
	e.Step(suggestionOfB)
	assertDropped(t, e, Message{Kind: Skip, From: "b", Skip: one(1)})
}

// The other voters get the skip with the vote.
func TestNextVoterGetsASkipOfItsOwn(t *testing.T) {
	e := newEngine(t)
	skipUpTo(e, 1)
	e.Ready()
	e.Applied(1, []string{"a", "b", "d"})
	e.Ready()
	e.sendSkipToOthers(e.window.at(7).voters, Range{})
	e.sendSkipToOthers(e.window.at(7).voters, one(3))
	assert.Equal(t, []Message{{Kind: Skip, From: "a", To: "d", Skip: one(3)}}, sent(e, Skip))
}
