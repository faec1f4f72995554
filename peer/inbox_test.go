package peer

import (
	"log/slog"
	"testing"
	"testing/synctest"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/peer/link"
)

func TestLinkWaitsWhileLargeFramesWaitForTheLoop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const frameSize = 1 << 20
		n := &Node{events: make(chan event, maxEvents), closing: make(chan struct{})}
		n.nodeState = newNodeState(Config{Memory: 3 * 64 * frameSize, Logger: slog.New(slog.DiscardHandler)}.withDefaults())
		in, read := n.newInbox(), make(chan struct{}, 10)
		go func() {
			for range cap(read) {
				read <- struct{}{}
				in.Receive(link.Remote{ID: "B"}, make([]byte, frameSize))
			}
		}()
		synctest.Wait()
		assert.Equal(t, 3, len(read))
		for range 3 {
			(<-n.events)(nil)
		}
		synctest.Wait()
		assert.T(t, len(read) > 3 && len(read) <= 6, len(read))
		close(n.closing)
		synctest.Wait()
		assert.Equal(t, cap(read), len(read))
	})
}
