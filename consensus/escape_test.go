package consensus

import (
	"slices"
	"testing"
	"time"

	"github.com/bmizerany/assert"
)

// escapeTest applies the decisions of an engine, and records how each proposal and barrier ends. Each must end
// once.
type escapeTest struct {
	*Engine
	t       *testing.T
	ended   map[uint64]string
	batches map[uint64]Batch // by instance
	last    uint64           // instance that was applied
	voters  []string         // according to the caller's state
}

func newEscapeTest(t *testing.T, voters ...string) *escapeTest {
	e := newEngine(t, voters...)
	return &escapeTest{Engine: e, t: t, ended: map[uint64]string{}, batches: map[uint64]Batch{}, voters: e.Voters()}
}

func (e *escapeTest) recordEnd(tag uint64, how string) {
	e.t.Helper()
	assert.Equal(e.t, "", e.ended[tag], tag)
	e.ended[tag] = how
}

func (e *escapeTest) applyReady() {
	e.t.Helper()
	for {
		ready := e.Ready()
		for _, f := range ready.Failures {
			e.recordEnd(f.Tag, f.Err.Error())
		}
		for _, d := range ready.Decisions {
			e.apply(d)
		}
		checkInvariants(e.t, e.Engine)
		if len(ready.Decisions) == 0 {
			return
		}
	}
}

func (e *escapeTest) apply(d Decision) {
	e.t.Helper()
	e.last++
	assert.Equal(e.t, e.last, d.Instance)
	e.batches[d.Instance] = d.Batch
	for _, tag := range append(d.Tags, d.Barriers...) {
		e.recordEnd(tag, "decided")
	}
	e.Applied(d.Instance, e.voters)
}

// escape lets the engine escape, and applies what is decided by that.
func (e *escapeTest) escape() {
	e.t.Helper()
	e.Escape()
	e.applyReady()
}

func (e *escapeTest) propose(tag uint64) {
	e.t.Helper()
	assert.Equal(e.t, nil, e.Propose(tag, []byte{byte(tag)}))
	e.applyReady()
}

func TestEscapeDecidesOwnSuggestion(t *testing.T) {
	e := newEscapeTest(t) // a owns 3, 6, 9, 12, 15
	e.propose(1)
	assert.Equal(t, nil, e.Barrier(2))
	e.applyReady()
	e.escape()
	assert.Equal(t, map[uint64]string{1: "decided", 2: "decided"}, e.ended)
	assert.Equal(t, "a", e.batches[3].Proposer)
}

func TestEscapeDecidesAcceptedBatchesOfOthers(t *testing.T) {
	e := newEscapeTest(t)
	first, second := Batch{"b", 1, [][]byte{{1}}}, Batch{"b", 2, [][]byte{{2}}}
	e.Step(Message{Kind: Suggest, From: "b", To: "a", Owner: "b", Range: one(4), Batch: first})
	e.Step(Message{Kind: Accept, From: "c", To: "a", Owner: "b", Range: one(7), Ballot: 5, Batch: second})
	e.escape()
	assert.Equal(t, uint64(16), e.last)
	assert.Equal(t, first, e.batches[4])
	assert.Equal(t, second, e.batches[7])
	for i, b := range e.batches {
		assert.T(t, i == 4 || i == 7 || b.Noop(), i)
	}
}

func TestEscapeKeepsDecisionAboveUndecidedInstance(t *testing.T) {
	e := newEscapeTest(t)
	e.Step(Message{Kind: Decided, From: "c", To: "a", Owner: "b", Range: one(4), Batch: Batch{"b", 1, [][]byte{{1}}}})
	e.Step(Message{Kind: Accept, From: "b", To: "a", Owner: "b", Range: one(4), Ballot: 4})
	e.applyReady()
	assert.Equal(t, uint64(0), e.last)
	e.escape()
	assert.Equal(t, "b", e.batches[4].Proposer)
}

