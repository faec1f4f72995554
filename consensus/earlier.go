package consensus

import (
	"slices"
	"time"
)

// A voter before release 1.6.0 knows no offers. It gets a large batch whole, on the connection of our heartbeats. So the batch has
// arrived, or is lost, when the voter echoes a later Status. A copy before then would keep a thin link full, and the batch
// would lose each further instance, too.

// An earlierVoter is what we know of the large batches at such a voter.
type earlierVoter struct {
	sent  []sentBatch // at most maxKeptBatches, oldest first
	keeps []uint64    // our batches, from its newest Status. Only release 1.5.0 keeps any, and understands their names
}

type sentBatch struct {
	batch  batchID
	sentAt time.Duration
}

// awaitsWhole reports whether the whole of b may be on its way to p.
func (p *peer) awaitsWhole(b *Batch) bool {
	return slices.ContainsFunc(p.earlier.sent, func(s sentBatch) bool { return s.batch == b.id() && s.sentAt >= p.lastAck })
}

// adaptForEarlier prepares a message with a large batch for an engine without offers. It returns false if m must not be sent.
func (e *Engine) adaptForEarlier(m *Message) bool {
	p, b := e.peer(m.To), m.batch()
	switch {
	case p == nil:
	case m.Kind != Promise && b.Proposer == e.id && slices.Contains(p.earlier.keeps, b.Seq):
		m.shorten()
	case p.awaitsWhole(b):
		return false
	default:
		sent := p.earlier.sent
		p.earlier.sent = append(sent[max(len(sent)+1-maxKeptBatches, 0):], sentBatch{b.id(), e.now})
	}
	return true
}

// uploadsWhole reports whether our heartbeats may wait behind a whole batch. p cannot say that the batch is arriving, so a
// time limits the doubt.
func (e *Engine) uploadsWhole(p *peer) bool {
	if len(p.earlier.sent) == 0 {
		return false
	}
	sentAt := p.earlier.sent[len(p.earlier.sent)-1].sentAt
	isHeard := e.now-p.heardAt < absence*e.cfg.FillDelay
	return isHeard && sentAt >= p.lastAck && e.now-p.lastAck < 2*maxRoundTrip
}
