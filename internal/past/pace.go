package past

import "time"

// This file makes a pass rest while the node is being written to. Go has no priorities, and a node that is not busy runs
// on one processor, so each step of a write would wait for the pass.

const (
	// workSlice is how long a pass works before it looks for writes.
	workSlice = time.Millisecond

	// restPerChange is more than a durable write takes, so a single writer keeps a pass resting. Pulses cost little.
	restPerChange = 10 * time.Millisecond

	// restPerWork is how many times as long as its work a pass rests at most, so that it ends on a node that is always busy.
	restPerWork = 19

	// maxRest limits the rest after a wait for the disk or a client, which looks like work.
	maxRest = 100 * time.Millisecond
)

// A pacer belongs to one pass.
type pacer struct {
	rev     func() int64 // nil if the replay never rests
	seenRev int64
	began   time.Time // the current slice
}

func newPacer(rev func() int64) pacer {
	if rev == nil {
		return pacer{}
	}
	return pacer{rev, rev(), time.Now()}
}

// rest pauses at the end of a slice, according to the changes since the end of the slice before.
func (p *pacer) rest() {
	if p.rev == nil {
		return
	}
	worked := time.Since(p.began)
	if worked < workSlice {
		return
	}
	rev := p.rev()
	changes := min(rev-p.seenRev, int64(maxRest/restPerChange))
	if changes > 0 {
		<-time.After(min(time.Duration(changes)*restPerChange, restPerWork*worked))
	}
	p.seenRev, p.began = rev, time.Now()
}
