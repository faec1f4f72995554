package consensus

import (
	"slices"
	"testing"
	"time"

	"github.com/bmizerany/assert"
)

var fourOthers = []string{"b", "c", "e", "f"}

// decideAfter lets the only offered batch arrive at the voters after a time, in their order, and decides it.
func decideAfter(t *testing.T, e *Engine, took time.Duration, voters ...string) {
	t.Helper()
	s := e.proposer.offered[0]
	duringUpload(e, took, Status, fourOthers...)
	for _, id := range voters {
		acknowledge(e, id, s.batch.Seq)
		duringUpload(e, delay/4, Status, fourOthers...)
	}
	e.Step(Message{Kind: Decided, From: "b", To: "a", Owner: "a", Range: one(s.instance), Batch: s.batch})
	assert.Equal(t, 0, len(e.proposer.offered)+len(e.proposer.inFlight))
}

// newThinOwner returns an engine whose first batch has taken so long. It has reached f and c first.
func newThinOwner(t *testing.T, took time.Duration) *Engine {
	t.Helper()
	e := newKeepingEngine(t, "a", "b", "c", "e", "f")
	assert.Equal(t, fourOthers, receiversOf(proposeLarge(t, e, lagging)))
	decideAfter(t, e, took, "f", "c", "b", "e")
	return e
}

// newRelayingOwner returns an engine that has offered its batch 2 to f and c.
func newRelayingOwner(t *testing.T) *Engine {
	t.Helper()
	e := newThinOwner(t, 3*time.Second)
	assert.Equal(t, []string{"c", "f"}, receiversOf(proposeLarge(t, e, lagging)))
	return e
}

func receiversOf(messages []Message) (ids []string) {
	for _, m := range messages {
		ids = append(ids, m.To)
	}
	slices.Sort(ids)
	return ids
}

func relayOf(to string, name Batch, source, receiver string) Message {
	return Message{Kind: Relay, From: name.Proposer, To: to, Batch: name, Source: source, Receiver: receiver}
}

// relaysOf returns the messages with which engine a has its batch 2 relayed.
func relaysOf(source, receiver string) []Message {
	name := Batch{"a", 2, nil}
	return []Message{relayOf(receiver, name, source, receiver), relayOf(source, name, source, receiver)}
}

// Four copies of 1 MB took longer on a thin uplink than release 1.5.0 had needed for its answer.
func TestMajorityRelaysTheBatchOfAThinOwner(t *testing.T) {
	e := newRelayingOwner(t)
	acknowledge(e, "f", 2)
	assert.Equal(t, relaysOf("f", "b"), sent(e, Relay), "f serves one voter at a time")
	acknowledge(e, "c", 2)
	assert.Equal(t, relaysOf("c", "e"), sent(e, Relay))
	assert.Equal(t, 0, len(duringUpload(e, 2*maxBackoff, Offer, "b", "e")))
	acknowledge(e, "b", 2)
	assert.Equal(t, 0, len(sent(e, Suggest)), "e would lag")
	acknowledge(e, "e", 2)
	assert.Equal(t, 4, len(sent(e, Suggest)))
}

func TestBatchIsOfferedToAllUnlessRelaysCanHelp(t *testing.T) {
	assert.Equal(t, fourOthers, receiversOf(proposeLarge(t, newThinOwner(t, delay), lagging)), "the links are fast")
	assert.Equal(t, fourOthers, receiversOf(proposeLarge(t, newThinOwner(t, 3*time.Second), maxLagBytes)), "we would not wait")

	e := newThinOwner(t, 3*time.Second)
	e.AllowNames(func(id string) bool { return id != "e" })
	assert.Equal(t, []string{"b", "c", "f"}, receiversOf(proposeLarge(t, e, lagging)), "e runs an earlier release")

	e = newThinOwner(t, 3*time.Second)
	e.Suspect("f")
	assert.Equal(t, []string{"b", "c"}, receiversOf(proposeLarge(t, e, lagging)), "f has crashed")
}

// If the thin links are those of the receivers, the second hop only adds its time.
func TestSlowerRouteIsRarelyTried(t *testing.T) {
	const direct, relayed = time.Second, 2 * time.Second
	e := newThinOwner(t, direct)
	var tried []int
	for k := range 50 {
		took := direct
		if len(proposeLarge(t, e, lagging)) < len(fourOthers) {
			took = relayed
			tried = append(tried, k)
		}
		decideAfter(t, e, took, "f", "c", "b", "e")
	}
	assert.T(t, len(tried) == 2 && tried[1] > 40, tried)
}

// A fast source must not make its receivers look like a fast majority, or every other batch would go to all voters.
func TestRelayIsNoSampleOfOurLink(t *testing.T) {
	e := newRelayingOwner(t)
	for range 3 {
		decideAfter(t, e, time.Second, "f", "c", "b", "e")
		assert.Equal(t, []string{"c", "f"}, receiversOf(proposeLarge(t, e, lagging)))
	}
}

// The rate of our own link says nothing about that of a source.
func TestRelayIsNeverExpectedInTime(t *testing.T) {
	e := newRelayingOwner(t)
	for _, id := range []string{"b", "e"} {
		e.peer(id).upload.sampleTook = time.Millisecond
	}
	acknowledge(e, "f", 2)
	acknowledge(e, "c", 2)
	assert.Equal(t, 0, len(sent(e, Suggest)))
}

func TestNoOfferPassesARelayedBatch(t *testing.T) {
	e := newRelayingOwner(t)
	acknowledge(e, "f", 2)
	assert.Equal(t, 0, len(proposeLarge(t, e, lagging)))
	assert.Equal(t, 1, len(e.proposer.offered))
}

