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

	// minSpeed is how many revs a pass covers for each new one before it may rest. So a watch that wants all the new
	// changes, too, catches up.
	minSpeed = 2
)

// A pacer belongs to one pass.
type pacer struct {
	rev   func() int64 // nil if the replay never rests
	began time.Time    // the current slice

	seenRev int64 // the node's, at the end of the last slice
	reached int64 // the pass's, at that time
	owed    int64 // revs that the pass lacks for minSpeed
}

func newPacer(rev func() int64) pacer {
	if rev == nil {
		return pacer{}
	}
	return pacer{rev: rev, began: time.Now(), seenRev: rev()}
}

// inSnapshot is the rev of a pass that reads the files of a segment, where it covers no revs.
const inSnapshot = -1

// rest pauses at the end of a slice, according to the changes since the end of the slice before.
func (p *pacer) rest(reached int64) {
	if p.rev == nil {
		return
	}
	worked := time.Since(p.began)
	if worked < workSlice {
		return
	}
	rev := p.rev()
	changes := rev - p.seenRev
	if reached != inSnapshot {
		p.owed = max(p.owed+minSpeed*changes-(reached-p.reached), 0)
		p.reached = reached
	}
	if changes > 0 && p.owed == 0 {
		forChanges := time.Duration(min(changes, int64(maxRest/restPerChange))) * restPerChange
		<-time.After(min(forChanges, restPerWork*worked))
	}
	p.seenRev, p.began = rev, time.Now()
}