func TestEscapeContinuesAfterDeliveredDecisions(t *testing.T) {
	e := newEscapeTest(t)
	skipUpTo(e.Engine, 4)
	delivered := slices.Clone(e.Ready().Decisions)
	assert.Equal(t, 4, len(delivered))
	e.apply(delivered[0])
	e.Escape()
	for _, d := range delivered[1:] {
		e.apply(d)
	}
	e.applyReady()
	assert.Equal(t, uint64(17), e.last)
}

// We accepted a no-op at a higher ballot than our own batch, so the batch was not chosen. It is proposed again.
func TestEscapeReproposesLostBatch(t *testing.T) {
	e := newEscapeTest(t)
	e.propose(1)
	e.Step(Message{Kind: Accept, From: "b", To: "a", Owner: "a", Range: one(3), Ballot: 4})
	e.escape()
	lost := e.batches[3]
	assert.T(t, lost.Noop())
	assert.Equal(t, uint64(1), e.Counters().Lost)
	assert.Equal(t, map[uint64]string{1: "decided"}, e.ended)
}

// b has lost instance 6, and has suggested its batch again at 11. We have missed that 6 is a no-op.
func TestEscapeDecidesBatchOnce(t *testing.T) {
	batch := Batch{"b", 1, [][]byte{{1}}}
	again := Message{Kind: Suggest, From: "b", To: "a", Owner: "b", Range: one(11), Batch: batch}
	for name, learn := range map[string]func(*Engine){
		"accepted": func(e *Engine) { e.Step(again) },
		"decided": func(e *Engine) {
			e.Step(Message{Kind: Decided, From: "c", To: "a", Owner: "b", Range: one(11), Batch: batch})
		},
		"adopted": func(e *Engine) {
			e.Adopt([]Message{{Kind: Promise, From: "c", Owner: "b", Range: one(11), Votes: []Vote{{11, 0, batch}}}})
		},
	} {
		t.Run(name, func(t *testing.T) {
			e := newEscapeTest(t, "a", "b", "c", "d", "e") // with three, our vote and b's would decide
			e.Step(Message{Kind: Suggest, From: "b", To: "a", Owner: "b", Range: one(6), Batch: batch})
			learn(e.Engine)
			e.escape()
			assert.Equal(t, Batch{}, e.batches[6])
			assert.Equal(t, batch, e.batches[11])
		})
	}
}

func TestEscapeDecidesPendingProposals(t *testing.T) {
	e := newEscapeTest(t)
	want := map[uint64]string{}
	for tag := uint64(1); tag <= 40; tag++ { // more than the window has room for
		assert.Equal(t, nil, e.Propose(tag, []byte{1}))
		if tag < 20 {
			e.applyReady()
		}
		want[tag] = "decided"
	}
	e.escape()
	e.propose(41)
	want[41] = "decided"
	assert.Equal(t, want, e.ended)
}

func TestEscapeOfObserver(t *testing.T) {
	e := newEscapeTest(t, "b", "c", "d")
	e.Step(Message{Kind: Log, From: "b", To: "a", Range: Range{1, 3}, Applied: 9, Batches: []Batch{{}, {"d", 1, [][]byte{{1}}}}})
	assert.Equal(t, ErrReadOnly, e.Propose(1, nil))
	e.applyReady()
	assert.Equal(t, uint64(2), e.last)
	e.Escape()
	e.propose(2)
	assert.Equal(t, map[uint64]string{2: "decided"}, e.ended)
	assert.Equal(t, []string{"a"}, e.Voters())
	assert.Equal(t, "", e.Upstream())
}

