package consensus

import (
	"slices"
	"testing"
	"time"

	"github.com/bmizerany/assert"
)

func TestSilenceCountsOnlyWhileOurLoopRuns(t *testing.T) {
	e := newEngine(t)
	e.Tick(delay / 2)
	answerFrom(e, "b")
	e.Tick(time.Hour)
	assert.Equal(t, delay, e.Silence("b"))
	assert.Equal(t, 0, len(sent(e, Prepare)))
}

func TestTimeoutGrowsWithRoundTrip(t *testing.T) {
	e := newEngine(t)
	e.require(2)
	for now := time.Duration(0); now < 20*delay; now += 10 * time.Millisecond {
		e.Tick(now)
		for _, id := range []string{"b", "c"} { // round trips of three revocation delays
			e.Step(Message{Kind: Status, From: id, To: "a", Sent: e.now, Echo: e.now - 3*delay})
		}
		if now > 5*delay && now < 8*delay {
			assert.Equal(t, 0, len(sent(e, Prepare)))
		}
		e.Ready()
	}
	assert.T(t, e.timeout() >= 6*delay)
}

// All voters wait for one instance, and many others above it are decided. With too short a timeout, two voters revoke the instance again and
// again, and neither leaves the other enough time.
func TestRoundTripIsMeasuredWhileAllWaitForOneInstance(t *testing.T) {
	e := newEngine(t)
	e.require(5000)
	for range 10 {
		e.Tick(e.now + 3*delay)
		e.Step(Message{Kind: Status, From: "b", To: "a", Sent: e.now, Echo: e.now - 3*delay})
	}
	assert.T(t, e.timeoutFor(e.peer("b")) >= 6*delay)
}

func TestPeers(t *testing.T) {
	e := newEngine(t)
	e.Tick(delay / 2)
	e.Step(Message{Kind: Status, From: "c", To: "a", Applied: 7, Sent: e.now, Echo: e.now - delay/10})
	e.Step(Message{Kind: Status, From: "c", To: "a", Applied: 6, Sent: e.now - 1}) // delivered late
	e.Step(Message{Kind: Status, From: "x", To: "a", Applied: 5, Sent: e.now})
	e.Tick(delay)
	assert.Equal(t, []Peer{
		{ID: "b", Voter: true, Silence: delay},
		{ID: "c", Voter: true, Applied: 7, RoundTrip: delay / 10, Silence: delay * 6 / 10},
		{ID: "x", Applied: 5, Silence: delay / 2},
	}, slices.Collect(e.Peers()))
	assert.Equal(t, delay, e.Silence("b"))
	assert.Equal(t, 0.0, testing.AllocsPerRun(10, func() {
		for range e.Peers() {
		}
	}))
}

func TestSuspicionEndsWithEchoOfLaterStatus(t *testing.T) {
	e := newEngine(t)
	e.Tick(delay / 2)
	e.Suspect("c")
	answerFrom(e, "c") // it was sent before the link was closed
	assert.T(t, e.timedOut(e.peer("c")))
	e.Tick(delay)
	answerFrom(e, "c")
	assert.T(t, !e.timedOut(e.peer("c")))
}

// A host that stood still answers late. That must not extend its timeout for long.
func TestTimeoutRecoversAfterAPause(t *testing.T) {
	e := newEngine(t)
	e.Tick(delay)
	for range 40 {
		e.Tick(e.now + delay)
	}
	for range 10 { // messages that were queued while b stood still
		e.Tick(e.now + delay/4)
		e.Step(Message{Kind: Status, From: "b", To: "a", Sent: e.now, Echo: e.now - 35*delay})
	}
	assert.T(t, e.timeoutFor(e.peer("b")) > 10*delay)
	for range 80 { // b answers at once for two seconds, and our clock steps
		e.Tick(e.now + delay/4)
		e.Step(Message{Kind: Status, From: "b", To: "a", Sent: e.now, Echo: e.now - delay/4, Held: delay/4 + 1})
	}
	assert.Equal(t, delay, e.timeoutFor(e.peer("b")))
}

// A host that was stopped for long first answers what was sent meanwhile. That must not extend its timeout at all.
func TestStopIsNoRoundTrip(t *testing.T) {
	e := newEngine(t)
	for range 10 {
		e.Tick(e.now + delay/4)
		answerFrom(e, "b")
	}
	stopped := e.now
	for range 60 {
		e.Tick(e.now + delay/4)
	}
	for k := range 10 {
		e.Tick(e.now + delay/4)
		e.Step(Message{Kind: Status, From: "b", To: "a", Sent: e.now, Echo: stopped + time.Duration(k+1)*delay/4})
		assert.Equal(t, delay, e.timeoutFor(e.peer("b")))
	}
}

// A voter sees a majority as long as enough other voters answer.
func TestMajoritySilenceOfVoter(t *testing.T) {
	e := newEngine(t)
	for range 20 {
		e.Tick(e.now + delay/4)
		answerFrom(e, "b")
	}
	assert.T(t, e.MajoritySilence() <= delay, e.MajoritySilence())
	for range 80 {
		e.Tick(e.now + delay/4)
	}
	assert.T(t, e.MajoritySilence() >= 10*delay, e.MajoritySilence())
}

