package consensus

import (
	"slices"
	"time"
)

// On a slow link, a large message takes longer than any timeout, and all that we send later waits behind it. A copy would only make that
// wait longer. Links keep the order of messages. So the message has arrived, or is lost, when its receiver echoes a later Status.
const (
	largeMessage = 32 << 10 // bytes of mutations; at 10 Mbit/s, four of them take the default fill delay
	maxInTransit = 64       // large messages that we remember for each voter

	// arrivalGap is how many fill delays may pass between two parts of a message. TCP needs that long to repeat a lost packet.
	arrivalGap = 5

	// lateGrace is how long we wait for an instance of a voter whose large batch has come too late. Its next attempt must be able to win.
	lateGrace = 2 * time.Second
)

// A transit is a large message that may still be on its way.
type transit struct {
	kind     Kind
	instance uint64
	ballot   uint64
	sentAt   time.Duration
}

// isInTransit reports whether m repeats a large message that may still be on its way to a voter. If not, it notes that m is sent now.
func (e *Engine) isInTransit(m *Message) bool {
	if m.bytes() < largeMessage {
		return false
	}
	p := e.peer(m.To)
	if p == nil {
		return false
	}
	p.inTransit = slices.DeleteFunc(p.inTransit, func(t transit) bool { return t.sentAt < p.lastAck })
	for _, t := range p.inTransit {
		if t.kind == m.Kind && t.instance == m.Range.Lo && t.ballot == m.Ballot {
			return true
		}
	}
	if len(p.inTransit) == maxInTransit {
		p.inTransit = slices.Delete(p.inTransit, 0, 1)
	}
	p.inTransit = append(p.inTransit, transit{m.Kind, m.Range.Lo, m.Ballot, e.now})
	return false
}

// isBlocked reports whether our heartbeats to p wait behind a large message, as far as we can tell.
func (e *Engine) isBlocked(p *peer) bool {
	return p != nil && len(p.inTransit) > 0 && p.inTransit[len(p.inTransit)-1].sentAt >= p.lastAck && e.timedOut(p)
}

// isCongested reports whether large messages of ours keep us from reaching a majority of the voters. A Prepare would wait behind them, and
// then take instances away from owners that have never been silent. A batch that has lost its instance would lose the next one, too.
func (e *Engine) isCongested(voters *voterSet) bool {
	blocked := 0
	for _, v := range voters.ids {
		if e.isBlocked(e.peer(v)) {
			blocked++
		}
	}
	return len(voters.ids)-blocked < voters.quorum()
}

// farInstance returns where a large batch is proposed again. It is near the end of the window, so that the batch arrives before the other
// voters need its instance. The rest of the window still has an instance of each voter.
func (e *Engine) farInstance() uint64 {
	return e.window.end() - min(e.window.size, max(e.window.size/16, MaxVoters))
}

// noteLateness records whether a Suggest with a large batch has come after the decision of its instance.
func (e *Engine) noteLateness(m *Message) {
	p := e.peer(m.From)
	if p == nil || m.bytes() < largeMessage {
		return
	}
	p.lateUntil = 0
	if inst := e.window.at(m.Range.Lo); m.Range.Lo <= e.window.applied || inst != nil && inst.learner.decided {
		p.lateUntil = e.now + maxRoundTrip
	}
}

// isLate reports whether p is probably sending a large batch again, because that has come too late. p may be nil.
func (e *Engine) isLate(p *peer) bool { return p != nil && e.now < p.lateUntil && !p.linkClosed() }

// bytes returns the size of all mutations in m.
func (m *Message) bytes() int {
	n := m.Batch.bytes()
	for k := range m.Votes {
		n += m.Votes[k].Batch.bytes()
	}
	for k := range m.Batches {
		n += m.Batches[k].bytes()
	}
	return n
}

// Arriving reports that a part of a message from the voter id has arrived. A caller whose links may be slow should call it while that goes
// on. The engine then does not ask other voters for what may be in that message.
func (e *Engine) Arriving(id string) {
	if p := e.peer(id); p != nil {
		p.arrivingUntil = e.now + arrivalGap*e.cfg.FillDelay
	}
}

// awaitsAnswer reports whether the answer to a Pull may be arriving. It comes before the echo of any later Status.
func (e *Engine) awaitsAnswer() bool {
	return slices.ContainsFunc(e.peers, func(p *peer) bool {
		return e.now < p.arrivingUntil && p.pulledAt > 0 && p.lastAck <= p.pulledAt && !p.linkClosed()
	})
}
