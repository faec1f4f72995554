package consensus

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/bmizerany/assert"
)

func TestPrepareIsResentToVotersThatDidNotAnswer(t *testing.T) {
	e := newEngine(t, "a", "b", "c", "d", "e")
	e.require(1) // owned by b
	assert.Equal(t, 4, len(sentDuring(e, 0, 2*delay, Prepare, "c", "d")))
	r := e.ownerWatchOf("b").revocation
	e.Step(Message{Kind: Promise, From: "c", To: "a", Owner: "b", Range: r.span(), Ballot: r.ballot})
	var to []string
	for _, m := range sentDuring(e, 2*delay, 3*delay, Prepare, "c", "d") {
		assert.Equal(t, r.span(), m.Range)
		to = append(to, m.To)
	}
	assert.Equal(t, []string{"b", "d", "e"}, to)
}

func TestYieldsOncePerBallot(t *testing.T) {
	e := newEngine(t)
	e.Tick(delay)
	prepare := Message{Kind: Prepare, From: "c", To: "a", Owner: "b", Range: one(1), Ballot: 5}
	e.Step(prepare)
	held := e.ownerWatchOf("b").retryAt
	assert.T(t, held > e.now)
	for range 5 {
		e.Tick(e.lastTick + delay/4)
		e.Step(prepare)
	}
	assert.Equal(t, held, e.ownerWatchOf("b").retryAt)
	prepare.Ballot = 8
	e.Step(prepare)
	assert.T(t, e.ownerWatchOf("b").retryAt > held)
}

func TestRejectedRevocationBacksOff(t *testing.T) {
	e := newEngine(t)
	e.require(1)
	var pauses []time.Duration
	now := time.Duration(0)
	for ballot := uint64(0); len(pauses) < 6; {
		now += 10 * time.Millisecond
		assert.T(t, now < time.Minute, pauses)
		e.Tick(now)
		answerFrom(e, "c")
		for _, m := range sent(e, Prepare) {
			if m.Owner == "b" && m.Ballot > ballot {
				ballot = m.Ballot
				e.Step(Message{Kind: Reject, From: "c", To: "a", Owner: "b", Range: one(1), Ballot: ballot + 2})
				pauses = append(pauses, e.ownerWatchOf("b").retryAt-e.now)
				break
			}
		}
	}
	assert.T(t, pauses[0] > 0 && pauses[5] > 4*pauses[0], pauses)
}

func TestPrepareAtLowerBallotDoesNotStopRevocation(t *testing.T) {
	e := newEngine(t)
	e.require(1)
	sentDuring(e, 0, 2*delay, Prepare, "c")
	revocation := e.ownerWatchOf("b").revocation
	assert.T(t, revocation != nil)
	e.Step(Message{Kind: Prepare, From: "c", To: "a", Owner: "b", Range: one(1), Ballot: revocation.ballot - 1})
	assert.T(t, e.ownerWatchOf("b").revocation == revocation)
}

func TestRevocationEndsWhereVotersChange(t *testing.T) {
	e := newEngine(t)
	skipUpTo(e, 1)
	e.Ready()
	e.Applied(1, []string{"a", "aa", "b"}) // from 17 on, which b owns before and after the change
	e.require(17)
	spans := map[Range]bool{}
	for _, m := range sentDuring(e, 0, 2*delay, Prepare, "c", "aa") {
		if m.Owner == "b" {
			spans[m.Range] = true
		}
	}
	assert.Equal(t, map[Range]bool{{4, 17}: true}, spans)
}

// A ballot is used once for each instance, but may be used again for others. So a late promise can have the ballot
// of the present revocation.
func TestPromiseForEarlierRevocationIsIgnored(t *testing.T) {
	e := newEngine(t)
	assert.Equal(t, nil, e.Propose(1, nil))
	prepares := sentDuring(e, delay, 3*delay, Prepare, "b")
	assert.T(t, len(prepares) > 0)
	m := Message{Kind: Promise, From: "b", To: "a", Owner: prepares[0].Owner, Range: prepares[0].Range, Ballot: prepares[0].Ballot}
	m.Range.Lo, m.Range.Hi = m.Range.Hi+2, m.Range.Hi+3
	assertIgnored(t, e, m)
	m.Range = prepares[0].Range
	e.Step(m)
	assert.Equal(t, 2, len(sent(e, Accept)))
}

