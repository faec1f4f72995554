package link

import (
	"context"
	"errors"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/bmizerany/assert"
)

// countDials counts the connections that n dials. refuses may refuse each, by its number.
func countDials(n *testNode, refuses func(number int32) bool) *atomic.Int32 {
	dials := new(atomic.Int32)
	n.dial = func(ctx context.Context, addr string) (net.Conn, error) {
		if refuses(dials.Add(1)) {
			return nil, errors.New("refused by the test")
		}
		return n.dialTCP(ctx, addr)
	}
	return dials
}

func TestFramesOvertakeBulkFrames(t *testing.T) {
	a, b := start(t, "A", withSecret("sealed")), start(t, "B", withSecret("sealed"))
	dials := countDials(a, func(int32) bool { return false })
	rest := make(chan struct{})
	b.receiving = func(_ Remote, body []byte) {
		if strings.HasPrefix(string(body), "bulk") {
			<-rest
		}
	}
	a.connect(b)
	assert.Equal(t, int32(1), dials.Load(), "the bulk connection is dialled for its first frame")
	a.SendBulk(b.peer(), []byte("bulk 1"))
	a.SendBulk(b.peer(), []byte("bulk 2"))
	a.Send(b.peer(), []byte("heartbeat"))
	b.awaitIn(&b.got, "A/ heartbeat")
	close(rest)
	b.awaitIn(&b.got, "A/ bulk 2")
	assert.Equal(t, []string{"A/ heartbeat", "A/ bulk 1", "A/ bulk 2"}, b.received())
	assert.Equal(t, int32(2), dials.Load())
	assert.Equal(t, 1, b.Stats().From)
}

func TestBulkConnectionCausesNoEvents(t *testing.T) {
	a, b := start(t, "A"), start(t, "B")
	a.connect(b)
	a.SendBulk(b.peer(), []byte("1"))
	b.awaitIn(&b.got, "A/ 1")
	b.note(func() { b.conns[1].Close() })
	for len(b.received()) == 1 { // frames are lost until the dialer has noticed the end
		a.SendBulk(b.peer(), []byte("2"))
		<-time.After(minBackoff)
	}
	a.note(func() { assert.Equal(t, [2]int{1, 0}, [2]int{len(a.met), len(a.lost)}) })
	b.note(func() { assert.Equal(t, [2]int{1, 0}, [2]int{len(b.inbound), len(b.lost)}) })
}

func TestBulkFramesTakeTheMainConnectionIfThereIsNoOther(t *testing.T) {
	a, b := start(t, "A", withSecret("sealed")), start(t, "B", withSecret("sealed"))
	countDials(a, func(number int32) bool { return number > 1 })
	a.connect(b)
	for _, body := range []string{"1", "2"} {
		a.SendBulk(b.peer(), []byte(body))
		b.awaitIn(&b.got, "A/ "+body)
	}
	a.note(func() { assert.Equal(t, 0, len(a.failed)) })
}

// stallFirstConnection makes the first connection of n seem stalled.
func stallFirstConnection(n *testNode) {
	var first net.Conn
	n.isStalled = func(conn net.Conn, _ time.Duration) bool {
		if first == nil {
			first = conn
		}
		return conn == first
	}
}

func TestStalledConnectionIsReplacedWithoutALoss(t *testing.T) {
	a, b := start(t, "A"), start(t, "B")
	stallFirstConnection(a)
	a.connect(b)
	a.Send(b.peer(), []byte("1"))
	a.await("has a second connection", func() bool { return len(a.met) == 2 })
	a.Send(b.peer(), []byte("2"))
	b.awaitIn(&b.got, "A/ 2")
	a.note(func() { assert.Equal(t, 0, len(a.lost)) })
	b.note(func() { assert.Equal(t, 0, len(b.lost)) })
}

func TestStalledConnectionStaysIfNoOtherWorks(t *testing.T) {
	a, b := start(t, "A"), start(t, "B")
	stallFirstConnection(a)
	dials := countDials(a, func(number int32) bool { return number > 1 })
	a.connect(b)
	for sent := 1; dials.Load() < 3; sent++ {
		a.Send(b.peer(), []byte("heartbeat"))
		b.await("got each frame", func() bool { return len(b.got) == sent })
	}
	a.note(func() { assert.Equal(t, [2]int{1, 0}, [2]int{len(a.met), len(a.failed)}) })
}
