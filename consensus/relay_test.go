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

func relayOf(from, to string, name Batch, source string) Message {
	return Message{Kind: Relay, From: from, To: to, Batch: name, Source: source}
}

// Four copies of 1 MB took longer on a thin uplink than release 1.5.0 had needed for its answer.
func TestMajorityRelaysTheBatchOfAThinOwner(t *testing.T) {
	e, name := newRelayingOwner(t), Batch{"a", 2, nil}
	acknowledge(e, "f", 2)
	assert.Equal(t, []Message{relayOf("a", "b", name, "f")}, sent(e, Relay), "f serves one voter at a time")
	acknowledge(e, "c", 2)
	assert.Equal(t, []Message{relayOf("a", "e", name, "c")}, sent(e, Relay))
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
	assert.Equal(t, []string{"b", "e"}, receiversOf(sent(e, Relay)))
	acknowledge(e, "e", 2)
	assert.Equal(t, []string{"b"}, receiversOf(during(e, maxBackoff+delay, Offer, fourOthers...)), "b does not reach its source")

	e = newRelayingOwner(t)
	assert.Equal(t, []string{"b", "e"}, receiversOf(during(e, maxBackoff+delay, Offer, "b", "e")), "the first two have crashed")
}

// Such a voter was the session leader. Its Pulls waited behind the next offers, and a session nearly ended.
func TestSilentVoterGetsARelayedBatchBeforeTheNextOne(t *testing.T) {
	e := newRelayingOwner(t)
	acknowledge(e, "f", 2)
	acknowledge(e, "c", 2)
	e.Ready()
	acknowledge(e, "e", 2)
	during(e, time.Second, Status, fourOthers...)
	assert.Equal(t, 0, len(during(e, 3*delay, Suggest, "c", "e", "f")), "b may have lost a heartbeat")
	assert.Equal(t, []string{"b"}, receiversOf(during(e, 3*delay, Offer, "c", "e", "f")))
	assert.Equal(t, 1, len(e.proposer.inFlight))
}

func TestOwnerWaitsAsLongForTheSecondHopAsForTheFirst(t *testing.T) {
	const hop = 2 * maxRoundTrip
	e := newRelayingOwner(t)
	duringUpload(e, hop, Status, fourOthers...)
	acknowledge(e, "f", 2)
	acknowledge(e, "c", 2)
	assert.Equal(t, 0, len(duringUpload(e, hop-delay, Suggest, fourOthers...)))
	assert.Equal(t, 0, len(duringUpload(e, 2*delay, Offer, fourOthers...)), "a copy would arrive even later")
	assert.Equal(t, 1, len(e.proposer.inFlight))
}

func TestSourceRelaysWhatItKeeps(t *testing.T) {
	e, b := newKeepingEngine(t), largeBatch("b", 1)
	offerTo(e, "b", b)
	e.Step(relayOf("c", "a", Batch{"b", 2, nil}, "a"))
	e.Step(relayOf("c", "a", nameOf(b), "a"))
	assert.Equal(t, []Message{{Kind: Offer, From: "a", To: "c", Batch: b}}, sent(e, Offer))
}

// newRelayReceiver returns an engine that has asked c for a batch of b.
func newRelayReceiver(t *testing.T, b Batch) *Engine {
	t.Helper()
	e := newKeepingEngine(t)
	e.Step(relayOf("b", "a", nameOf(b), "c"))
	assert.Equal(t, []Message{relayOf("a", "c", nameOf(b), "c")}, sent(e, Relay))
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

func TestRelayIsPassedOnAtMostOnce(t *testing.T) {
	e, name := newKeepingEngine(t), Batch{"b", 1, nil}
	assertDropped(t, e, relayOf("c", "a", name, "b"))
	assertDropped(t, e, relayOf("b", "a", name, "a"))
	assertDropped(t, e, relayOf("b", "a", name, ""))
	assertDropped(t, e, relayOf("b", "a", largeBatch("b", 1), "c"))
	assertDropped(t, e, relayOf("c", "a", Batch{}, "a"))
}
