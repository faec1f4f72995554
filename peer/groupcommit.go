package peer

import (
	"time"
)

const (
	// GroupDelay is how long a write that waits for the disks may first wait for other such writes.
	GroupDelay = 10 * time.Millisecond

	// minGroup is the number of clients from which on a shared batch saves more time than the wait for it takes.
	minGroup = 4

	// returnFactor is how many times as long as their last writes have taken the node waits for the next writes of these clients.
	returnFactor = 3
)

// A groupCommit keeps clients together whose writes wait for the disks. Each small batch costs as many messages and syncs as a large one. So
// the node leaves these writes in its queue until those under way are answered, and as many new ones have arrived. Only the loop may use a
// groupCommit.
type groupCommit struct {
	underway   int           // writes that the node has taken from its queue, and not answered
	size       int           // the most writes that were under way or queued at a time, since takenAt
	takenAt    time.Duration // when the node last took proposals from its queue
	answeredAt time.Duration // when it last answered a write
	until      time.Duration // when the oldest queued write has waited for GroupDelay; 0 if none waits
}

// taken is called when the node has emptied its queue.
func (g *groupCommit) taken(now time.Duration) { g.size, g.takenAt, g.until = g.underway, now, 0 }

// begun is called for each of these writes that waits for the disks.
func (g *groupCommit) begun() {
	g.underway++
	g.size = max(g.size, g.underway)
}

// answered is called when a write that has waited for the disks gets its answer.
func (g *groupCommit) answered(now time.Duration) {
	g.underway--
	g.answeredAt = now
}

// delay returns how long the queued proposals may still wait for more, or 0.
//
//   - A proposal that needs no disk never waits, and takes the others with it, so that their order stays.
//   - Clients may not write again at once. So the wait for them is short where writes are fast.
func (g *groupCommit) delay(now time.Duration, queued queueLength) time.Duration {
	g.size = max(g.size, g.underway+queued.forDisks)
	if queued.all == 0 || queued.forDisks < queued.all || g.size < minGroup || queued.all >= g.size {
		return 0
	}
	if g.until == 0 {
		g.until = now + GroupDelay
	}
	if g.underway == 0 {
		g.until = min(g.until, g.answeredAt+min(returnFactor*(g.answeredAt-g.takenAt), GroupDelay))
	}
	return max(g.until-now, 0)
}
