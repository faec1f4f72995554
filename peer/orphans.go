package peer

import "math"

// A client leaves a node that has no quorum, and may repeat its write elsewhere. If the node proposed the first attempt
// when it is back, that could undo later changes. So it gives up such orphans, as far as that is possible.

// isOrphan reports whether the client of p no longer waits for the answer.
func (p *proposal) isOrphan() bool {
	select {
	case <-p.gone:
		return true
	default:
		return false
	}
}

// withdrawOrphans gives up the orphans that are older than all requests of clients who still wait. With a quorum it does
// nothing, because a client may close its connection without waiting for the answer.
func (c *Core) withdrawOrphans() {
	if !c.takesPart() || !c.missesQuorum() {
		return
	}
	firstAwaited, upTo := uint64(math.MaxUint64), uint64(0)
	for tag, p := range c.proposals.waiting {
		if isOfClient := p.held.count > 0; isOfClient && !p.isOrphan() {
			firstAwaited = min(firstAwaited, tag)
		}
	}
	for tag, p := range c.proposals.waiting {
		if tag < firstAwaited && p.mutation != nil && p.isOrphan() {
			upTo = max(upTo, tag)
		}
	}
	if upTo > 0 {
		c.withdraw(upTo)
		c.abandonUpTo(upTo, errOverdue)
	}
}
