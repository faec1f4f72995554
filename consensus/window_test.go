package consensus

import (
	"testing"

	"github.com/bmizerany/assert"
)

func largeBatchOfB(i uint64) Batch {
	return Batch{Proposer: "b", Seq: i, Mutations: [][]byte{make([]byte, 1000)}}
}

// A voter that had missed one decision kept all later batches, until it ran out of memory.
func TestBatchesBehindAGapAreBounded(t *testing.T) {
	for _, kind := range []Kind{Suggest, Accept, Decided, Log} {
		e := newEngineWith(t, Config{Window: 64, WindowBytes: 3000})
		offer := func(i uint64) (kept bool) {
			m := Message{Kind: kind, From: "b", To: "a", Owner: "b", Range: one(i), Batch: largeBatchOfB(i)}
			switch kind {
			case Accept:
				m.From, m.Ballot = "c", 5
			case Log:
				m = Message{Kind: Log, From: "b", To: "a", Range: one(i), Batches: []Batch{m.Batch}, Applied: i}
			}
			e.Step(m)
			return e.window.at(i).learner.decided || e.window.at(i).acceptor.hasAccepted
		}
		for i := uint64(4); i < 60; i += 3 {
			assert.Equal(t, i <= 10, offer(i), kind, i)
		}
		assert.T(t, offer(1), "the first undecided instance has no room", kind)

		e.Step(Message{Kind: Skip, From: "c", To: "a", Skip: Range{1, 13}})
		e.skipTo(13)
		applyAll(e)
		assert.Equal(t, uint64(12), e.LastApplied(), kind)
		assert.T(t, offer(16) && offer(19) && offer(22), "applied batches still count", kind)
		assert.Equal(t, uint64(13), sentDuring(e, 0, delay, Pull)[0].Range.Lo, kind)

		_, err := e.Install(Snapshot{Instance: 19, Eras: e.Snapshot().Eras})
		assert.Equal(t, nil, err)
		assert.Equal(t, 1000, e.window.bytes, kind)
	}
}

func TestVoterWithoutRoomStillSkips(t *testing.T) {
	e := newEngineWith(t, Config{Window: 16, WindowBytes: 1})
	for _, i := range []uint64{1, 4} {
		e.Step(Message{Kind: Suggest, From: "b", To: "a", Owner: "b", Range: one(i), Batch: largeBatchOfB(i)})
	}
	e.Ready()
	e.Step(Message{Kind: Suggest, From: "b", To: "a", Owner: "b", Range: one(13), Batch: largeBatchOfB(13)})
	assert.T(t, !e.window.at(13).acceptor.hasAccepted)
	assert.T(t, sent(e, Skip)[0].Skip.contains(12))
}

// With room for one, a voter that was a moment behind ignored the next batch, and all writes waited for a Pull.
func TestEachOwnerHasRoomForTwoBatches(t *testing.T) {
	e := newEngineWith(t, Config{Window: 16, WindowBytes: 1})
	for _, i := range []uint64{4, 5, 7, 8, 10, 11} {
		batch := largeBatchOfB(i)
		batch.Proposer = e.window.at(i).owner()
		e.Step(Message{Kind: Suggest, From: batch.Proposer, To: "a", Owner: batch.Proposer, Range: one(i), Batch: batch})
		assert.Equal(t, i < 10, e.window.at(i).acceptor.hasAccepted, i)
	}
}

// A full window refused the decision of a batch that it had accepted.
func TestAcceptedBatchNeedsNoMoreRoom(t *testing.T) {
	e := newEngineWith(t, Config{Window: 16, WindowBytes: 1500}, "a", "b", "c", "d", "e")
	e.Step(Message{Kind: Suggest, From: "b", To: "a", Owner: "b", Range: one(6), Batch: largeBatchOfB(6)})
	assert.T(t, !e.window.at(6).learner.decided)
	e.Step(Message{Kind: Decided, From: "c", To: "a", Owner: "b", Range: one(6), Batch: largeBatchOfB(6)})
	assert.T(t, e.window.at(6).learner.decided)
	assert.Equal(t, 1000, e.window.bytes)
}

// Seven voters filled each other's windows, and each batch waited for a resend.
func TestVoterSuggestsOnlyItsShareOfTheWindow(t *testing.T) {
	e := newEngineWith(t, Config{Window: 64, WindowBytes: 8000, BatchBytes: 1000})
	for tag := range uint64(4) {
		assert.Equal(t, nil, e.Propose(tag, make([]byte, 1000)))
	}
	assert.Equal(t, 2*2, len(sent(e, Suggest)), "two batches to two voters")

	e.Step(Message{Kind: Accepted, From: "b", To: "a", Owner: "a", Range: one(3), Skip: Range{1, 3}})
	assert.Equal(t, 0, len(sent(e, Suggest)), "a decided batch counts until it is applied")
	e.Step(Message{Kind: Skip, From: "c", To: "a", Skip: Range{1, 3}})
	for i := uint64(1); i <= 3; i++ {
		e.Ready()
		e.Applied(i, nil)
	}
	assert.Equal(t, 2, len(sent(e, Suggest)))
}