func TestOwnerOffersItselfWhatIsNotRelayed(t *testing.T) {
	e := newRelayingOwner(t)
	acknowledge(e, "f", 2)
	acknowledge(e, "c", 2)
	assert.Equal(t, fourOthers, receiversOf(sent(e, Relay)))
	acknowledge(e, "e", 2)
	assert.Equal(t, []string{"b"}, receiversOf(during(e, maxBackoff+delay, Offer, fourOthers...)), "b does not reach its source")

	e = newRelayingOwner(t)
	assert.Equal(t, []string{"b", "e"}, receiversOf(during(e, maxBackoff+delay, Offer, "b", "e")), "the first two have crashed")
}

// A voter seemed silent and missed a batch. It was the session leader, and a session nearly ended.
func TestRelayIsAwaitedAtAVoterThatLosesHeartbeats(t *testing.T) {
	e := newRelayingOwner(t)
	acknowledge(e, "f", 2)
	acknowledge(e, "c", 2)
	e.Ready()
	acknowledge(e, "e", 2)
	during(e, time.Second, Status, fourOthers...)
	assert.Equal(t, 0, len(during(e, 3*delay, Suggest, "c", "e", "f")))
	assert.Equal(t, relaysOf("e", "b"), during(e, 3*delay, Relay, "c", "e", "f"), "its first source may have crashed")

	// Its Pull must not take the relay for an offer that is still on its way.
	e.Step(Message{Kind: Pull, From: "b", To: "a", Range: one(e.proposer.inFlight[0].instance)})
	assert.Equal(t, []string{"b"}, receiversOf(sent(e, Offer)))
}

// After a stop of 3 seconds, a voter lagged for 3 more, because it got its batches over the thin link of their owner.
func TestBatchIsRelayedToASilentVoter(t *testing.T) {
	e := newRelayingOwner(t)
	duringUpload(e, time.Second, Status, "c", "e", "f")
	acknowledge(e, "f", 2)
	acknowledge(e, "c", 2)
	assert.Equal(t, relaysOf("f", "e"), sent(e, Relay))
	acknowledge(e, "e", 2)
	assert.Equal(t, relaysOf("e", "b"), sent(e, Relay))
	assert.Equal(t, 1, len(e.proposer.inFlight))
}

func TestOwnerWaitsAsLongForTheSecondHopAsForTheFirst(t *testing.T) {
	const hop = 2 * maxRoundTrip
	e := newRelayingOwner(t)
	duringUpload(e, hop, Status, fourOthers...)
	acknowledge(e, "f", 2)
	acknowledge(e, "c", 2)
	assert.Equal(t, 0, len(duringUpload(e, hop-delay, Suggest, fourOthers...)))
	assert.T(t, len(duringUpload(e, 2*delay, Suggest, fourOthers...)) > 0)
}

func TestSourceRelaysWhatItKeeps(t *testing.T) {
	e, b := newKeepingEngine(t), largeBatch("b", 1)
	offerTo(e, "b", b)
	e.Step(relayOf("a", Batch{"b", 2, nil}, "a", "c"))
	e.Step(relayOf("a", nameOf(b), "a", "unknown"))
	e.Step(relayOf("a", nameOf(b), "a", "c"))
	assert.Equal(t, []Message{{Kind: Offer, From: "a", To: "c", Batch: b}}, sent(e, Offer))
}

// newRelayReceiver returns an engine to which c is to relay a batch of b.
func newRelayReceiver(t *testing.T, b Batch) *Engine {
	t.Helper()
	e := newKeepingEngine(t)
	e.Step(relayOf("a", nameOf(b), "c", "a"))
	return e
}

func reportsReceiving(e *Engine, to string) bool {
	e.Ready()
	e.sendStatus(to, false)
	return sent(e, Status)[0].Receiving
}

func TestReceiverReportsARelayToTheOwner(t *testing.T) {
	b := largeBatch("b", 1)
	e := newRelayReceiver(t, b)
	e.Arriving("c")
	assert.Equal(t, true, reportsReceiving(e, "b"))
	offerTo(e, "c", b)
	acks := sent(e, Status)
	assert.Equal(t, []string{"b"}, receiversOf(acks))
	assert.Equal(t, []uint64{1}, acks[0].Kept)
}

func TestOffersOfTheSourceDoNotHideALostRequest(t *testing.T) {
	e := newRelayReceiver(t, largeBatch("b", 1))
	offerTo(e, "c", largeBatch("c", 1))
	e.Arriving("c")
	assert.Equal(t, false, reportsReceiving(e, "b"))
}

func TestBatchThatIsBeingRelayedIsNotPulled(t *testing.T) {
	e := newRelayReceiver(t, largeBatch("b", 1))
	e.Arriving("c")
	suggestByName(e, 1, 1)
	pulls := during(e, 2*delay, Pull, "b", "c")
	assert.T(t, len(pulls) > 0 && !slices.ContainsFunc(pulls, func(m Message) bool { return !m.Short }), pulls)
}

func TestInvalidRelayIsDropped(t *testing.T) {
	e, name := newKeepingEngine(t), Batch{"b", 1, nil}
	assertDropped(t, e, relayOf("a", name, "b", "c"))
	assertDropped(t, e, relayOf("a", name, "a", "a"))
	assertDropped(t, e, relayOf("a", largeBatch("b", 1), "a", "c"))
	assertDropped(t, e, Message{Kind: Relay, From: "c", To: "a", Batch: name, Source: "a", Receiver: "c"})
}
