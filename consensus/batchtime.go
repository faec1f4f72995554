package consensus

import "time"

// A batch has the time at which its proposer made it. That time is in Seq, which every release stores and passes on as it is. So all
// engines that have a batch have the same time for it.
//
// The lower bits of Seq count the batches of the proposer. They alone tell apart all batches that can be undecided at once, so the time
// may be wrong, or go back.
const (
	countBits = 22
	maxCount  = 1<<countBits - 1
	maxTime   = 1<<(64-countBits) - 1 // in milliseconds since 1970: in the year 2109

	// firstTime is the earliest time that counts. A proposer without a time of day only counts, and would need 4 * 10^18 batches to
	// get there.
	firstTime = 1e12
)

// SetTimeOfDay sets the time of the batches that this engine makes from now on. Nothing else depends on it. Without it, they have none.
func (e *Engine) SetTimeOfDay(t time.Time) {
	e.proposer.timeOfDay = uint64(min(max(t.UnixMilli(), 0), maxTime))
}

// nextSeq returns the Seq of the next batch. It is never 0.
func (p *proposer) nextSeq() uint64 {
	p.count = p.count%maxCount + 1
	return p.timeOfDay<<countBits | p.count
}

// Time returns when the proposer made the batch by its clock, in milliseconds. It is zero if that is unknown.
func (b *Batch) Time() (t time.Time) {
	if ms := b.Seq >> countBits; ms >= firstTime {
		t = time.UnixMilli(int64(ms))
	}
	return t
}
