package peer

import (
	"context"
	"errors"
	"sync"

	"golang.org/x/sync/semaphore"

	"github.com/ha/doozerd/internal/memory"
	"github.com/ha/doozerd/peer/internal/core"
)

// ErrClosed means that the node is closed. The mutation was not applied.
var ErrClosed = errors.New("node is closed")

// A queue takes proposals from any goroutine to the loop. The proposals in it and those that the loop has under
// way are limited by number and size.
type queue struct {
	ready chan struct{} // holds a token if there may be proposals to take

	count    *semaphore.Weighted
	bytes    *semaphore.Weighted
	reserve  *semaphore.Weighted // for small proposals, which must not wait for the room of large ones
	maxBytes int64

	mu       sync.Mutex
	closed   bool
	waiting  []core.Proposal
	forDisks int             // how many of them will wait for the disks
	spare    []core.Proposal // memory of the slice taken before, to be reused
}

// reserveFraction says how much smaller the reserve is than the other room.
const reserveFraction = 16

func newQueue(maxBytes int64) *queue {
	return &queue{
		ready:    make(chan struct{}, 1),
		count:    semaphore.NewWeighted(MaxProposals),
		bytes:    semaphore.NewWeighted(maxBytes),
		reserve:  semaphore.NewWeighted(maxBytes / reserveFraction),
		maxBytes: maxBytes,
	}
}

// put adds p. It blocks until there is room. It returns the error of ctx, or ErrClosed, if p was not added.
func (q *queue) put(ctx context.Context, p core.Proposal) error {
	p.Gone = ctx.Done()
	p.Held = core.Weight{Count: 1, Bytes: min(max(int64(len(p.Mutation)), p.Growth), q.maxBytes)}
	if err := q.acquire(ctx, &p.Held); err != nil {
		return err
	}
	if err := q.append(p); err != nil {
		q.release(p.Held)
		return err
	}
	select {
	case q.ready <- struct{}{}:
	default: // there already is a token
	}
	return nil
}

// acquire waits for the room of w. If that comes from the reserve, it changes w accordingly.
func (q *queue) acquire(ctx context.Context, w *core.Weight) error {
	if err := q.count.Acquire(ctx, w.Count); err != nil {
		return err
	}
	if w.Bytes == 0 { // a barrier, which the semaphores would put behind the waiting writes
		return nil
	}
	if w.Bytes < memory.LargeMessage && q.reserve.TryAcquire(w.Bytes) {
		w.Reserve = w.Bytes
		w.Bytes = 0
		return nil
	}
	if err := q.bytes.Acquire(ctx, w.Bytes); err != nil {
		q.count.Release(w.Count)
		return err
	}
	return nil
}

func (q *queue) append(p core.Proposal) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.closed {
		return ErrClosed
	}
	q.waiting = append(q.waiting, p)
	if p.Waits {
		q.forDisks++
	}
	return nil
}

// A queueLength counts the proposals in a queue: all of them, and those whose answers wait for the disks.
type queueLength struct{ all, forDisks int }

func (q *queue) length() queueLength {
	q.mu.Lock()
	defer q.mu.Unlock()
	return queueLength{len(q.waiting), q.forDisks}
}

// release frees the room of answered proposals.
func (q *queue) release(w core.Weight) {
	q.count.Release(w.Count)
	q.bytes.Release(w.Bytes)
	q.reserve.Release(w.Reserve)
}

// take returns all waiting proposals in their order. The slice is valid until the next take. The caller clears
// it, so that it keeps no memory alive.
func (q *queue) take() []core.Proposal {
	q.mu.Lock()
	defer q.mu.Unlock()
	taken := q.waiting
	q.waiting, q.spare, q.forDisks = q.spare[:0], taken, 0
	return taken
}

// close makes put return ErrClosed from now on.
func (q *queue) close() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.closed = true
}
