package node

import "time"

const (
	// GroupDelay is how long a write that waits for the disks may first wait for other such writes.
	GroupDelay = 2 * time.Millisecond

	// minGroup is the number of clients from which on a shared batch saves more time than the wait for it takes.
	minGroup = 4
)

// A groupCommit keeps clients together whose writes wait for the disks. One sync answers many of them at the same moment. Their next writes
// arrive one by one, and each small batch would cost as many messages and syncs as a large one. So the node leaves these writes in its
// queue until as many have arrived as it has answered. Only the loop may use a groupCommit.
type groupCommit struct {
	answers int           // since the node last took writes from its queue
	until   time.Duration // when the node stops waiting for their clients
}

// answered is called when a write that has waited for the disks gets its answer.
func (g *groupCommit) answered(now time.Duration) {
	if now >= g.until {
		g.answers, g.until = 0, now+GroupDelay
	}
	g.answers++
}

// delay returns how long the queued proposals may still wait for more, or 0. A proposal that needs no disk never waits, and takes the
// others with it, so that their order stays.
func (g *groupCommit) delay(now time.Duration, queued queueLength) time.Duration {
	if queued.all == 0 || queued.forDisks < queued.all || g.answers < minGroup || queued.all >= g.answers {
		return 0
	}
	return max(g.until-now, 0)
}