// The sender may have been a voter of the applied instance, although it is none of those that we revoke. So it is
// not faulty.
func TestPromiseForAppliedInstanceIsIgnored(t *testing.T) {
	e := newRevokingEngine(t)
	r := e.ownerWatchOf("b").revocation
	assert.T(t, len(r.instances) > 1)
	skipUpTo(e, 3)
	applyAll(e)
	assertIgnored(t, e, Message{Kind: Promise, From: "z", Owner: "b", Range: one(1), Ballot: r.ballot})
}

// All voters answer, and the instances stay undecided: the voter that prepared them may be dead.
func TestBlockedInstanceIsRevokedAlthoughOwnerAnswers(t *testing.T) {
	e := newEngine(t)
	assert.Equal(t, nil, e.Propose(1, []byte("x"))) // at 3; 1 is b's and 2 is c's
	revoked := map[string]bool{}
	for now := time.Duration(0); now < 4*revokeEvenIfAlive*delay; now += 10 * time.Millisecond {
		e.Tick(now)
		answerFrom(e, "b")
		answerFrom(e, "c")
		for _, m := range sent(e, Prepare) {
			assert.T(t, now >= revokeEvenIfAlive*delay/2, now)
			revoked[m.Owner] = true
		}
	}
	assert.Equal(t, map[string]bool{"a": true, "b": true, "c": true}, revoked)
}

func TestVoterThatDoesNotReceiveIsRevoked(t *testing.T) {
	e := newEngine(t)
	e.require(2)
	var revoked []string
	for now := time.Duration(0); now < 3*delay; now += 10 * time.Millisecond {
		e.Tick(now)
		answerFrom(e, "b")
		e.Step(Message{Kind: Status, From: "c", To: "a", Sent: e.now}) // c sends and does not receive
		for _, m := range sent(e, Prepare) {
			revoked = append(revoked, m.Owner)
		}
	}
	assert.T(t, len(revoked) > 0)
	for _, owner := range revoked {
		assert.Equal(t, "c", owner)
	}
}

// Other voters say that the owner suggests batches, although we do not hear from it. Revoking its next instances
// would take them away from its batches.
func TestSuggestingOwnerIsNotRevokedAhead(t *testing.T) {
	for _, suggesting := range []bool{false, true} {
		e := newEngine(t)
		assert.Equal(t, nil, e.Propose(1, []byte("x")))
		e.Ready()
		if suggesting {
			e.peer("c").suggestedAt = 1
		}
		prepared := slices.DeleteFunc(sentDuring(e, delay/2, 2*delay, Prepare, "b"), func(m Message) bool { return m.Owner != "c" })
		assert.Equal(t, suggesting, prepared[0].Range.Hi <= 4, prepared[0])
	}
}

// A voter on a full link lost most of a window. Its next pulse moved the log so far that the voter could not vote any more.
func TestOnlyAnAbsentOwnerIsRevokedFarAhead(t *testing.T) {
	e, err := New(Config{ID: "a", FillDelay: delay, Rand: rand.New(rand.NewPCG(1, 1))}, Founding("a", "b", "c"))
	assert.Equal(t, nil, err)
	c := e.peer("c")
	e.now = (absence - 1) * delay
	assert.T(t, e.revokeUpTo(c) < DefaultWindow/16, e.revokeUpTo(c))
	e.now += delay
	assert.T(t, e.revokeUpTo(c) > DefaultWindow/2, e.revokeUpTo(c))
}

// A closed link is reason enough to revoke at once, but it is not evidence for an eviction.
func TestSuspectIsRevokedAtOnce(t *testing.T) {
	e := newEngine(t) // a is the next voter after c
	assert.Equal(t, nil, e.Propose(1, []byte("x")))
	e.Tick(1)
	assert.Equal(t, 0, len(sent(e, Prepare)))
	e.Suspect("c")
	prepared := sent(e, Prepare)
	assert.Equal(t, 2, len(prepared))
	assert.Equal(t, "c", prepared[0].Owner)
	assert.Equal(t, time.Duration(1), e.Silence("c"))
	e.Suspect("nobody")
	e.Suspect("a")
}

