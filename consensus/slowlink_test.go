package consensus

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/bmizerany/assert"
)

// A slowLink is one direction of the link of a host. Its connections share its rate, and each keeps the order of its frames.
type slowLink struct {
	*busyCluster
	queues  map[*busyHost][]*queuedFrame // by the host at the other end
	sending bool
	turn    int
	bytes   int
}

type queuedFrame struct {
	rest   int // bytes
	arrive func()
	part   func() // some of it has arrived
}

const (
	slowByte    = 400 * time.Nanosecond // 20 Mbit/s
	slowOneWay  = 20 * time.Millisecond
	slowPacket  = 16 << 10 // what a connection sends before the next one has its turn
	messageSize = 50       // without batches
)

func (l *slowLink) send(other, to *busyHost, frame []Message, arrive func()) {
	f := &queuedFrame{arrive: arrive, part: func() { to.engine.Arriving(frame[0].From) }}
	for _, m := range frame {
		f.rest += messageSize + m.bytes()
	}
	l.queues[other] = append(l.queues[other], f)
	if !l.sending {
		l.sendPacket()
	}
}

func (l *slowLink) sendPacket() {
	l.sending = false
	for range l.hosts {
		l.turn++
		other := l.hosts[l.turn%len(l.hosts)]
		if len(l.queues[other]) == 0 {
			continue
		}
		f := l.queues[other][0]
		n := min(f.rest, slowPacket)
		f.rest -= n
		l.bytes += n
		l.sending = true
		l.after(time.Duration(n)*slowByte, l.sendPacket)
		if f.rest == 0 {
			l.queues[other] = l.queues[other][1:]
			l.after(time.Duration(n)*slowByte+slowOneWay, f.arrive)
		} else {
			l.after(time.Duration(n)*slowByte+slowOneWay, f.part)
		}
		return
	}
}

// newSlowCluster returns a cluster whose first host is behind a slow link. A client at each host writes with a pause.
func newSlowCluster(size int, pause time.Duration) (c *busyCluster, up, down *slowLink) {
	c = newBusyCluster(size, size)
	c.pause = pause
	up = &slowLink{busyCluster: c, queues: map[*busyHost][]*queuedFrame{}}
	down = &slowLink{busyCluster: c, queues: map[*busyHost][]*queuedFrame{}}
	direct := c.carry
	c.carry = func(from, to *busyHost, frame []Message, arrive func()) {
		switch c.hosts[0] {
		case from:
			up.send(to, to, frame, arrive)
		case to:
			down.send(from, to, frame, arrive)
		default:
			direct(from, to, frame, arrive)
		}
	}
	c.run(2 * time.Second)
	return c, up, down
}

const largeWrite = 512 << 10

// writeLarge proposes a large mutation at h, and waits until it is decided.
func (h *busyHost) writeLarge(t *testing.T) {
	began, answers := h.now, len(h.large)
	h.propose(largeTag)
	for len(h.large) == answers {
		assert.T(t, h.now-began < 30*time.Second, "the write is never decided")
		h.run(10 * time.Millisecond)
	}
}

// The others revoke the instance of a large batch while it is on its way. These engines know no names, as among members
// of an earlier release. Copies of the batch must not keep the link full, or it loses each further instance, too.
func TestLargeWriteAtAVoterBehindASlowLink(t *testing.T) {
	for _, size := range []int{3, 5, 7} {
		for _, pause := range []time.Duration{80, 150, 1000} {
			t.Run(fmt.Sprintf("%d hosts, pauses of %d ms", size, pause), func(t *testing.T) {
				c, up, _ := newSlowCluster(size, pause*time.Millisecond)
				from, once := c.now, (size-1)*largeWrite
				var copies []float64
				for range 4 {
					sent := up.bytes
					c.hosts[0].writeLarge(t)
					copies = append(copies, float64(up.bytes-sent)/float64(once))
					c.run(time.Second)
				}
				assert.T(t, slices.Max(copies) < 4, copies)
				assert.T(t, c.longestPause(from) < c.pause+2*time.Duration(once)*slowByte, c.longestPause(from))
			})
		}
	}
}

// A voter that waits for a large batch asks for it again and again. Only its echo shows that the answer is lost.
func TestLargeMessageIsRepeatedAfterAnEcho(t *testing.T) {
	e := newEngine(t)
	e.Tick(delay)
	assert.Equal(t, nil, e.Propose(1, make([]byte, largeMessage)))
	suggested := sent(e, Suggest)
	assert.Equal(t, 2, len(suggested))
	pull := Message{Kind: Pull, From: "b", To: "a", Range: suggested[0].Range}
	for k, step := range []struct {
		echo   time.Duration
		copies int
	}{{0, 0}, {delay, 0}, {delay + 1, 1}, {delay + 1, 0}} {
		e.Tick(delay + time.Duration(k+1))
		e.Step(Message{Kind: Status, From: "b", To: "a", Sent: time.Duration(k + 1), Echo: step.echo})
		e.Step(pull)
		assert.Equal(t, step.copies, len(sent(e, Suggest)), k)
	}
}

// Others write faster than the link of a voter can carry. It must not get the same log from each of them, or it never catches up.
func TestVoterBehindASlowLinkCatchesUp(t *testing.T) {
	for _, size := range []int{3, 7} {
		const writes = 24
		c, _, down := newSlowCluster(size, time.Second)
		received, began := down.bytes, c.now
		for k := range writes {
			c.hosts[1+k%(size-1)].writeLarge(t)
		}
		for written := c.hosts[1].engine.LastApplied(); c.hosts[0].engine.LastApplied() < written; {
			assert.T(t, c.now-began < time.Minute, size, "it never catches up")
			c.run(10 * time.Millisecond)
		}
		c.run(5 * time.Second)
		copies := float64(down.bytes-received) / (writes * largeWrite)
		assert.T(t, copies < 2, size, copies)
	}
}
