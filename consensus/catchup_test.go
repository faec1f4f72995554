package consensus

import (
	"testing"
	"time"

	"github.com/bmizerany/assert"
)

// An engine that was away asks about many instances at once, and each part of the log is large.
func TestLogIsSentOncePerTurn(t *testing.T) {
	e := newEngine(t)
	skipUpTo(e, 6)
	applyAll(e)
	for i := range uint64(3) {
		e.Step(Message{Kind: Pull, From: "b", To: "a", Range: Range{1 + i, 7}})
	}
	e.Step(Message{Kind: Pull, From: "c", To: "a", Range: Range{1, 7}})
	assert.Equal(t, 2, len(sent(e, Log)))
	e.Step(Message{Kind: Pull, From: "b", To: "a", Range: Range{1, 7}})
	assert.Equal(t, 1, len(sent(e, Log)))
}

// b's messages reach us, but wait behind a large batch on their way to c. Each write at c needed a Pull of its own.
func TestAnswerFromTheLogPassesOnSkips(t *testing.T) {
	e := newEngine(t)
	skipUpTo(e, 2)
	applyAll(e)
	e.Step(Message{Kind: Skip, From: "b", To: "a", Skip: Range{3, 11}})
	e.Step(Message{Kind: Skip, From: "c", To: "a", Skip: Range{3, 11}})
	e.Step(Message{Kind: Pull, From: "c", To: "a", Range: Range{1, 3}})
	assert.Equal(t, []Message{{Kind: Decided, From: "a", To: "c", Owner: "b", Range: Range{4, 11}}}, sent(e, Decided))
}

// The batch of b is no skip, and must not be passed on as one.
func TestSkipsArePassedOnUpToTheFirstBatch(t *testing.T) {
	e := newEngine(t)
	skipUpTo(e, 2)
	applyAll(e)
	e.Step(Message{Kind: Skip, From: "b", To: "a", Skip: Range{3, 5}})
	e.Step(Message{Kind: Decided, From: "b", To: "a", Owner: "b", Range: one(7), Batch: Batch{Proposer: "b", Seq: 1}})
	e.Step(Message{Kind: Pull, From: "c", To: "a", Range: Range{1, 3}})
	assert.Equal(t, []Message{{Kind: Decided, From: "a", To: "c", Owner: "b", Range: one(4)}}, sent(e, Decided))
}

// The sender of a suggestion beyond our window has all that we miss. We pull from it at once, but not for each
// suggestion.
func TestSuggestionBeyondWindowCausesPull(t *testing.T) {
	e := newEngine(t)
	e.Tick(delay)
	owner := func(i uint64) string { return e.current().ids[i%3] }
	suggest := func(i uint64) []Message {
		e.Step(Message{Kind: Suggest, From: owner(i), To: "a", Owner: owner(i), Range: Range{i, i + 1}, Batch: Batch{Proposer: owner(i), Seq: 1, Mutations: [][]byte{{1}}}})
		return sent(e, Pull)
	}
	i := e.window.end() + 2
	for owner(i) == "a" {
		i++
	}
	pulls := suggest(i)
	assert.Equal(t, 1, len(pulls))
	assert.Equal(t, owner(i), pulls[0].To)
	assert.Equal(t, Range{1, i + 1}, pulls[0].Range)
	assert.Equal(t, 0, len(suggest(i+3)))
	e.Tick(delay + delay/4)
	assert.Equal(t, 1, len(suggest(i+6)))
}

// Only an observer may know a decision after a voter has died.
func TestPullsFromObserver(t *testing.T) {
	e := newEngine(t, "a", "b")
	e.Tick(time.Millisecond)
	e.Step(Message{Kind: Status, From: "c", To: "a", Applied: 5, Sent: 1})
	asked := false
	for now := time.Duration(0); now < 10*time.Second && !asked; now += 10 * time.Millisecond {
		e.Tick(now)
		for _, m := range e.Ready().Messages {
			asked = asked || m.Kind == Pull && m.To == "c"
		}
	}
	assert.T(t, asked)
}

func TestLogMessageIsLimitedInSize(t *testing.T) {
	e := newEngineWith(t, Config{BatchBytes: MaxBatchBytes}, "a")
	const half = MaxMessageSize/2 - 2*itemOverhead
	for _, n := range []int{half, half, MaxMessageSize, 1, 1} {
		proposeAndApply(t, e, n)
	}
	for i, want := range map[uint64]int{1: 2, 2: 1, 3: 1, 4: 2} {
		batches, ok := e.log.from(i, MaxLogBatches, MaxMessageSize)
		assert.T(t, ok)
		assert.Equal(t, want, len(batches), i)
	}
}

// applyMany applies so much that a voter which has nothing of it is far behind.
func applyMany(e *Engine) {
	for e.window.applied <= farBehind {
		skipUpTo(e, e.window.end()-1)
		applyAll(e)
	}
	e.Ready()
}

// A voter that is far behind ignores what is beyond its window. When it has caught up, the others may need it for a majority.
func TestMessagesAreRepeatedForVoterThatHasCaughtUp(t *testing.T) {
	e := newEngine(t)
	status := func(applied uint64) {
		e.Step(Message{Kind: Status, From: "b", To: "a", Sent: e.now, Echo: e.now, Applied: applied})
	}
	status(0)
	assert.T(t, !e.peer("b").catchesUp)
	applyMany(e)
	status(0)
	assert.T(t, e.peer("b").catchesUp)
	assert.Equal(t, nil, e.Propose(1, []byte("x")))
	e.Ready()
	e.Tick(e.lastTick + 1)
	assert.Equal(t, 0, len(sent(e, Suggest)))
	status(e.window.applied)
	e.Tick(e.lastTick + 1)
	assert.T(t, len(sent(e, Suggest)) > 0)
	e.Tick(e.lastTick + 1)
	assert.Equal(t, 0, len(sent(e, Suggest)))
}

// All its time goes into catching up. What it answers late says nothing about the network.
func TestRoundTripsOfVoterThatCatchesUpAreNotMeasured(t *testing.T) {
	e := newEngine(t)
	applyMany(e)
	for e.now < 10*delay {
		e.Tick(e.lastTick + delay/4)
	}
	e.Ready()
	late := Message{Kind: Status, From: "b", To: "a", Sent: e.now, Echo: e.now - 5*delay}
	e.Step(late)
	assert.Equal(t, time.Duration(0), e.peer("b").srtt)
	late.Applied, late.Sent, late.Echo = e.window.applied, late.Sent+1, late.Echo+1 // it was sent before the voter had caught up
	e.Step(late)
	assert.Equal(t, time.Duration(0), e.peer("b").srtt)
}

// The log fills the queue of its link, and its round trip is not measured meanwhile.
func TestVoterThatCatchesUpMayAnswerLate(t *testing.T) {
	for _, catchesUp := range []bool{false, true} {
		e := newEngine(t)
		e.require(1)
		sentDuring(e, 0, delay, Status, "c")
		e.peer("c").catchesUp = catchesUp
		sentDuring(e, delay, 4*delay, Status)
		assert.Equal(t, catchesUp, e.hearsMajority(e.current()))
	}
}