// Two voters that got in each other's way must not try again at the same moment.
func TestJitter(t *testing.T) {
	const d = 100 * time.Millisecond
	r, drawn := rand.New(rand.NewPCG(1, 1)), map[time.Duration]bool{}
	for range 100 {
		p := jitter(r, d)
		assert.T(t, p >= d/2 && p <= 3*d/2, p)
		drawn[p] = true
	}
	assert.T(t, len(drawn) > 50)
}

// A host may hang for a moment. The others wait for it only as long as an answer can take.
func TestVoterThatSaysNothingIsRevokedSoon(t *testing.T) {
	for _, row := range []struct {
		what    string
		trip    time.Duration
		speaks  bool // without an answer to our heartbeats
		revoked time.Duration
	}{
		{"it says nothing", delay / 100, false, delay * stallPercent / 100},
		{"its answers take longer", delay / 4, false, delay / 2},
		{"it says something", delay / 100, true, delay},
	} {
		e := newEngine(t, "a", "b", "c")
		e.Tick(row.trip)
		for _, id := range []string{"b", "c"} {
			for range 100 { // the mean deviation of the round trip becomes small
				e.Step(Message{Kind: Status, From: id, To: "a", Sent: e.now, Echo: e.now - row.trip, Held: 0})
				e.peer(id).measure(row.trip)
			}
		}
		e.Step(Message{Kind: Skip, From: "b", To: "a", Skip: Range{1, 5}})
		e.require(2) // owned by c, and a is the next voter after it
		began, now := e.now, e.now
		for ; len(sent(e, Prepare)) == 0 && now < began+2*delay; now += time.Millisecond {
			if row.speaks {
				e.Step(Message{Kind: Skip, From: "c", To: "a", Skip: Range{5, 6}})
			}
			e.Tick(now)
			e.Step(Message{Kind: Status, From: "b", To: "a", Sent: e.now, Echo: e.now - row.trip})
		}
		took := now - began
		assert.T(t, took >= row.revoked && took < row.revoked+5*time.Millisecond, row.what, took)
	}
}

// A voter that reaches only one other voter would take instances away from the owners that this one hears.
func TestVoterWithoutMajorityRevokesNobody(t *testing.T) {
	e := newEngine(t, "a", "b", "c", "d", "e")
	sentDuring(e, 0, 2*time.Second, Prepare, "b")
	e.require(5)
	assert.Equal(t, 0, len(sentDuring(e, 2*time.Second, 4*time.Second, Prepare, "b")))
	assert.NotEqual(t, 0, len(sentDuring(e, 4*time.Second, 4*time.Second+delay, Prepare, "b", "c")))
}

// b crashed just after an import. The answers of c waited behind the log that it pulled, and did not count as round trips. So
// the majority seemed lost, nobody revoked b, and all locks ended.
func TestVoterThatCatchesUpCountsForTheMajority(t *testing.T) {
	e := newEngineWith(t, Config{})
	during(e, time.Second, Status, "b", "c")
	skipUpTo(e, 2*farBehind)
	for _, d := range e.Ready().Decisions {
		e.Applied(d.Instance, nil)
	}
	answerLate := func(span time.Duration) {
		for range span / (delay / 4) {
			e.Tick(e.lastTick + delay/4)
			e.Step(Message{Kind: Status, From: "c", To: "a", Sent: e.now, Echo: e.now - 2*delay})
		}
	}
	e.Suspect("b")
	e.require(2*farBehind + 3)
	answerLate(time.Second)
	assert.T(t, e.hearsMajority(e.current()))
	assert.T(t, e.MajoritySilence() < delay, e.MajoritySilence())
	during(e, absence*delay, Status)
	assert.T(t, !e.hearsMajority(e.current()), "c is silent, too")
}

// A full queue makes the round trip to a voter seconds long. It still answers, but the others do not wait for it.
func TestSlowOwnerIsRevokedAfterTheTimeoutOfTheMajority(t *testing.T) {
	e := newEngine(t)
	began := 3 * time.Second
	for now := time.Duration(0); now < began+delay+delay/4; now += 10 * time.Millisecond {
		e.Tick(now)
		answerFrom(e, "b")
		e.Step(Message{Kind: Status, From: "c", To: "a", Sent: e.now, Echo: max(e.now-time.Second, 0)})
		if now == began {
			e.require(2) // owned by c, and a is the next voter after it
		}
	}
	assert.T(t, !e.timedOut(e.peer("c")))
	assert.T(t, e.ownerWatchOf("c").revocation != nil)
}
