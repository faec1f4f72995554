package consensus

import (
	"testing"
	"time"

	"github.com/bmizerany/assert"
)

// newKeepingEngine returns engine a. Voters b and c understand batches by name, and d runs an earlier release.
func newKeepingEngine(t *testing.T, voters ...string) *Engine {
	t.Helper()
	e := newEngineWith(t, Config{}, voters...)
	e.AllowNames(func(id string) bool { return id != "d" })
	e.Tick(time.Millisecond)
	return e
}

func largeBatch(proposer string, seq uint64) Batch {
	mutation := make([]byte, largeMessage)
	mutation[0] = byte(seq)
	return Batch{proposer, seq, [][]byte{mutation}}
}

// suggestLate delivers a Suggest after the revocation of its instance.
func suggestLate(e *Engine, i uint64, b Batch) {
	e.Step(Message{Kind: Decided, From: "c", To: "a", Owner: b.Proposer, Range: one(i)})
	e.Step(Message{Kind: Suggest, From: b.Proposer, To: "a", Owner: b.Proposer, Range: one(i), Batch: b})
}

func suggestByName(e *Engine, i, seq uint64) {
	e.Step(Message{Kind: Suggest, From: "b", To: "a", Owner: "b", Range: one(i), Batch: Batch{"b", seq, nil}, ByName: true})
}

// keptFor returns what the next Status to a voter lists.
func keptFor(e *Engine, id string) []uint64 {
	e.Ready()
	e.sendStatus(id, false)
	return sent(e, Status)[0].Kept
}

func TestLateBatchIsAcceptedByName(t *testing.T) {
	e := newKeepingEngine(t)
	suggestLate(e, 1, largeBatch("b", 1))
	suggestLate(e, 4, largeBatch("b", 2))
	assert.Equal(t, []uint64{1, 2}, keptFor(e, "b"))
	suggestByName(e, 7, 2)
	assert.Equal(t, largeBatch("b", 2), e.window.at(7).learner.batch)
	assert.Equal(t, []uint64{1}, keptFor(e, "b"))
	suggestLate(e, 10, Batch{"b", 3, [][]byte{{1}}})
	e.Step(Message{Kind: Suggest, From: "b", To: "a", Owner: "b", Range: one(7), Batch: largeBatch("b", 2)})
	assert.Equal(t, []uint64{1}, keptFor(e, "b"), "neither a small batch nor a decided one is kept")
}

func TestUnknownNameCountsAsLost(t *testing.T) {
	e := newKeepingEngine(t)
	suggestLate(e, 1, largeBatch("b", 1))
	e.Ready()
	suggestByName(e, 4, 2)
	assert.Equal(t, 0, len(e.Ready().Messages))
	assert.T(t, !e.window.at(4).acceptor.hasAccepted)
	assert.Equal(t, uint64(0), e.Counters().Dropped)
}

func TestKeptBatchesAreBounded(t *testing.T) {
	e := newKeepingEngine(t)
	for k := range uint64(MaxKept + 1) {
		suggestLate(e, 1+3*k, largeBatch("b", 1+k))
	}
	assert.Equal(t, []uint64{2, 3, 4, 5, 6, 7, 8, 9}, keptFor(e, "b"))
	e.cfg.WindowBytes = 8 * largeMessage // each of two other voters may have two batches undecided
	suggestLate(e, 100, largeBatch("b", 10))
	assert.Equal(t, []uint64{9, 10}, keptFor(e, "b"))
	sentDuring(e, 0, keepFor+delay, Status)
	assert.Equal(t, 0, len(keptFor(e, "b")))
}

// loseBatch proposes a large batch at a cluster of a, b, c, d and e, and lets it lose its instance.
func loseBatch(t *testing.T) *Engine {
	e := newKeepingEngine(t, "a", "b", "c", "d", "e")
	assert.Equal(t, nil, e.Propose(1, make([]byte, largeMessage)))
	first := sent(e, Suggest)
	assert.Equal(t, 4, len(first))
	e.Step(Message{Kind: Decided, From: "b", To: "a", Owner: "a", Range: first[0].Range})
	e.Tick(2 * time.Millisecond)
	return e
}

// form says how each voter gets a Suggest.
func form(suggests []Message) map[string]string {
	forms := map[string]string{}
	for _, m := range suggests {
		forms[m.To] = "whole"
		if m.ByName && len(m.Batch.Mutations) == 0 {
			forms[m.To] = "by name"
		}
	}
	return forms
}

func TestLostBatchWaitsUntilAMajorityHasItsBytes(t *testing.T) {
	e := loseBatch(t)
	e.Step(Message{Kind: Status, From: "b", To: "a", Sent: 1, Echo: e.now, Kept: []uint64{1}})
	assert.Equal(t, 0, len(sent(e, Suggest)))
	e.Step(Message{Kind: Status, From: "c", To: "a", Sent: 1, Echo: e.now}) // it has lost the first Suggest
	// The first Suggest to d and e is still on its way.
	assert.Equal(t, map[string]string{"b": "by name", "c": "whole", "d": "whole", "e": "by name"}, form(sent(e, Suggest)))
}

