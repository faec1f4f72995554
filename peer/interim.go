package peer

import (
	"slices"
	"time"

	"github.com/ha/doozerd/peer/internal/core"
	"github.com/ha/doozerd/store"
)

// An interim has what clients and operators have asked of a node that has no majority, or has left a lost cluster. The node does it
// as soon as the majority is back, or it is a member of the next cluster.
type interim struct {
	proposals []core.Proposal
	until     time.Duration // then the proposals fail
	onLeft    func()        // the node was asked to stop
	stopBy    time.Duration // then it stops, even if it is the last one that has the data
}

// hold keeps a proposal. No other node has seen it, so it cannot happen twice, and certainly does not happen if it fails.
func (e *nodeState) hold(p core.Proposal) {
	if len(e.interim.proposals) == 0 {
		e.interim.until = e.now + e.config.WriteTimeout
	}
	e.interim.proposals = append(e.interim.proposals, p)
}

// releaseUnread lets journals go on that nobody needs any more.
func (e *nodeState) releaseUnread() {
	e.unread = slices.DeleteFunc(e.unread, func(read <-chan JournalResult) bool {
		select {
		case done := <-read:
			e.release(done.Recovery)
			return true
		default:
			return false
		}
	})
}

// tickHeld answers the proposals that have waited for too long, and ends the node if it has waited for too long.
func (e *nodeState) tickHeld() {
	e.releaseUnread()
	e.dropHeldOrphans()
	if len(e.interim.proposals) > 0 && e.now >= e.interim.until {
		e.answerHeld(ErrNoMajority)
	}
	if e.interim.onLeft != nil && e.now >= e.interim.stopBy {
		e.log.Warn("no other host took over: the data is lost when this node stops")
		e.interim.onLeft()
		e.interim.onLeft = nil
	}
}

func (e *nodeState) answerHeld(err error) {
	for _, p := range e.interim.proposals {
		e.queue.release(p.Answer(store.Event{}, err))
	}
	e.interim.proposals = nil
}

// holdStop keeps a request to stop until the node is a member of the next cluster, which then has the data, too.
func (e *nodeState) holdStop(done func()) {
	e.interim.onLeft, e.interim.stopBy = done, e.now+lastCopyKept
}

// dropHeldOrphans gives up the orphans that the node has held for lack of a quorum.
func (e *nodeState) dropHeldOrphans() {
	e.interim.proposals = slices.DeleteFunc(e.interim.proposals, func(p core.Proposal) bool {
		if !p.IsOrphan() {
			return false
		}
		e.queue.release(p.Answer(store.Event{}, ErrNoMajority))
		return true
	})
}