// The engine sends no pulls, heartbeats or Prepares, although all of these were in progress.
func TestNoMessagesAfterEscape(t *testing.T) {
	e := newEscapeTest(t)
	e.Step(Message{Kind: Status, From: "x", To: "a", Sent: 1}) // an observer
	e.Step(Message{Kind: Status, From: "b", To: "a", Sent: 1, Applied: 1000})
	e.Step(Message{Kind: TakeSnapshot, From: "b", To: "a", Applied: 1000})
	assert.Equal(t, nil, e.Propose(1, []byte("x")))
	sentDuring(e.Engine, 0, 5*delay, Prepare, "c")
	assert.T(t, e.ownerWatchOf("b").revocation != nil)
	e.Escape()
	ready := e.Ready()
	assert.Equal(t, "", ready.SnapshotFrom)
	for _, d := range ready.Decisions {
		e.apply(d)
	}
	for now := 5 * delay; now < 100*delay; now += delay / 4 {
		e.Tick(now)
		assert.Equal(t, 0, len(e.Ready().Messages))
		checkInvariants(t, e.Engine)
	}
	assert.Equal(t, uint64(16), e.LastApplied())
	for range e.Peers() {
		t.Error("somebody is left")
	}
}

// The caller's state names the lost voters until the caller has removed them.
func TestLostVotersDoNotCountAfterEscape(t *testing.T) {
	e := newEscapeTest(t)
	e.Escape()
	assert.Equal(t, Snapshot{Instance: 0, Eras: []Era{{From: 1, Voters: []string{"a"}}}}, e.Snapshot())
	e.applyReady()
	e.propose(1)
	assert.Equal(t, []string{"a"}, e.Voters())
	assert.Equal(t, map[uint64]string{1: "decided"}, e.ended)
	e.voters = []string{"a"}
	e.propose(2)
	e.voters = []string{"a", "d"}
	e.propose(3)
	assert.Equal(t, []string{"a", "d"}, e.Voters())
}

// A closed instance may name us alone, and the next one other voters again.
func TestVotersOfClosedInstancesAreIgnoredAfterEscape(t *testing.T) {
	e := newEscapeTest(t)
	e.voters = []string{"a"}
	e.escape()
	e.voters = []string{"a", "b"}
	e.propose(1)
	assert.Equal(t, []string{"a"}, e.Voters())
}

// An escape changes nothing for a single voter.
func TestEscapeOfSingleVoter(t *testing.T) {
	e := newEscapeTest(t, "a")
	e.Tick(time.Second)
	assert.Equal(t, nil, e.Propose(1, nil))
	e.Escape()
	e.propose(2)
	assert.Equal(t, map[uint64]string{1: "decided", 2: "decided"}, e.ended)
}

// A voter that has accepted a batch and missed that it lost its instance decides it if it escapes. So the owner must not
// report that such a batch will never happen.
func TestWithdrawDoesNotNameMutationsOfLostBatch(t *testing.T) {
	e := newEscapeTest(t) // a owns 3, 6, 9, 12, 15
	assert.Equal(t, nil, e.Propose(1, []byte{1}))
	assert.Equal(t, nil, e.Barrier(2))
	e.applyReady()
	e.Step(Message{Kind: Decided, From: "c", To: "a", Owner: "a", Range: one(3)})
	assert.Equal(t, 1, len(e.proposer.toRepropose))
	assert.Equal(t, nil, e.Propose(3, []byte{3}))
	assert.Equal(t, []uint64{3, 2}, e.Withdraw(3))
	e.escape()
	assert.Equal(t, map[uint64]string{}, e.ended)
}

// A voter that was cut off proposed its open batches again when it was back, however long after their clients had given up.
func TestWithdrawnBatchIsNotProposedAgain(t *testing.T) {
	e := newEscapeTest(t) // a owns 3, 6, 9, 12, 15
	for tag := range uint64(2) {
		assert.Equal(t, nil, e.Propose(tag+1, []byte{1}))
		e.applyReady()
	}
	assert.Equal(t, []uint64(nil), e.Withdraw(1))
	for _, instance := range []uint64{3, 6} {
		e.Step(Message{Kind: Decided, From: "c", To: "a", Owner: "a", Range: one(instance)})
	}
	assert.Equal(t, []Failure{{1, ErrUnknown}}, e.Ready().Failures)
	assert.Equal(t, 1, len(e.proposer.inFlight))
	assert.Equal(t, []uint64{2}, e.proposer.inFlight[0].tags)
}