func TestEarlierReleaseGetsNoNames(t *testing.T) {
	e := loseBatch(t)
	answerFrom(e, "b")
	e.Step(Message{Kind: Status, From: "d", To: "a", Sent: 1, Echo: e.now, Kept: []uint64{1}})
	assert.Equal(t, "whole", form(sent(e, Suggest))["d"])
	suggestLate(e, 3, largeBatch("d", 1))
	assert.Equal(t, 0, len(keptFor(e, "d")))
}

// Neither the Promise of the owner nor the Accept of the revoking voter must cross the slow link with the batch.
func TestRevocationDoesNotCopyTheBatchOfASlowOwner(t *testing.T) {
	owner := newKeepingEngine(t)
	assert.Equal(t, nil, owner.Propose(1, make([]byte, largeMessage)))
	suggest := sent(owner, Suggest)[0]
	owner.Step(Message{Kind: Prepare, From: "b", To: "a", Owner: "a", Range: suggest.Range, Ballot: 4})
	assert.Equal(t, 0, len(sent(owner, Promise)))
	name := Batch{"a", suggest.Batch.Seq, nil}
	owner.Step(Message{Kind: Accept, From: "b", To: "a", Owner: "a", Range: suggest.Range, Ballot: 4, Batch: name, ByName: true})
	assert.Equal(t, suggest.Batch, owner.window.at(suggest.Range.Lo).learner.batch)

	e := newKeepingEngine(t)
	e.broadcast(e.current(), Message{Kind: Accept, Owner: "b", Range: one(1), Ballot: 3, Batch: largeBatch("b", 1)})
	assert.Equal(t, map[string]string{"b": "by name", "c": "whole"}, form(sent(e, Accept)))
}

func TestLostBatchIsProposedTwiceAsFarAhead(t *testing.T) {
	e := newKeepingEngine(t)
	assert.Equal(t, nil, e.Propose(1, []byte("x")))
	var instances []uint64
	for range 5 {
		at := sent(e, Suggest)[0].Range
		instances = append(instances, at.Lo)
		e.Step(Message{Kind: Decided, From: "b", To: "a", Owner: "a", Range: at})
	}
	assert.Equal(t, []uint64{3, 9, 21, 45, 93}, instances)
}

// The answer of a slow owner would take as long as its batch did, and no other voter is asked meanwhile.
func TestOwnerOfAKeptBatchIsNotPulled(t *testing.T) {
	e := newKeepingEngine(t)
	suggestLate(e, 1, largeBatch("b", 1))
	skipUpTo(e, 3)
	e.require(4)
	pulls := sentDuring(e, 0, delay, Pull, "b", "c")
	assert.Equal(t, "c", pulls[0].To)
}

// The other voters skip their instances below ours when our Suggest arrives. Until then they are not late.
func TestUploadDoesNotCountAsWaiting(t *testing.T) {
	e := newKeepingEngine(t)
	assert.Equal(t, nil, e.Propose(1, make([]byte, largeMessage)))
	for now := time.Duration(0); now < 2*time.Second; now += 10 * time.Millisecond {
		e.Tick(now)
		for _, id := range []string{"b", "c"} {
			e.Step(Message{Kind: Status, From: id, To: "a", Sent: now}) // without an echo
		}
		assert.Equal(t, 0, len(sent(e, Prepare)))
	}
	assert.Equal(t, 0, len(sentDuring(e, 2*time.Second, 2*time.Second+delay, Prepare, "b", "c")))
}

// All links are slow. We send b's batch to the voters that lack it, so they cannot echo our heartbeats for seconds. Our
// caller took that for a lost majority, and failed the small writes of its clients.
func TestPassingOnALargeBatchCountsAsUploading(t *testing.T) {
	e := newEngine(t, "a", "b", "c", "d", "e")
	e.Tick(delay)
	large := Batch{Proposer: "b", Seq: 1, Mutations: [][]byte{make([]byte, largeMessage)}}
	e.Step(Message{Kind: Decided, From: "b", To: "a", Owner: "b", Range: one(1), Batch: large})
	e.Step(Message{Kind: Status, From: "b", To: "a", Sent: 1, RoundTrip: delay / 10})
	for _, id := range []string{"c", "d", "e"} {
		assert.Equal(t, false, e.Uploading(), id)
		e.Step(Message{Kind: Pull, From: id, To: "a", Range: one(1)})
	}
	assert.Equal(t, true, e.Uploading())

	e.Tick(2 * delay)
	answerFrom(e, "c")
	assert.Equal(t, false, e.Uploading())
}
