package link

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/wire"
)

// Frames to it and to others can still be sent.
func TestSlowReaderBlocksNobody(t *testing.T) {
	release := make(chan struct{})
	slow := start(t, "S")
	slow.receiving = func(Remote, []byte) { <-release }
	a, b := start(t, "A", func(c *Config) { c.MaxQueueBytes = 1 << 20 }), start(t, "B")
	a.connect(slow, b)
	body := []byte(strings.Repeat("x", 100_000))
	for a.Stats().NoRoom == 0 {
		a.Send(slow.peer(), body)
	}
	a.deliver(b, "hello")
	close(release)
	slow.await("served what was queued", func() bool { return len(slow.got) >= 10 })
	for drained := false; !drained; { // until there is room again
		before := a.Stats().NoRoom
		a.Send(slow.peer(), []byte("last"))
		drained = a.Stats().NoRoom == before
	}
	slow.awaitIn(&slow.got, "A/ last")
}

func TestQueueLimits(t *testing.T) {
	q := queue{maxFrames: 3, maxBytes: 100, counts: new(counts), ready: make(chan struct{}, 1)}
	push := func(noLink, noRoom uint64, id string, n int) { // says how many frames were dropped until then
		t.Helper()
		q.push(id, make([]byte, n))
		assert.Equal(t, []uint64{noLink, noRoom}, []uint64{q.counts.noLink.Load(), q.counts.noRoom.Load()})
	}
	push(1, 0, "B", 1)
	q.open("B", 16)
	push(2, 0, "C", 1)
	push(2, 0, "B", 1000) // an empty queue takes a longer frame
	push(2, 1, "B", 1)
	batch, frames := q.take(nil)
	assert.Equal(t, 1, frames)
	assert.Equal(t, sizeBytes+kindBytes+1000+16, len(batch))

	for range 3 {
		push(2, 1, "", 1)
	}
	push(2, 2, "B", 1)
	q.close()
	push(2+3+1, 2, "B", 1)

	q.open("C", 0)
	push(6, 2, "C", 95) // 100 with its header and seal
	push(6, 3, "C", 0)
}

func TestFramesOfAllSizes(t *testing.T) {
	// With the race detector on a busy machine, the largest frame can take longer than a link usually waits.
	patient := func(c *Config) { c.Silence, c.WriteTimeout = testPatience, testPatience }
	for _, secret := range []string{"", "s"} {
		a, b := start(t, "A", withSecret(secret), patient), start(t, "B", withSecret(secret), patient)
		a.connect(b)
		for k, n := range []int{0, 1, 511, 512, 32 << 10, 1 << 20, wire.MaxPeerFrame} {
			body := strings.Repeat("y", n)
			a.Send(b.peer(), []byte(body))
			b.await(fmt.Sprint("got a frame of ", n, " bytes"), func() bool { return len(b.got) > k })
			assert.T(t, b.received()[k] == "A/ "+body, n)
		}
		a.Send(b.peer(), make([]byte, wire.MaxPeerFrame+1))
		assert.Equal(t, uint64(1), a.Stats().NoRoom)
	}
}

// This holds as long as the link is up.
func TestFramesArriveInOrderAndOnce(t *testing.T) {
	a, b := start(t, "A", withSecret("s")), start(t, "B", withSecret("s"))
	a.connect(b)
	var want []string
	for i := range 10_000 {
		a.Send(b.peer(), fmt.Append(nil, i))
		want = append(want, fmt.Sprint("A/ ", i))
	}
	b.await("got all frames", func() bool { return len(b.got) >= len(want) })
	assert.Equal(t, want, b.received())
}

func TestFramesGoInOneDirection(t *testing.T) {
	a, b := start(t, "A"), start(t, "B")
	a.setCluster("K")
	a.connect(b)
	b.awaitIn(&b.inbound, a.addr()+" A/K") // right after the handshake
	a.deliver(b, "hello")
	b.Send(a.peer(), []byte("back")) // B has no link to A
	assert.Equal(t, uint64(1), b.Stats().NoLink)
	assert.Equal(t, 1, a.Stats().To)
	assert.Equal(t, uint64(1), b.Stats().Received)
	assert.Equal(t, 1, b.Stats().From)
}

func TestNineConnectedPeers(t *testing.T) {
	var all []*testNode
	for i := range 9 {
		all = append(all, start(t, fmt.Sprint("N", i), withSecret("s")))
	}
	for i, n := range all {
		var others []*testNode
		for k, o := range all {
			if k != i {
				others = append(others, o)
			}
		}
		n.connect(others...)
		for _, o := range others {
			n.Send(o.peer(), []byte("from "+n.config.ID))
		}
	}
	for _, n := range all {
		for _, o := range all {
			if n != o {
				n.awaitIn(&n.got, o.config.ID+"/ from "+o.config.ID)
			}
		}
	}
}

type progressNode struct {
	*testNode
	arriving chan Remote
}

func (n progressNode) Arriving(from Remote) {
	select {
	case n.arriving <- from:
	default:
	}
}

func TestHandlerHearsOfAFrameBeforeItsEnd(t *testing.T) {
	a, b := start(t, "A"), start(t, "B")
	h := progressNode{b, make(chan Remote, 1)}
	b.handler = h
	passed, rest := 0, make(chan struct{})
	slow := Peer{"B", startRelay(t, b.addr(), func(bytes []byte) []byte {
		if passed += len(bytes); passed > 1<<19 {
			<-rest
		}
		return bytes
	})}
	a.Want([]Peer{slow})
	a.await("has a link", func() bool { return len(a.met) > 0 })
	a.Send(slow, make([]byte, 1<<20))
	select {
	case from := <-h.arriving:
		assert.Equal(t, "A", from.ID)
	case <-time.After(testPatience):
		t.Error("the handler has heard nothing")
	}
	assert.Equal(t, 0, len(b.received()))
	close(rest)
	b.await("got the frame", func() bool { return len(b.got) == 1 })
}