// While the voters change, there is no majority unless those from before have one, too.
func TestMajoritySilenceWhileVotersChange(t *testing.T) {
	e := newEngine(t)
	skipUpTo(e, 1)
	e.Ready()
	e.Applied(1, []string{"a", "d", "e"})
	answered := func(by ...string) time.Duration {
		for range 80 {
			e.Tick(e.now + delay/4)
			for _, id := range by {
				answerFrom(e, id)
			}
		}
		return e.MajoritySilence()
	}
	assert.T(t, answered("d", "e") >= 10*delay)
	assert.T(t, answered("b", "d") <= delay)
	assert.T(t, answered("b", "c") >= 10*delay)
}

// heartbeatTimes returns when e sends heartbeats to b, from now until then, if Tick is called only when NextTick
// says.
func heartbeatTimes(e *Engine, until time.Duration) (at []time.Duration) {
	for e.lastTick < until {
		e.Tick(e.lastTick + e.NextTick())
		for _, m := range sent(e, Status) {
			if m.To == "b" {
				at = append(at, e.lastTick)
			}
		}
	}
	return at
}

func TestQuiescentVoterSendsFewerHeartbeats(t *testing.T) {
	e := newEngine(t)
	n := len(heartbeatTimes(e, delay-1))
	assert.T(t, n >= 3 && n <= 4, n)
	n = len(heartbeatTimes(e, 11*delay)) // hibernating
	assert.T(t, n >= 10 && n <= 11, n)
	assert.Equal(t, nil, e.Propose(1, []byte("x"))) // nobody answers, so it is not quiescent
	e.Ready()
	assert.T(t, len(heartbeatTimes(e, e.lastTick+3*delay)) >= 11)
}

// An idle host should not wake up for each heartbeat separately.
func TestQuiescentVotersSendHeartbeatsTogether(t *testing.T) {
	e := newEngine(t)
	e.Tick(1)
	assert.Equal(t, 2, len(sent(e, Status)))
	e.Tick(delay / 10)
	answerFrom(e, "b") // too early
	assert.Equal(t, 0, len(sent(e, Status)))
	e.Tick(delay / 4)
	answerFrom(e, "b")
	assert.Equal(t, 2, len(sent(e, Status)))
	answerFrom(e, "c") // a reply to our heartbeat causes no other one
	assert.Equal(t, 0, len(sent(e, Status)))
	assert.Equal(t, delay/3, e.NextTick())
}

// An engine that wakes up gives the others time to answer, except those that did not answer while it hibernated.
func TestVoterSilentDuringHibernationTimesOut(t *testing.T) {
	e := newEngine(t)
	until := func(last int, heard ...string) {
		for e.now < time.Duration(last)*delay {
			e.Tick(e.lastTick + delay)
			for _, id := range heard {
				answerFrom(e, id)
			}
			e.Ready()
		}
		assert.T(t, e.hibernating())
	}
	until(5, "b", "c")
	until(8, "c")
	assert.T(t, !e.timedOut(e.peer("b")))
	until(20, "c")
	assert.T(t, e.timedOut(e.peer("b")))
	assert.T(t, !e.timedOut(e.peer("c")))
}

// No live voter times out, whatever the latency and the offset between the heartbeats, idle or not.
func TestLiveVotersDoNotTimeOut(t *testing.T) {
	for _, oneWay := range []time.Duration{0, delay / 25, delay / 20, delay / 10, delay / 5, delay / 4, delay / 3, delay / 2, delay} {
		for offset := time.Duration(0); offset < delay/3; offset += delay / 30 {
			testNoFalseTimeout(t, oneWay, offset)
		}
	}
}

func testNoFalseTimeout(t *testing.T, oneWay, offset time.Duration) {
	a, b := newEngine(t, "a", "b"), newEngine(t, "a", "b")
	b.id = "b"
	b.restart(Founding("a", "b"))
	engines := map[string]*Engine{"a": a, "b": b}
	onTheWay := map[time.Duration][]Message{}
	for now := time.Duration(1); now < 60*delay; now += delay / 100 {
		if now > 30*delay && now%(7*delay) < delay/100 {
			a.Tick(now)
			assert.Equal(t, nil, a.Propose(uint64(now), nil))
		}
		for _, e := range []*Engine{a, b} {
			arrived := slices.DeleteFunc(slices.Clone(onTheWay[now]), func(m Message) bool { return m.To != e.id })
			if e == b && now < offset || len(arrived) == 0 && e.lastTick > 0 && now < e.lastTick+e.NextTick() && len(e.proposer.pending) == 0 {
				continue
			}
			e.Tick(now)
			for _, m := range arrived {
				engines[m.To].Step(m)
			}
			r := e.Ready()
			for _, d := range r.Decisions {
				e.Applied(d.Instance, nil)
			}
			due := now + max(oneWay, delay/100)/(delay/100)*(delay/100)
			onTheWay[due] = append(onTheWay[due], r.Messages...)
		}
		if p, q := a.peer("b"), b.peer("a"); now > 20*delay {
			assert.T(t, a.lastTick < now || !a.timedOut(p), oneWay, offset, now, a.now-p.lastAck)
			assert.T(t, b.lastTick < now || !b.timedOut(q), oneWay, offset, now, b.now-q.lastAck)
		}
	}
	assert.T(t, a.counters.Fills+b.counters.Fills == 0, oneWay, offset)
	assert.T(t, a.LastApplied() > 3)
}
