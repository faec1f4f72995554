package turns

import (
	"runtime"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/bmizerany/assert"
)

func stays() bool { return false }

// enqueue adds a waiter to a queue whose turns the test gives.
func enqueue(q *Queue, hasLeft func() bool) chan bool {
	w := waiter{hasLeft, make(chan bool, 1)}
	q.waiters = append(q.waiters, w)
	return w.result
}

func TestNewestWaiterIsFirst(t *testing.T) {
	q := new(Queue)
	older, newer := enqueue(q, stays), enqueue(q, stays)
	assert.T(t, q.giveTurn())
	assert.Equal(t, []int{0, 1}, []int{len(older), len(newer)})
}

func TestClientThatHasLeftGetsNoTurn(t *testing.T) {
	q, hasLeft := new(Queue), func() bool { return true }
	assert.T(t, !q.Wait(hasLeft))
	first, second, third, fourth := enqueue(q, hasLeft), enqueue(q, stays), enqueue(q, stays), enqueue(q, hasLeft)
	assert.T(t, q.giveTurn())
	assert.Equal(t, 1, q.sweep())
	assert.Equal(t, []any{false, 0, true, false}, []any{<-first, len(second), <-third, <-fourth})
}

// No work ends before all has begun, and the only processor is never idle.
func TestNeitherStalledWorkNorLoadStopsTheTurns(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	const count = 10
	var q Queue
	var begun, refused atomic.Int32
	var work sync.WaitGroup
	for range count {
		work.Go(func() {
			if !q.Wait(stays) {
				refused.Add(1)
			}
			for begun.Add(1); begun.Load() < count; {
				runtime.Gosched()
			}
		})
	}
	work.Wait()
	assert.Equal(t, int32(0), refused.Load())
}
