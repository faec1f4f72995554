package memory

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"
)

const (
	// LargeMessage is the size above which a request or an answer needs a [Pass], in bytes.
	LargeMessage = 32 << 10

	// MessageCopies is how much memory a byte of room stands for, at the gates that count the bytes of a message.
	MessageCopies = 10

	// StallTimeout is how long a client may take to send or read a large message while others wait for its room.
	StallTimeout = 10 * time.Second
)

// A Gate limits the bytes of the large messages that are in memory at once. Others wait in order. A message that
// exceeds the limit passes alone. A nil Gate has no limit.
type Gate struct {
	limit   int64 // of the room for one message
	room    *semaphore.Weighted
	waiting atomic.Int32
	largest atomic.Int64
}

// NewGate returns a gate for a share, or nil if that is 0.
func NewGate(share int64) *Gate {
	if share == 0 {
		return nil
	}
	return &Gate{limit: share, room: semaphore.NewWeighted(share)}
}

// NewSharedGate is NewGate, but one message counts as at most three quarters of the share. So the largest messages
// still pass one at a time, but need not wait for a few slow readers of smaller ones.
func NewSharedGate(share int64) *Gate {
	g := NewGate(share)
	if g != nil {
		g.limit -= share / 4
	}
	return g
}

// A Pass is the room for one message. Any goroutine may call its methods, also if it is nil.
type Pass struct {
	gate *Gate

	mu    sync.Mutex
	size  int64
	stall *time.Timer // nil unless the client has to act
}

// Enter waits for room. The error is that of ctx.
func (g *Gate) Enter(ctx context.Context, size int64) (*Pass, error) {
	pass, hasRoom := g.TryEnter(size)
	if hasRoom {
		return pass, nil
	}
	g.waiting.Add(1)
	defer g.waiting.Add(-1)
	size = min(size, g.limit)
	if err := g.room.Acquire(ctx, size); err != nil {
		return nil, err
	}
	return &Pass{gate: g, size: size}, nil
}

// TryEnter is Enter without waiting. It fails while others wait, so that they keep their order.
func (g *Gate) TryEnter(size int64) (pass *Pass, hasRoom bool) {
	if g == nil {
		return nil, true
	}
	for old := g.largest.Load(); size > old; old = g.largest.Load() {
		g.largest.CompareAndSwap(old, size)
	}
	size = min(size, g.limit)
	if !g.room.TryAcquire(size) {
		return nil, false
	}
	return &Pass{gate: g, size: size}, true
}

// Largest returns the most room that one message has asked for. Tests compare it with the memory that was taken.
func (g *Gate) Largest() int64 { return g.largest.Load() }

// OnStall calls evict once if the timeout has passed and others wait, unless Keep or Release is called before. Without
// it, one frozen client would block all others. A further call replaces the timeout, for a client that makes progress.
func (p *Pass) OnStall(timeout time.Duration, evict func()) {
	if p == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.stall != nil {
		p.stall.Stop()
	}
	p.stall = time.AfterFunc(timeout, func() {
		if p.blocksOthers(timeout) {
			evict()
		}
	})
}

// blocksOthers reports whether the client is stalled and others wait. If none do, it checks again later.
func (p *Pass) blocksOthers(again time.Duration) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.stall != nil && p.gate.waiting.Load() == 0 {
		p.stall.Reset(again)
		return false
	}
	return p.stall != nil
}

// Keep says that the client has done its part, and releases all but size bytes.
func (p *Pass) Keep(size int64) {
	if p == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.stall != nil {
		p.stall.Stop()
		p.stall = nil
	}
	if size < p.size {
		p.gate.room.Release(p.size - size)
		p.size = size
	}
}

// Release releases the room. It may be called more than once.
func (p *Pass) Release() { p.Keep(0) }
