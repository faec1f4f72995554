package consensus

import (
	"testing"
	"time"

	"github.com/bmizerany/assert"
)

// A message that violates the protocol is dropped and counted. A message that fails only because of what this
// engine does not know is ignored and not counted.

// assertDropped checks that e drops and counts m, and that m has no other effect.
func assertDropped(t *testing.T, e *Engine, m Message) {
	t.Helper()
	assertNoEffect(t, e, m, 1)
}

// assertIgnored checks that m has no effect and is not counted.
func assertIgnored(t *testing.T, e *Engine, m Message) {
	t.Helper()
	assertNoEffect(t, e, m, 0)
}

func assertNoEffect(t *testing.T, e *Engine, m Message, dropped uint64) {
	t.Helper()
	m.To = e.id
	e.Ready()
	before, next, decided, required := e.Counters().Dropped, e.proposer.next, e.decidedUpTo, e.requiredUpTo
	e.Step(m)
	assert.Equal(t, dropped, e.Counters().Dropped-before, m)
	assert.Equal(t, []uint64{next, decided, required}, []uint64{e.proposer.next, e.decidedUpTo, e.requiredUpTo}, m)
	r := e.Ready()
	assert.Equal(t, 0, len(r.Messages)+len(r.Decisions)+len(r.SnapshotFrom), m)
}

func TestRejectMustComeFromVoter(t *testing.T) {
	e := newEngine(t) // a owns 3, 6, 9
	assertDropped(t, e, Message{Kind: Reject, From: "z", Owner: "a", Range: Range{1, 1 << 40}, Ballot: 4})
	assertDropped(t, e, Message{Kind: Reject, From: "z", Owner: "a", Range: Range{3, 1 << 40}, Ballot: 4})
	assertDropped(t, e, Message{Kind: Reject, From: "b", Owner: "a", Range: one(3), Ballot: 2}) // no voter's ballot
	assertIgnored(t, e, Message{Kind: Reject, From: "z", Owner: "a", Range: one(1 << 40), Ballot: 4})
}

// newRevokingEngine returns an engine that is revoking an instance of b.
func newRevokingEngine(t *testing.T) *Engine {
	t.Helper()
	e := newEngine(t)
	e.require(1) // owned by b
	assert.T(t, len(sentDuring(e, 0, 2*delay, Prepare, "c")) > 0)
	return e
}

func TestRevocationIgnoresRejectOfNonVoter(t *testing.T) {
	e := newRevokingEngine(t)
	revocation := e.ownerWatchOf("b").revocation
	assertDropped(t, e, Message{Kind: Reject, From: "z", Owner: "b", Range: one(1), Ballot: 1 << 62})
	assert.T(t, e.ownerWatchOf("b").revocation == revocation)
}

// Whatever another voter claims to have promised, the next revocation has a valid ballot.
func TestRejectAtMaxBallotLeavesUsableBallots(t *testing.T) {
	e := newRevokingEngine(t)
	for now := 2 * delay; now < time.Minute; now += delay / 4 {
		e.Tick(now)
		answerFrom(e, "c")
		for _, m := range sent(e, Prepare) {
			assert.T(t, e.current().ownsBallot("a", m.Ballot), m)
			e.Step(Message{Kind: Reject, From: "b", To: "a", Owner: m.Owner, Range: m.Range, Ballot: maxBallot})
		}
	}
	assert.T(t, e.Counters().Rejected > 8, e.Counters())
}

// If another voter really has promised the highest ballot, there is none left to revoke with.
func TestNoRevocationAboveMaxBallot(t *testing.T) {
	e := newEngine(t)
	ballot := e.current().ballotAbove("c", maxBallot-3)
	e.Step(Message{Kind: Prepare, From: "c", To: "a", Owner: "b", Range: one(1), Ballot: ballot})
	assert.Equal(t, ballot, e.window.at(1).acceptor.promised)
	e.require(1)
	for _, m := range sentDuring(e, 0, 100*delay, Prepare) {
		assert.T(t, m.Ballot <= maxBallot, m)
	}
}

func TestInvalidPrepareSkipsNothing(t *testing.T) {
	e := newEngine(t)
	assertDropped(t, e, Message{Kind: Prepare, From: "z", Owner: "a", Range: Range{3, 10}, Ballot: 4})
	assertDropped(t, e, Message{Kind: Prepare, From: "b", Owner: "a", Range: Range{3, 10}, Ballot: 5}) // c's ballot
	assertDropped(t, e, Message{Kind: Prepare, From: "b", Owner: "a", Range: Range{3, 10}, Ballot: 0})
	assertIgnored(t, e, Message{Kind: Prepare, From: "z", Owner: "a", Range: one(1 << 40), Ballot: 4})
}

func TestSuggestMustBeForSendersInstance(t *testing.T) {
	e := newEngine(t) // b owns 1, 4, 7
	suggest := Message{Kind: Suggest, From: "b", To: "a", Owner: "b", Range: one(4), Batch: Batch{"b", 1, nil}, Skip: Range{1, 4}}
	for _, spoil := range []func(*Message){
		func(m *Message) { m.Owner = "c" },
		func(m *Message) { m.Skip = Range{1, 5} },
		func(m *Message) { m.Batch.Proposer = "c" },
		func(m *Message) { m.Range = one(5) },
	} {
		m := suggest
		spoil(&m)
		assertDropped(t, e, m)
	}
	e.Step(suggest)
	assert.T(t, e.window.at(4).acceptor.hasAccepted)
}

