package server

import (
	"slices"
	"sync"
)

const (
	// maxFanOutWorkers limits the goroutines that write to many clients.
	maxFanOutWorkers = 4

	// fanOutShare is for how many connections there is one of them.
	fanOutShare = 64
)

// A fanOut writes to many connections on few goroutines: an event, or the answers to renewals. A
// goroutine for each connection would cost as much as the write itself. So these must not wait for
// any client: what a connection does not take at once is left to a job of its own.
type fanOut struct {
	mu      sync.Mutex
	due     []*conn // their role of writing belongs to the workers
	workers int
}

// enqueueEvents queues responses for a watch with tag t. The caller holds c.mu.
func (c *conn) enqueueEvents(t tag, responses ...response) {
	c.shareWriter()
	for _, r := range responses {
		r.tag = t
		c.enqueue(r)
	}
}

// shareWriter gives the role of writing to the workers of the fan-out, if it is free. The caller holds c.mu, and queues a response.
func (c *conn) shareWriter() {
	if !c.closed && !c.outbox.hasWriter && c.tryWriter != nil {
		c.outbox.hasWriter = true // so that enqueue starts no job
		c.srv.fanOut.add(c)
	}
}

// add lets a worker write the outbox of c. The worker has the role of writing. The caller holds c.mu.
func (f *fanOut) add(c *conn) {
	c.async.Add(1)
	f.mu.Lock()
	defer f.mu.Unlock()
	f.due = append(f.due, c)
	if f.workers < maxFanOutWorkers && len(f.due) > f.workers*fanOutShare {
		f.workers++
		c.srv.workers.running.Go(f.work)
	}
}

func (f *fanOut) work() {
	e := encoders.Get().(*encoder)
	defer e.release()
	for all := f.take(nil); len(all) > 0; all = f.take(all) {
		for _, c := range all {
			c.writeAtOnce(e)
			c.async.Done()
		}
	}
}

// take removes and returns some connections, in the memory of spare. If there are none, the worker
// must end.
func (f *fanOut) take(spare []*conn) []*conn {
	clear(spare)
	f.mu.Lock()
	defer f.mu.Unlock()
	n := min(len(f.due), fanOutShare)
	taken := append(spare[:0], f.due[:n]...)
	clear(f.due[:n]) // else the array would keep the connections alive
	f.due = f.due[n:]
	if n == 0 {
		f.workers--
		f.due = nil
	}
	return taken
}

// An unfinishedWrite has the frames of some responses that are not written yet.
type unfinishedWrite struct {
	frames    []byte
	responses *responseList
}

// writeAtOnce writes the queued responses as far as the connection takes them without waiting. The
// caller has the role of writing. It loses the role, to a job if anything is left.
func (c *conn) writeAtOnce(e *encoder) {
	for {
		b := c.takeFew()
		if b == nil {
			return
		}
		e.all(b.responses)
		if n := c.tryWriter.Write(e.buf); n < len(e.buf) {
			c.unfinished = unfinishedWrite{slices.Clone(e.buf[n:]), b}
			c.runAsync((*conn).writeQueued)
			return
		}
		c.noteWritten(b.responses)
		b.release()
	}
}

// takeFew removes and returns the queued responses if they fit into one write. If there are none, it
// gives up the role of writing. If there are too many, or a watch is behind, it gives the role to a
// job.
func (c *conn) takeFew() *responseList {
	c.mu.Lock()
	defer c.mu.Unlock()
	o := &c.outbox
	switch {
	case len(o.behind) > 0 || o.size > chunkSize:
		c.runAsync((*conn).writeQueued)
		return nil
	case o.queue == nil:
		o.hasWriter = false
		return nil
	}
	b := o.queue
	o.queue = nil
	return b
}

// finishUnfinished writes what writeAtOnce has left.
func (c *conn) finishUnfinished() {
	u := c.unfinished
	if u.responses == nil {
		return
	}
	c.unfinished = unfinishedWrite{}
	if err := c.write(u.frames); err != nil {
		c.writeFailed(err)
	} else {
		c.noteWritten(u.responses.responses)
	}
	u.responses.release()
}
