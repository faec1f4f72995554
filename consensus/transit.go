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
)

// A transit is a large message that may still be on its way.
type transit struct {
	batch    batchID // the largest one in the message
	instance uint64
	sentAt   time.Duration
}

// isInTransit reports whether m is large, and repeats a batch that may still be on its way to a voter. If not, it notes
// that m is sent now.
func (e *Engine) isInTransit(m *Message) bool {
	if m.bytes() < largeMessage {
		return false
	}
	p := e.peer(m.To)
	if p == nil {
		return false
	}
	batch := m.largestBatch().id()
	p.inTransit = slices.DeleteFunc(p.inTransit, p.hasEchoed)
	for _, t := range p.inTransit {
		isNewAttempt := m.Kind == Suggest && m.Range.Lo != t.instance // an earlier release needs the batch again
		if t.batch == batch && !isNewAttempt {
			return true
		}
	}
	if len(p.inTransit) == maxInTransit {
		p.inTransit = slices.Delete(p.inTransit, 0, 1)
	}
	p.inTransit = append(p.inTransit, transit{batch, m.Range.Lo, e.now})
	return false
}

// hasEchoed reports whether p has echoed a Status that we sent after t.
func (p *peer) hasEchoed(t transit) bool { return t.sentAt < p.lastAck }

// awaits reports whether a message with this batch may be on its way to p.
func (p *peer) awaits(batch batchID) bool {
	return slices.ContainsFunc(p.inTransit, func(t transit) bool { return t.batch == batch && !p.hasEchoed(t) })
}

// batchesHaveArrived reports whether our large batches have reached a majority of the voters. Until then, a Suggest
// would wait behind them and lose its instance.
func (e *Engine) batchesHaveArrived() bool {
	return e.majorityHas(func(t transit) bool { return t.batch.proposer == e.id })
}

// majorityHas reports whether some of our large messages have reached a majority of the voters.
func (e *Engine) majorityHas(counts func(transit) bool) bool {
	return e.isMajority(e.current(), func(p *peer) bool {
		return !slices.ContainsFunc(p.inTransit, func(t transit) bool { return counts(t) && !p.hasEchoed(t) })
	})
}

// Uploading reports whether our heartbeats to a majority wait behind large batches of any owner, while a voter tells us
// that it has a majority. The others then seem silent although they are not gone.
func (e *Engine) Uploading() bool {
	isLinkFree := e.majorityHas(func(transit) bool { return true })
	return !isLinkFree && slices.ContainsFunc(e.peers, func(p *peer) bool {
		return p.heardMajorityAt > 0 && e.now-p.heardMajorityAt < absence*e.cfg.FillDelay
	})
}

// largestBatch returns the batch in m that has the most bytes.
func (m *Message) largestBatch() *Batch {
	largest, size := &m.Batch, m.Batch.bytes()
	compare := func(b *Batch) {
		if n := b.bytes(); n > size {
			largest, size = b, n
		}
	}
	for k := range m.Votes {
		compare(&m.Votes[k].Batch)
	}
	for k := range m.Batches {
		compare(&m.Batches[k])
	}
	return largest
}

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
// A voter that is not known to be ahead of us may be sending its own batch over a slow link instead.
func (e *Engine) awaitsAnswer() bool {
	return slices.ContainsFunc(e.peers, func(p *peer) bool {
		isAsked := p.pulledAt > 0 && p.lastAck <= p.pulledAt && !p.linkClosed()
		return isAsked && e.now < p.arrivingUntil && p.applied > e.decidedUpTo
	})
}
