package consensus

import (
	"slices"
	"time"
)

// On a slow link, the Suggest of a large batch takes so long that the other voters revoke its instance. They keep the
// batch when it arrives, and list it in their Status. The owner then proposes it again by name: by its proposer and
// number, without the mutations. So the bytes cross the link once, and no instance waits for them.
//
// A kept batch is no vote. It only stands for the contents of a later message, and may be dropped at any time.

const (
	// keepFor is how long a batch is kept at most. Its owner may have withdrawn it.
	keepFor = 2 * maxRoundTrip

	// copyGrace is how long we wait for an owner that knows no names, and so must send a late batch again.
	copyGrace = 2 * time.Second
)

// A keptBatch is a large batch of another voter that is not known to be decided.
type keptBatch struct {
	batch Batch
	until time.Duration
}

// keep keeps the batch of a Suggest if it is large. It drops older batches of the same owner if they are more than a
// correct owner has undecided.
func (e *Engine) keep(m *Message) {
	p := e.peer(m.From)
	if p == nil || m.Batch.bytes() < largeMessage {
		return
	}
	if !e.knowsNames(m.From) {
		p.copiesUntil = 0
		if e.isDecidedAt(m.Range.Lo, &Batch{}) {
			p.copiesUntil = e.now + maxRoundTrip
		}
		return
	}
	p.release(&m.Batch)
	if e.isDecidedAt(m.Range.Lo, &m.Batch) {
		return
	}
	p.kept = append(p.kept, keptBatch{m.Batch, e.now + keepFor})
	for len(p.kept) > MaxKept || len(p.kept) > 1 && !e.fitsShare(p.keptBytes()) {
		p.kept = slices.Delete(p.kept, 0, 1)
	}
}

// isDecidedAt reports whether we know that batch is the decision of instance i.
func (e *Engine) isDecidedAt(i uint64, batch *Batch) bool {
	if inst := e.window.at(i); inst != nil {
		return inst.learner.decided && inst.learner.batch.Same(batch)
	}
	return e.log.has(i, batch)
}

// awaitsCopy reports whether p is probably sending a late batch again. p may be nil.
func (e *Engine) awaitsCopy(p *peer) bool {
	return p != nil && e.now < p.copiesUntil && !p.linkClosed()
}

// release drops batch if it is kept.
func (p *peer) release(batch *Batch) {
	p.kept = slices.DeleteFunc(p.kept, func(k keptBatch) bool { return k.batch.Same(batch) })
}

func (p *peer) keptBytes() int {
	n := 0
	for k := range p.kept {
		n += p.kept[k].batch.bytes()
	}
	return n
}

// keptForStatus drops the batches of p that were kept for long enough, and returns the Seq of each other one.
func (p *peer) keptForStatus(now time.Duration) []uint64 {
	p.kept = slices.DeleteFunc(p.kept, func(k keptBatch) bool { return k.until <= now })
	var seqs []uint64
	for _, k := range p.kept {
		seqs = append(seqs, k.batch.Seq)
	}
	return seqs
}

// AllowNames says which other engines understand Message.ByName and Message.Kept. Engines before release 1.5.0 do not.
// By default no engine does, and each message has the mutations of its batch.
func (e *Engine) AllowNames(understands func(id string) bool) { e.understandsNames = understands }

// knowsNames reports whether the voter id keeps batches, and understands messages that have them by name.
func (e *Engine) knowsNames(id string) bool {
	return e.understandsNames != nil && e.understandsNames(id)
}

// shorten leaves out the mutations of a large batch if the receiver has them: it has proposed the batch, or it keeps
// the batch, or it will when our earlier Suggest has arrived.
func (e *Engine) shorten(m *Message) {
	if m.Batch.bytes() < largeMessage || !e.knowsNames(m.To) {
		return
	}
	p := e.peer(m.To)
	isOurs := p != nil && m.Batch.Proposer == e.id
	isKept := isOurs && (slices.Contains(p.keeps, m.Batch.Seq) || p.awaits(m.Batch.id()))
	if isKept || m.Batch.Proposer == m.To {
		m.ByName = true
		m.Batch.Mutations = nil
	}
}

// restore puts the mutations back into a message that has its batch by name. If we do not have them, it returns false,
// and the message must count as lost: a voter may be the only source of a batch for which it has voted.
func (e *Engine) restore(m *Message) bool {
	if inst := e.window.at(m.Range.Lo); inst != nil && inst.suggested != nil && inst.suggested.batch.Same(&m.Batch) {
		m.Batch = inst.suggested.batch
		return true
	}
	p := e.peer(m.Batch.Proposer)
	if p == nil {
		return false
	}
	k := slices.IndexFunc(p.kept, func(k keptBatch) bool { return k.batch.Same(&m.Batch) })
	if k < 0 {
		return false
	}
	m.Batch = p.kept[k].batch
	return true
}