func TestSkipMustBelongToSender(t *testing.T) {
	e := newEngine(t) // b owns 1, 4, 7
	assertDropped(t, e, Message{Kind: Skip, From: "z", Skip: Range{1, 10}})
	assertDropped(t, e, Message{Kind: Skip, From: "b", Skip: Range{2, 4}})
	assertDropped(t, e, Message{Kind: Skip, From: "b"})
	assertDropped(t, e, Message{Kind: Accepted, From: "b", Owner: "c", Range: one(2), Skip: Range{2, 4}})
	assertIgnored(t, e, Message{Kind: Skip, From: "z", Skip: Range{1, 18}}) // z may own 17
}

func TestRangeMustBelongToOwner(t *testing.T) {
	e := newEngine(t) // b owns 1, 4, 7
	for _, kind := range []Kind{Prepare, Promise, Accept, Accepted, Reject, Decided} {
		for owner, ranges := range map[string][]Range{"z": {one(1), {1, 1 << 40}}, "b": {one(2), {1, 4}, {0, 5}, {4, 4}}} {
			for _, r := range ranges {
				assertDropped(t, e, Message{Kind: kind, From: "c", Owner: owner, Range: r, Ballot: 5})
			}
		}
		assertIgnored(t, e, Message{Kind: kind, From: "c", Owner: "z", Range: one(17), Ballot: 5})
	}
}

func TestPromiseMustBeForOurBallot(t *testing.T) {
	e := newRevokingEngine(t)
	r := e.ownerWatchOf("b").revocation
	promise := Message{Kind: Promise, From: "c", Owner: "b", Range: one(1), Ballot: r.ballot + 1}
	assertDropped(t, e, promise)
	promise.Ballot = r.ballot
	for _, v := range []Vote{
		{4, 0, Batch{"b", 1, nil}},             // for an instance outside the range of the promise
		{1, 0, Batch{"c", 1, nil}},             // b cannot have proposed this batch
		{1, r.ballot + 1, Batch{"b", 1, nil}},  // above the promised ballot
		{1, 1, Batch{Proposer: "b", Seq: 1}},   // not a valid ballot
		{1, 0, Batch{Mutations: [][]byte{{}}}}, // not a valid batch
	} {
		promise.Votes = []Vote{v}
		assertDropped(t, e, promise)
	}
	promise.Votes, promise.To = []Vote{{1, 0, Batch{"b", 1, nil}}}, "a"
	e.Step(promise)
	assert.Equal(t, 2, len(sent(e, Accept)))
}

func TestStatusMustHaveValidTimes(t *testing.T) {
	e := newEngine(t)
	e.Tick(delay)
	for _, m := range []Message{{Sent: -1}, {Echo: -1}, {Held: -1}, {RoundTrip: -1}, {Echo: delay + 1}, {Applied: MaxInstance + 1}} {
		for _, from := range []string{"b", "z"} {
			m.Kind, m.From = Status, from
			assertDropped(t, e, m)
			assert.Equal(t, delay, e.Silence("b"))
			assert.Equal(t, 0, len(e.observers))
		}
	}
}

// A voter on a thin link fetched a snapshot from a restarted host, beside the log from another voter.
func TestObserverWithoutALogCausesNoSnapshotWhileAVoterAnswers(t *testing.T) {
	e := newEngine(t)
	for _, from := range []string{"b", "z"} {
		e.Step(Message{Kind: Status, From: from, To: "a", Applied: 100})
	}
	take := Message{Kind: TakeSnapshot, From: "z", To: "a", Applied: 100}
	e.Step(take)
	assert.Equal(t, "", e.Ready().SnapshotFrom)
	e.Suspect("b")
	e.Step(take)
	assert.Equal(t, "z", e.Ready().SnapshotFrom)
}

// An observer may be asked for decisions, and no longer have them. We cannot know whether any other sender is a
// member.
func TestSnapshotIsTakenFromKnownNode(t *testing.T) {
	e := newEngine(t)
	take := Message{Kind: TakeSnapshot, From: "z", To: "a", Applied: 100}
	assertIgnored(t, e, take)
	e.Step(Message{Kind: Status, From: "z", To: "a", Applied: 100})
	e.Step(take)
	assert.Equal(t, "z", e.Ready().SnapshotFrom)
	take.Applied = MaxInstance + 1
	assertDropped(t, e, take)
}

// The late messages of a voter that has left are valid.
func TestLateMessagesOfFormerVoterAreValid(t *testing.T) {
	e := newEngine(t)
	skipUpTo(e, 1)
	e.Ready()
	e.Applied(1, []string{"a", "b"}) // from 17 on
	e.Step(Message{Kind: Skip, From: "c", To: "a", Skip: Range{2, 6}})
	assert.T(t, e.window.at(2).learner.decided)
	assertDropped(t, e, Message{Kind: Accepted, From: "c", Owner: "b", Range: one(17)})
	e.Step(Message{Kind: Skip, From: "c", To: "a", Skip: Range{6, 17}})
	skipUpTo(e, 16)
	e.Ready()
	for i := uint64(2); i < 17; i++ {
		e.Applied(i, nil)
	}
	assert.Equal(t, []string{"a", "b"}, e.windowVoters())
	for _, m := range []Message{
		{Kind: Skip, Skip: Range{2, 6}},
		{Kind: Accepted, Owner: "b", Range: one(16)},
		{Kind: Reject, Owner: "a", Range: one(15), Ballot: 4},
		{Kind: Promise, Owner: "b", Range: one(16), Ballot: 3},
		{Kind: TakeSnapshot, Applied: 40},
	} {
		m.From = "c"
		assertIgnored(t, e, m)
	}
}
