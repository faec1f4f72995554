// Package turns gives work a low priority, which the Go scheduler cannot do. Without it, a message of a member
// would wait for all TLS handshakes and requests that have arrived before it. A [Queue] is for the handshakes, and
// [Slices] are for the requests.
//
// A turn is only the permission to begin. Nobody holds it, so work that waits for a slow client delays no other work.
// The package must not know what the work is.
package turns

import (
	"os"
	"runtime/metrics"
	"slices"
	"sync"
	"time"
)

// sweepInterval is the time between two searches for waiters whose clients have left.
const sweepInterval = time.Second

// maxPolls limits the wait for other work, which may never end.
const maxPolls = 4

// A Queue lets one waiter begin whenever a processor has served the connections that were ready. So an idle process
// makes nobody wait, and a busy one still makes progress. The zero value is ready for use.
//
// The newest waiter is first. Under overload, the client of the oldest one would give up just after its work is done.
type Queue struct {
	// OnBacklog, if not nil, is called each second while the queue does not become empty, with its length.
	OnBacklog func(waiting int)

	mu        sync.Mutex
	waiters   []waiter // the oldest one first
	isRunning bool     // dispatch runs
}

type waiter struct {
	hasLeft func() bool
	result  chan bool
}

// Wait returns true when the work may begin, or false if its client has left. hasLeft must not block.
func (q *Queue) Wait(hasLeft func() bool) bool {
	if hasLeft() {
		return false
	}
	q.mu.Lock()
	if !q.isRunning {
		q.isRunning = true
		q.mu.Unlock()
		go q.dispatch()
		return true
	}
	w := waiter{hasLeft, make(chan bool, 1)}
	q.waiters = append(q.waiters, w)
	q.mu.Unlock()
	return <-w.result
}

// dispatch gives turns until nobody waits.
func (q *Queue) dispatch() {
	var y yielder
	defer y.close()
	swept := time.Now()
	for y.yield(); q.giveTurn(); y.yield() {
		if time.Since(swept) < sweepInterval {
			continue
		}
		swept = time.Now()
		waiting := q.sweep()
		if q.OnBacklog != nil {
			q.OnBacklog(waiting)
		}
	}
}

// giveTurn lets the next waiter begin. If there is none, it returns false, and dispatch must end.
func (q *Queue) giveTurn() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	for len(q.waiters) > 0 {
		next := len(q.waiters) - 1
		w := q.waiters[next]
		q.waiters = slices.Delete(q.waiters, next, next+1)
		if !w.refuseIfLeft() {
			w.result <- true
			return true
		}
	}
	q.isRunning = false
	return false
}

// sweep refuses the waiters whose clients have left, and returns how many remain.
func (q *Queue) sweep() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.waiters = slices.DeleteFunc(q.waiters, waiter.refuseIfLeft)
	return len(q.waiters)
}

func (w waiter) refuseIfLeft() bool {
	if !w.hasLeft() {
		return false
	}
	w.result <- false
	return true
}

// A yielder waits until the runtime has polled the network, by sending a byte through a pipe. The runtime polls when a
// processor has nothing to run, and otherwise every 10 ms. runtime.Gosched would not poll, and a timer takes a
// millisecond even if there is nothing to do.
type yielder struct{ in, out *os.File }

// yield waits for a poll, and for further ones until the run queue is empty. A busy runtime also polls before that.
func (y *yielder) yield() {
	runnable := []metrics.Sample{{Name: "/sched/goroutines/runnable:goroutines"}}
	for range maxPolls {
		y.awaitPoll()
		metrics.Read(runnable)
		if runnable[0].Value.Uint64() == 0 {
			return
		}
	}
}

func (y *yielder) awaitPoll() {
	if y.in == nil {
		y.in, y.out, _ = os.Pipe()
	}
	if y.in == nil { // there are too many open files
		<-time.After(time.Millisecond)
		return
	}
	go y.out.Write([]byte{0})         // runs when the read has blocked, or another processor is idle
	_, _ = y.in.Read(make([]byte, 1)) // an error only ends the wait early
}

func (y *yielder) close() {
	if y.in != nil {
		y.in.Close()
		y.out.Close()
	}
}
