package consensus

import (
	"slices"
	"testing"
	"time"

	"github.com/bmizerany/assert"
)

func TestUpstream(t *testing.T) {
	voter := newEngine(t)
	voter.Tick(delay)
	assert.Equal(t, "", voter.Upstream())
	observer := newEngine(t, "b", "c")
	assert.Equal(t, "", observer.Upstream())
	observer.Tick(delay)
	assert.Equal(t, sent(observer, Status)[0].To, observer.Upstream())
}

// An observer leaves a silent upstream after maxUpstreamTimeout, even if the upstream once took much longer to
// answer.
func TestObserverLeavesSilentUpstream(t *testing.T) {
	observer := newEngine(t, "b", "c", "d")
	observer.Tick(delay)
	silent := observer.Upstream()
	observer.peer(silent).measure(50 * delay)
	switches := 0
	for now := 2 * delay; now <= 10*maxUpstreamTimeout*delay; now += delay {
		observer.Tick(now)
		if observer.upstreamSince == observer.now {
			switches++
			assert.NotEqual(t, silent, observer.Upstream())
		}
		silent = observer.Upstream()
	}
	assert.T(t, switches >= 8, switches) // all of them are silent
}

// answerObserver lets time pass. The voters in trips answer the heartbeats of an observer, and report these round trips
// to a majority; 0 means that they have none.
func answerObserver(observer *Engine, until time.Duration, trips map[string]time.Duration) {
	for now := observer.now; now <= until; now += delay / 4 {
		observer.Tick(now)
		for _, m := range sent(observer, Status) {
			if trip, answers := trips[m.To]; answers {
				observer.Step(Message{Kind: Status, From: m.To, To: "a", Sent: now, Echo: m.Sent, RoundTrip: trip, Answer: true})
			}
		}
	}
}

// An upstream that answers and has no majority has no new decisions. The observer looks for a voter that has one.
func TestObserverSwitchesToVoterWithMajority(t *testing.T) {
	observer := newEngine(t, "b", "c", "d")
	trips := map[string]time.Duration{"b": 0, "c": 0, "d": 0}
	answerObserver(observer, 2*maxUpstreamTimeout*delay, trips)
	isolated := observer.Upstream()
	answerObserver(observer, 4*maxUpstreamTimeout*delay, trips)
	assert.Equal(t, isolated, observer.Upstream()) // the others have no majority either
	for v := range trips {
		if v != isolated {
			trips[v] = delay / 10
		}
	}
	answerObserver(observer, 5*maxUpstreamTimeout*delay, trips)
	better := observer.Upstream()
	assert.NotEqual(t, isolated, better)
	trips[isolated] = delay / 10
	answerObserver(observer, 9*maxUpstreamTimeout*delay, trips)
	assert.Equal(t, better, observer.Upstream())
}

// Another voter had a majority before the observer chose its upstream. It may have died since, so the observer must
// not leave the upstream for it.
func TestObserverIgnoresMajorityFromBeforeItsUpstream(t *testing.T) {
	observer := newEngine(t, "b", "c", "d")
	answerObserver(observer, 2*maxUpstreamTimeout*delay, map[string]time.Duration{"b": delay / 10, "c": delay / 10, "d": delay / 10})
	left := observer.otherUpstream().id
	for until := 4 * maxUpstreamTimeout * delay; until < 20*maxUpstreamTimeout*delay; until += delay {
		answerObserver(observer, until, map[string]time.Duration{left: 0})
		assert.Equal(t, left, observer.Upstream())
	}
}

// An observer knows from voters whether there is a majority. An answer from a voter without one does not count, and
// neither does a new upstream.
func TestMajoritySilenceOfObserver(t *testing.T) {
	observer := newEngine(t, "b", "c", "d")
	none, majority := map[string]time.Duration{"b": 0, "c": 0, "d": 0}, map[string]time.Duration{"b": 1, "c": 1, "d": 1}
	answerObserver(observer, maxUpstreamTimeout*delay, none)
	assert.Equal(t, maxUpstreamTimeout*delay, observer.MajoritySilence()) // since the start
	answerObserver(observer, 2*maxUpstreamTimeout*delay, majority)
	assert.T(t, observer.MajoritySilence() <= delay, observer.MajoritySilence())
	answerObserver(observer, 7*maxUpstreamTimeout*delay, none)
	assert.T(t, observer.MajoritySilence() >= 5*maxUpstreamTimeout*delay, observer.MajoritySilence())
}

