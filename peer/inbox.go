package peer

import (
	"github.com/ha/doozerd/internal/memory"
	"github.com/ha/doozerd/peer/link"
)

// An inbox limits the bytes of the large frames that wait for the loop. maxEvents alone would let a node that is short
// of CPU time decode hundreds of megabytes, since the others resend what it does not answer.
type inbox struct {
	*linkHandler
	waiting memory.Budget
	closing <-chan struct{}
}

func (n *Node) newInbox() *inbox {
	limit := memory.AtMost(n.config.shares().LinkQueue(), link.DefaultMaxQueueBytes)
	return &inbox{linkHandler: n.linkHandler(), waiting: memory.Budget{Limit: limit}, closing: n.closing}
}

// Receive passes a frame to the loop. Above the limit, its link reads no more until the loop has handled the frame.
func (in *inbox) Receive(from link.Remote, body []byte) {
	in.linkHandler.Receive(from, body)
	size := int64(len(body))
	if size <= memory.LargeMessage {
		return
	}
	in.waiting.Add(size)
	full, handled := in.waiting.IsUsedUp(), make(chan struct{})
	in.pass(func(stage) {
		in.waiting.Release(size)
		close(handled)
	})
	if full {
		select {
		case <-handled:
		case <-in.closing:
		}
	}
}
