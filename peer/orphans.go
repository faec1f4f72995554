package peer

import (
	"math"
	"slices"

	"github.com/ha/doozerd/store"
)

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

func (p *proposal) isOfClient() bool { return p.held.count > 0 }

// dropHeldOrphans gives up the orphans that the node has held for lack of a quorum.
func (e *environment) dropHeldOrphans() {
	e.interim.proposals = slices.DeleteFunc(e.interim.proposals, func(p proposal) bool {
		if !p.isOrphan() {
			return false
		}
		e.queue.release(p.answer(store.Event{}, ErrNoMajority))
		return true
	})
}

// withdrawWrites is called when the node begins to hold writes. It gives up the earlier ones, whether or not their
// clients seem to wait: a node that is cut off from its clients, too, does not see them leave. A write that was sent to
// other voters may still be decided in its instance, so it stays unanswered. It is not proposed a second time.
func (c *Core) withdrawWrites() {
	upTo := uint64(0)
	for tag, p := range c.proposals.waiting {
		if p.isOfClient() && p.mutation != nil {
			upTo = max(upTo, tag)
		}
	}
	c.withdraw(upTo)
	c.level.endWaiting(ErrNoMajority)
}

// withdrawOrphans gives up the orphans that are older than all requests of clients who still wait. With a quorum it does
// nothing, because a client may close its connection without waiting for the answer.
func (c *Core) withdrawOrphans() {
	if !c.takesPart() || !c.missesQuorum() {
		return
	}
	for _, p := range c.level.takeWaiting((*proposal).isOrphan) {
		c.out.answered.add(p.answer(store.Event{}, ErrNoMajority))
	}
	firstAwaited, upTo := uint64(math.MaxUint64), uint64(0)
	for tag, p := range c.proposals.waiting {
		if p.isOfClient() && !p.isOrphan() {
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