// A voter that was demoted stops being an upstream.
func TestObserverLeavesDemotedUpstream(t *testing.T) {
	observer := newEngine(t, "b", "c")
	observer.Tick(delay)
	skipUpTo(observer, 1)
	observer.Ready()
	observer.upstream = "b"
	observer.Applied(1, []string{"c"})
	observer.Tick(2 * delay)
	assert.Equal(t, "c", observer.Upstream())
}

// A cluster may use up more instances between two heartbeats than one message can have.
func TestObserverIsSentAFullWindowInOneTurn(t *testing.T) {
	e := newEngineWith(t, Config{})
	const many = 5 * MaxLogBatches
	skipUpTo(e, many)
	applyAll(e)
	e.Step(Message{Kind: Status, From: "x", To: "a", Sent: 1})
	logs := sent(e, Log)
	assert.Equal(t, 5, len(logs))
	assert.Equal(t, uint64(many+1), logs[4].Range.Hi)
}

// Clients wait while a turn lasts. So a node that has missed many mutations gets them in several turns.
func TestObserverIsSentManyMutationsInSeveralTurns(t *testing.T) {
	e := newEngineWith(t, Config{BatchBytes: 1}, "a")
	const parts = 3
	proposeAndApply(t, e, slices.Repeat([]int{1}, parts*MaxLogBatches)...)
	e.Step(Message{Kind: Status, From: "x", To: "a", Sent: 1})
	for range parts {
		assert.Equal(t, 1, len(sent(e, Log)))
	}
	assert.Equal(t, 0, len(sent(e, Log)))
}

// The upstream sends more when it receives a heartbeat. So an observer sends one when it has the log for its whole
// window, even if the window is small.
func TestObserverConfirmsFullWindowAtOnce(t *testing.T) {
	e := newEngine(t, "b", "c")
	e.Tick(1)
	up := sent(e, Status)[0].To
	e.Tick(2)
	e.Step(Message{Kind: Log, From: up, To: "a", Range: Range{1, 17}, Batches: make([]Batch, 16), Applied: 100})
	applyAll(e)
	e.Tick(3)
	heartbeats := sent(e, Status)
	assert.Equal(t, 1, len(heartbeats))
	assert.Equal(t, uint64(16), heartbeats[0].Applied)
}

// An observer may be so far away that its confirmation takes longer than the timeout. The log was lost only if the
// observer echoes a later message and has not applied it.
func TestLogIsNotResentBeforeObserverCanConfirm(t *testing.T) {
	const ms = time.Millisecond
	e := newEngineWith(t, Config{BatchBytes: 100}, "a")
	heartbeat := func(now, echo time.Duration) (logs []Message) {
		sentDuring(e, e.now, now, Log)
		e.Step(Message{Kind: Status, From: "d", To: "a", Sent: now, Echo: echo})
		return sent(e, Log)
	}
	heartbeat(10*ms, 0)
	proposeAndApply(t, e, 1)
	e.Tick(20 * ms)
	assert.Equal(t, 1, len(sent(e, Log)))
	assert.Equal(t, 0, len(heartbeat(300*ms, 10*ms)))
	again := heartbeat(600*ms, 300*ms)
	assert.Equal(t, 1, len(again))
	assert.Equal(t, one(1), again[0].Range)
	assert.Equal(t, 0, len(heartbeat(900*ms, 600*ms)))
}

// An observer hears from its upstream only. Old round trips to other voters must not extend its timeout.
func TestObserverTimeoutDependsOnUpstreamOnly(t *testing.T) {
	observer := newEngine(t, "b", "c", "d")
	observer.Tick(delay)
	for _, p := range observer.peers {
		if p.id != observer.Upstream() {
			p.measure(10 * delay)
		}
	}
	observer.peer(observer.Upstream()).measure(delay)
	observer.Tick(delay + 1)
	assert.Equal(t, 4*delay, observer.timeout())
}
