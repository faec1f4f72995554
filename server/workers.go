package server

import (
	"context"
	"sync"
	"sync/atomic"
)

// maxIdleWorkers limits the goroutines that wait for a job. Over TLS, the answers to the renewals of many clients need some dozens.
const maxIdleWorkers = 64

// A workerPool runs each job on its own goroutine, at once. A goroutine that has finished its job
// waits for another: its stack has grown already, and growing a new one costs as much as most jobs. With a new goroutine
// for each job, a SET takes 6 to 12 % more processor time.
type workerPool struct {
	ctx     context.Context // when it ends, idle goroutines end
	jobs    chan job
	idle    atomic.Int32
	running sync.WaitGroup
}

// A job is work for one connection.
type job struct {
	conn *conn
	do   func(*conn)
}

func newWorkerPool(ctx context.Context) *workerPool {
	return &workerPool{ctx: ctx, jobs: make(chan job)}
}

// start runs j and returns without waiting for it.
func (w *workerPool) start(j job) {
	select {
	case w.jobs <- j:
	default:
		w.running.Go(func() { w.work(j) })
	}
}

func (w *workerPool) work(j job) {
	for ok := true; ok; j, ok = w.next() {
		j.do(j.conn)
		j.conn.async.Done()
	}
}

// next waits for a job. It returns false if this goroutine is not needed any more.
func (w *workerPool) next() (j job, ok bool) {
	defer w.idle.Add(-1)
	if w.idle.Add(1) > maxIdleWorkers {
		return job{}, false
	}
	select {
	case j := <-w.jobs:
		return j, true
	case <-w.ctx.Done():
		return job{}, false
	}
}

// runAsync runs do on another goroutine. The connection is not closed before do returns.
func (c *conn) runAsync(do func(*conn)) {
	c.async.Add(1)
	c.srv.workers.start(job{c, do})
}
