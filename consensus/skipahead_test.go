package consensus

import (
	"testing"
	"time"

	"github.com/bmizerany/assert"
)

// skipAheadAfterSuggestions makes b suggest n batches, one in each step. It returns how far e has then skipped
// beyond the last one.
func skipAheadAfterSuggestions(e *Engine, n int, step time.Duration) (ahead uint64) {
	i := e.highestSuggested
	for k := range n {
		e.Tick(e.now + step)
		for _, p := range e.peers { // the round trips stay as they are
			e.Step(Message{Kind: Status, From: p.id, To: "a", Sent: e.now, Echo: e.now - p.srtt, RoundTrip: p.majorityTrip})
		}
		if i++; i%3 != 1 {
			i += (4 - i%3) % 3 // b's next instance
		}
		e.Step(Message{Kind: Suggest, From: "b", To: "a", Owner: "b", Range: one(i), Batch: Batch{Proposer: "b", Seq: uint64(k + 1)}})
		e.Step(Message{Kind: Skip, From: "c", To: "a", Skip: Range{1, i + 1}})
		applyAll(e)
	}
	return e.proposer.next - min(e.proposer.next, i)
}

// setRoundTrips makes b and c answer e after the time mine. They report theirs as their own round trip to a
// majority.
func setRoundTrips(e *Engine, mine, theirs time.Duration) {
	for range 60 { // until the old measurements have no effect
		e.Tick(e.now + delay/4)
		for _, id := range []string{"b", "c"} {
			e.Step(Message{Kind: Status, From: id, To: "a", Sent: e.now, Echo: e.now - mine, RoundTrip: theirs})
		}
		e.Ready()
	}
}

// Observers may still have a former voter as their upstream. They must learn that it has no majority.
func TestMajorityRoundTripOfNonVoter(t *testing.T) {
	voter, observer := newEngine(t, "a"), newEngine(t, "b")
	assert.Equal(t, time.Duration(1), voter.majorityRoundTrip())
	assert.Equal(t, time.Duration(0), observer.majorityRoundTrip())
}

func TestIdleVoterSkipsAheadByTheSuggestRate(t *testing.T) {
	ahead := func(n int, step time.Duration) uint64 {
		return skipAheadAfterSuggestions(newEngineWith(t, Config{}), n, step)
	}
	seldom, often, always := ahead(5, 10*delay), ahead(500, delay/20), ahead(20000, delay/2000)
	assert.T(t, seldom >= 3 && seldom <= 3*8, seldom)
	assert.T(t, often >= 3*2*20, often) // at least the suggestions of two fill delays, however much of the skip-ahead is used up
	assert.T(t, always >= minSkipAhead(DefaultWindow/2) && always <= DefaultWindow/2+3, always)
}

func TestFastWritingVoterDoesNotSkipAhead(t *testing.T) {
	e := newEngineWith(t, Config{})
	setRoundTrips(e, delay/100, delay/100)
	assert.Equal(t, nil, e.Propose(1, []byte("x")))
	e.Ready()
	assert.T(t, !e.slow && skipAheadAfterSuggestions(e, 10, delay/100) <= 1)
}

func TestVoterIsNotSlowByAMillisecond(t *testing.T) {
	e := newEngineWith(t, Config{})
	setRoundTrips(e, delay/50, 1)
	assert.T(t, e.roundTrip > slowFactor && !e.slow)
}

func TestSlowWritingVoterSkipsAhead(t *testing.T) {
	e := newEngineWith(t, Config{})
	setRoundTrips(e, delay/4, delay/20)
	assert.T(t, e.slow)
	assert.Equal(t, nil, e.Propose(1, []byte("x")))
	messages := e.Ready().Messages
	suggested := messages[0].Range.Lo
	skip := messages[len(messages)-1]
	assert.Equal(t, Suggest, messages[0].Kind)
	assert.Equal(t, Skip, skip.Kind)
	assert.T(t, skip.Skip.Lo == suggested+1 && skip.Skip.Hi > suggested+3, skip)
	assert.T(t, skipAheadAfterSuggestions(e, 50, delay/50) > 3)
}

// A slow and idle voter skips further ahead than a fast and idle one. Otherwise the next batch of the fast one
// would wait for it.
func TestSlowIdleVoterSkipsFurthest(t *testing.T) {
	slow, fast := newEngineWith(t, Config{}), newEngineWith(t, Config{})
	setRoundTrips(slow, delay/4, delay/20)
	setRoundTrips(fast, delay/20, delay/20)
	for heard := range 100 {
		slow.suggestRate.count, fast.suggestRate.count = heard, heard
		least, most := minSkipAhead(slow.skipAhead()), fast.skipAhead()
		assert.T(t, least > most, heard, least, most)
	}
}

// In a quiet cluster, a very distant voter does not skip so far that it seems to be catching up.
func TestQuietDistantVoterIsNotFarBehind(t *testing.T) {
	e := newEngineWith(t, Config{})
	setRoundTrips(e, 10*delay, delay/20)
	assert.T(t, e.slow && !isFarBehind(0, e.skipAhead()), e.skipAhead())
}

// How far our own batches jump ahead depends on the suggest rate. If they counted, it would keep rising.
func TestOwnSuggestionsDoNotRaiseSuggestRate(t *testing.T) {
	e := newEngineWith(t, Config{})
	setRoundTrips(e, delay/4, delay/20)
	before := e.skipAhead()
	for n := range uint64(100) {
		assert.Equal(t, nil, e.Propose(n, []byte("x")))
		e.Ready()
		e.Step(Message{Kind: Skip, From: "b", To: "a", Skip: Range{1, e.highestSuggested}})
		e.Step(Message{Kind: Skip, From: "c", To: "a", Skip: Range{1, e.highestSuggested}})
		e.Step(Message{Kind: Accepted, From: "b", To: "a", Owner: "a", Range: one(e.highestSuggested)})
		applyAll(e)
	}
	e.proposer.busyUntil = 0
	assert.Equal(t, before, e.skipAhead())
}
