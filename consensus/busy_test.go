package consensus

import (
	"container/heap"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/bmizerany/assert"
)

// busyCluster runs engines on simulated hosts whose work takes time. So a host that has stood still is busy for a while
// with the messages that have arrived meanwhile.
type busyCluster struct {
	largeSize int // of a write with largeTag

	now     time.Duration
	events  busyEvents
	planned int
	hosts   []*busyHost
	writes  []time.Duration // when clients got their answers
	large   []time.Duration // the same for largeTag
	pause   time.Duration   // of a client between two writes
	carry   func(from, to *busyHost, frame []Message, arrive func())
}

// largeTag is the tag of a large write. No client repeats it.
const largeTag = 1 << 32

// What the work of a host takes. It is about what a host of a cluster that is at its limit has to do.
const (
	workForTurn     = 100 * time.Microsecond
	workForFrame    = 8 * time.Microsecond
	workForMessage  = 4 * time.Microsecond
	workForInstance = time.Microsecond
	workForMutation = 8 * time.Microsecond
	framesPerTurn   = 256
	oneWay          = 50 * time.Microsecond
	pauseOfClients  = 2 * time.Millisecond
)

type busyEvent struct {
	at    time.Duration
	order int
	do    func()
}

type busyEvents []busyEvent

func (q busyEvents) Len() int { return len(q) }
func (q busyEvents) Less(i, j int) bool {
	return q[i].at < q[j].at || q[i].at == q[j].at && q[i].order < q[j].order
}
func (q busyEvents) Swap(i, j int) { q[i], q[j] = q[j], q[i] }
func (q *busyEvents) Push(e any)   { *q = append(*q, e.(busyEvent)) }
func (q *busyEvents) Pop() any {
	last := len(*q) - 1
	e := (*q)[last]
	*q = (*q)[:last]
	return e
}

type busyHost struct {
	*busyCluster
	engine    *Engine
	inbox     [][]Message // frames
	proposals []uint64    // tags of the proposals that wait for the next turn
	stopped   bool
	working   bool
	wakeAt    time.Duration
}

func newBusyCluster(size, clients int) *busyCluster {
	c := &busyCluster{pause: pauseOfClients}
	c.carry = func(_, _ *busyHost, _ []Message, arrive func()) { c.after(oneWay, arrive) }
	ids := []string{"a", "b", "c", "d", "e", "f", "g"}[:size]
	for k, id := range ids {
		e, err := New(Config{ID: id, Rand: rand.New(rand.NewPCG(uint64(k), 1))}, Founding(ids...))
		must(err == nil, "a good configuration is refused")
		h := &busyHost{busyCluster: c, engine: e}
		c.hosts = append(c.hosts, h)
		c.after(time.Duration(k)*time.Millisecond, h.turn)
	}
	for k := range clients {
		c.after(time.Duration(k)*oneWay, func() { c.hosts[k%len(ids)].propose(uint64(k)) })
	}
	return c
}

func (c *busyCluster) after(d time.Duration, do func()) {
	c.planned++
	heap.Push(&c.events, busyEvent{c.now + d, c.planned, do})
}

func (c *busyCluster) run(d time.Duration) {
	until := c.now + d
	for len(c.events) > 0 && c.events[0].at <= until {
		e := heap.Pop(&c.events).(busyEvent)
		c.now = e.at
		e.do()
	}
	c.now = until
}

// propose lets a client write. It writes again when it has the answer.
func (h *busyHost) propose(client uint64) {
	h.proposals = append(h.proposals, client)
	h.turn()
}

// turn is one turn of the loop, unless one is under way. Its results leave the host when its work is done.
func (h *busyHost) turn() {
	if h.stopped || h.working {
		return
	}
	h.working = true
	h.engine.Tick(h.now + 1)
	work := workForTurn
	n := min(len(h.inbox), framesPerTurn)
	for _, frame := range h.inbox[:n] {
		work += workForFrame
		for _, m := range frame {
			work += workForMessage + time.Duration(len(m.Batches))*workForInstance
			h.engine.Step(m)
		}
	}
	h.inbox = h.inbox[n:]
	for _, tag := range h.proposals {
		mutation := []byte("x")
		if tag == largeTag {
			mutation = make([]byte, h.largeSize)
		}
		must(h.engine.Propose(tag, mutation) == nil, "a voter refuses a proposal")
	}
	h.proposals = h.proposals[:0]
	frames, answered, more := h.drain()
	h.after(work+more, func() { h.endTurn(frames, answered) })
}

// drain applies all decisions. It returns the messages by addressee, the tags of decided proposals, and the work.
func (h *busyHost) drain() (frames map[string][]Message, answered []uint64, work time.Duration) {
	frames = map[string][]Message{}
	for {
		r := h.engine.Ready()
		must(r.SnapshotFrom == "", "a host needs a snapshot")
		for _, m := range r.Messages {
			frames[m.To] = append(frames[m.To], m)
		}
		for _, d := range r.Decisions {
			work += workForInstance + time.Duration(len(d.Batch.Mutations))*workForMutation
			h.engine.Applied(d.Instance, nil)
			answered = append(answered, d.Tags...)
		}
		if len(r.Decisions) == 0 {
			return frames, answered, work
		}
	}
}

func (h *busyHost) endTurn(frames map[string][]Message, answered []uint64) {
	for _, to := range h.hosts {
		for rest := frames[to.engine.id]; len(rest) > 0; {
			// A large message has a frame of its own.
			n := slices.IndexFunc(rest, func(m Message) bool { return bytesOf(m) >= largeMessage })
			if n < 0 {
				n = len(rest)
			}
			f := rest[:max(n, 1)]
			rest = rest[len(f):]
			h.carry(h, to, f, func() {
				to.inbox = append(to.inbox, f)
				to.turn()
			})
		}
	}
	for _, client := range answered {
		if client == largeTag {
			h.large = append(h.large, h.now)
			continue
		}
		h.writes = append(h.writes, h.now)
		h.after(h.pause, func() { h.propose(client) })
	}
	h.working = false
	if len(h.inbox)+len(h.proposals) > 0 {
		h.turn()
		return
	}
	due := h.now + max(h.engine.NextTick(), time.Millisecond)
	h.wakeAt = due
	h.after(due-h.now, func() {
		if h.wakeAt == due {
			h.turn()
		}
	})
}

func (h *busyHost) resume() {
	h.stopped = false
	h.turn()
}

// longestPause returns the longest time without an answer since from.
func (c *busyCluster) longestPause(from time.Duration) (pause time.Duration) {
	last := from
	for _, at := range append(c.writes, c.now) {
		if at > from {
			pause, last = max(pause, at-last), at
		}
	}
	return pause
}

// A host continues after it was stopped, and another one is stopped soon after. There is no majority without the first, so it
// must catch up without waiting for timers.
func TestStoppedVoterCatchesUpAtOnce(t *testing.T) {
	for _, later := range []time.Duration{50, 100, 300} {
		c := newBusyCluster(3, 64)
		c.run(time.Second)
		c.hosts[2].stopped = true
		c.run(1500 * time.Millisecond)
		c.hosts[2].resume()
		c.run(later * time.Millisecond)
		c.hosts[1].stopped = true
		from := c.now
		c.run(2 * time.Second)
		pause := c.longestPause(from)
		assert.T(t, pause < 500*time.Millisecond, fmt.Sprintf("%d ms later: no write for %v", later, pause))
	}
}
