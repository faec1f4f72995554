package core

import (
	"math"

	"github.com/ha/doozerd/store"
)

// A client leaves a node that has no quorum, and may repeat its write elsewhere. If the node proposed the first attempt
// when it is back, that could undo later changes. So it gives up such orphans, as far as that is possible.

// IsOrphan reports whether the client of p no longer waits for the answer.
func (p *Proposal) IsOrphan() bool { return isClosed(p.Gone) }

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

func (p *Proposal) isOfClient() bool { return p.Held.Count > 0 }

// withdrawWrites is called when the node begins to hold writes. It gives up the earlier ones, whether or not their
// clients seem to wait: a node that is cut off from its clients, too, does not see them leave. A write that was sent to
// other voters may still be decided in its instance, so it stays unanswered. It is not proposed a second time.
func (c *Core) withdrawWrites() {
	upTo := uint64(0)
	for tag, p := range c.proposals.waiting {
		if p.isOfClient() && p.Mutation != nil {
			upTo = max(upTo, tag)
		}
	}
	c.withdraw(upTo)
	c.level.endWaiting(ErrNoMajority)
}

// WithdrawOrphans gives up the orphans that are older than all requests of clients who still wait. With a quorum it does
// nothing, because a client may close its connection without waiting for the answer.
func (c *Core) WithdrawOrphans() {
	if !c.TakesPart() || !c.missesQuorum() {
		return
	}
	for _, p := range c.level.takeWaiting((*Proposal).IsOrphan) {
		c.out.Answered.add(p.Answer(store.Event{}, ErrNoMajority))
	}
	firstAwaited, upTo := uint64(math.MaxUint64), uint64(0)
	for tag, p := range c.proposals.waiting {
		if p.isOfClient() && !p.IsOrphan() {
			firstAwaited = min(firstAwaited, tag)
		}
	}
	for tag, p := range c.proposals.waiting {
		if tag < firstAwaited && p.Mutation != nil && p.IsOrphan() {
			upTo = max(upTo, tag)
		}
	}
	if upTo > 0 {
		c.withdraw(upTo)
		c.abandonUpTo(upTo, errOverdue)
	}
}
