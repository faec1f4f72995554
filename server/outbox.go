package server

import (
	"errors"
	"math"
	"net"
	"os"
	"sync"
	"time"

	"github.com/ha/doozerd/internal/sys/socket"
	"github.com/ha/doozerd/internal/wire"
)

const (
	// maxSpareList is the largest capacity of a response list that is kept for reuse.
	maxSpareList = 1024

	// maxTLSWrite is how many bytes one write passes to TLS. TLS cannot continue after a write that
	// timed out, so even a slow client must be able to read this much within [Config.WriteTimeout].
	maxTLSWrite = 64 << 10
)

var errAborted = errors.New("connection aborted")

// An outbox holds the responses that are not written yet. At most one goroutine has the role of
// writing them. A goroutine that queues a response takes the role if it is free: the reader writes
// later, in flush; any other goroutine starts a job, so that the node's loop never waits for a
// client. The writer gives up the role when it finds the outbox empty.
//
// The writer also reads for watches that are behind, a part for one of them after each queue. That
// may take long, and a CANCEL may follow, so the reader leaves it to a job.
type outbox struct {
	queue     *responseList // nil if empty
	behind    []*watch      // for which the writer reads in turn
	size      int           // bytes of all responses that are not written
	excess    int           // the part of size that counts for the memory of the server
	pages     int           // bytes of the pages that are not written
	hasWriter bool          // a goroutine has the role of writing
	broken    bool          // nothing can be written any more
}

// A responseList holds responses in the order in which they are written.
type responseList struct{ responses []response }

var responseLists = sync.Pool{New: func() any { return new(responseList) }}

// release returns b to the pool, without its responses.
func (b *responseList) release() {
	clear(b.responses)
	b.responses = b.responses[:0]
	if cap(b.responses) <= maxSpareList {
		responseLists.Put(b)
	}
}

func (o *outbox) add(r response) {
	if o.queue == nil {
		o.queue = responseLists.Get().(*responseList)
	}
	r.cost = r.size()
	if last := len(o.queue.responses) - 1; last >= 0 && r.sharesValue(&o.queue.responses[last]) {
		r.cost -= len(r.value)
	}
	o.size += r.cost
	o.queue.responses = append(o.queue.responses, r)
}

// respond queues a response from the reader.
func (c *conn) respond(r response) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.claimWriter()
	c.enqueue(r)
}

// claimWriter gives the reader the role of writing if it is free. Only the reader calls it, with
// c.mu held.
func (c *conn) claimWriter() {
	if !c.outbox.hasWriter {
		c.outbox.hasWriter, c.readerWrites = true, true
	}
}

// enqueue queues a response. If no goroutine has the role of writing, it starts a job for that. The
// caller holds c.mu.
func (c *conn) enqueue(r response) {
	if c.closed || c.outbox.broken {
		return
	}
	c.outbox.add(r)
	if c.outbox.size > c.config().MaxUnread || !c.countUnread() {
		c.abort()
		c.srv.cut.Add(1)
		return
	}
	c.startWriter()
}

// countUnread counts the unread responses above the allowance of a connection. It returns false if they have
// grown, and the server has no memory for that. The caller holds c.mu.
func (c *conn) countUnread() bool {
	o := &c.outbox
	excess := max(0, o.size-c.config().minUnreadLimit())
	switch more := int64(excess - o.excess); {
	case more < 0:
		c.srv.unreadMemory.Release(-more)
	case more > 0 && !c.srv.unreadMemory.Take(more):
		return false
	}
	o.excess = excess
	return true
}

// releaseUnread is called when nothing is written any more.
func (c *conn) releaseUnread() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.srv.unreadMemory.Release(int64(c.outbox.excess))
	c.outbox.excess = 0
	c.releasePages(c.outbox.pages)
}

// startWriter starts a job that writes, unless a goroutine has the role of writing. The caller holds
// c.mu.
func (c *conn) startWriter() {
	if !c.outbox.hasWriter {
		c.outbox.hasWriter = true
		c.runAsync((*conn).writeQueued)
	}
}

// abort ends the connection at once, without writing the queued responses. The caller holds c.mu.
func (c *conn) abort() {
	c.outbox.broken = true
	c.outbox.queue, c.outbox.behind = nil, nil
	c.shutdownLocked(socket.Past)
}

// flush writes the queued responses if the reader has the role of writing, and gives up the role.
func (c *conn) flush() {
	if c.readerWrites {
		c.readerWrites = false
		c.writeAll(true)
	}
}

// flushAll writes the remaining responses at the end of the connection.
func (c *conn) flushAll() {
	c.mu.Lock()
	c.claimWriter()
	c.mu.Unlock()
	c.flush()
	c.async.Wait()
}

// writeQueued is the job of a writer.
func (c *conn) writeQueued() { c.writeAll(false) }

// writeAll writes until the outbox is empty and no watch is behind. The caller has the role of
// writing and loses it.
func (c *conn) writeAll(isReader bool) {
	e := encoders.Get().(*encoder)
	defer e.release()
	c.finishUnfinished()
	for b, w := c.takeQueued(isReader); b != nil || w != nil; b, w = c.takeQueued(isReader) {
		if b != nil {
			c.writeAndRelease(e, b)
		}
		if w != nil {
			c.writeAndRelease(e, w.nextPart())
		}
	}
}

func (c *conn) writeAndRelease(e *encoder, b *responseList) {
	if err := c.writeList(e, b); err != nil {
		c.writeFailed(err)
	}
	b.release()
}

// takeQueued removes and returns the queued responses, and a watch that is behind, to be written in
// this order. If there is neither, it gives up the role of writing. The reader gives it to a job as
// soon as a watch is behind.
func (c *conn) takeQueued(isReader bool) (b *responseList, w *watch) {
	c.mu.Lock()
	defer c.mu.Unlock()
	o := &c.outbox
	if isReader && len(o.behind) > 0 {
		c.runAsync((*conn).writeQueued)
		return nil, nil
	}
	b, o.queue = o.queue, nil
	if len(o.behind) > 0 {
		w, o.behind[0] = o.behind[0], nil // else the array would keep it alive
		o.behind = o.behind[1:]
	}
	if o.hasWriter = b != nil || w != nil; !o.hasWriter {
		c.clearWriteDeadline()
	}
	return b, w
}

// writeFailed aborts the connection after err.
func (c *conn) writeFailed(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if errors.Is(err, os.ErrDeadlineExceeded) && !c.closing {
		c.srv.cut.Add(1)
	}
	c.abort()
}

// writeList encodes and writes a few responses at a time. A thousand responses that share one value
// therefore do not take a thousand times its memory.
func (c *conn) writeList(e *encoder, b *responseList) error {
	for rest := b.responses; len(rest) > 0; {
		n, value := e.chunk(rest)
		if err := c.writeFrames(e.buf, value); err != nil {
			return err
		}
		c.noteWritten(rest[:n])
		rest = rest[n:]
	}
	return nil
}

func (c *conn) noteWritten(responses []response) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := range responses {
		c.outbox.size -= responses[i].cost
		if responses[i].flags&wire.FlagPage != 0 {
			c.releasePages(len(responses[i].value))
		}
		if responses[i].framed {
			releaseCollected(responses[i].value)
			responses[i].value = nil
		}
	}
	if c.outbox.excess > 0 {
		c.countUnread()
	}
	if c.outbox.size <= pauseUnread {
		c.unblockReader()
	}
}

// writeFrames writes frames; value is the end of the last one. The size and the body of a frame go
// out in one write. The value is not copied, except for its beginning where the connection cannot
// write several slices at once.
func (c *conn) writeFrames(frames, value []byte) error {
	switch {
	case len(value) == 0:
		return c.write(frames)
	case len(frames) == 0: // these are frames, too
		return c.write(value)
	}
	if c.tcp != nil {
		return c.writeSlices(net.Buffers{frames, value})
	}
	n := min(len(value), max(c.maxWriteSize()-len(frames), 0))
	if err := c.write(append(frames, value[:n]...)); err != nil {
		return err
	}
	return c.write(value[n:])
}

func (c *conn) maxWriteSize() int {
	if socket.TLS(c.nc) != nil {
		return maxTLSWrite
	}
	return math.MaxInt
}

// write writes b. It fails if the client reads nothing for [Config.WriteTimeout].
func (c *conn) write(b []byte) error {
	if c.tryWriter != nil {
		b = b[c.tryWriter.Write(b):] // usually all of it, and then there is no need for a deadline
	}
	for len(b) > 0 {
		if err := c.setWriteDeadline(); err != nil {
			return err
		}
		n, err := c.nc.Write(b[:min(len(b), c.maxWriteSize())])
		if isFinal(int64(n), err) {
			return err
		}
		b = b[n:]
	}
	return nil
}

// writeSlices is write for several slices in one system call.
func (c *conn) writeSlices(b net.Buffers) error {
	for len(b) > 0 {
		if err := c.setWriteDeadline(); err != nil {
			return err
		}
		if n, err := b.WriteTo(c.tcp); isFinal(n, err) {
			return err
		}
	}
	return nil
}

// isFinal reports whether writing cannot go on after a write of n bytes that returned err. It can
// if the deadline passed but the client has read something.
func isFinal(n int64, err error) bool {
	return err != nil && (n == 0 || !errors.Is(err, os.ErrDeadlineExceeded))
}

// clearWriteDeadline removes the deadline from a TLS connection. TLS also writes messages of its
// own, and cannot continue if one of them times out. The caller holds c.mu.
func (c *conn) clearWriteDeadline() {
	if socket.TLS(c.nc) != nil && !c.closing {
		_ = c.nc.SetWriteDeadline(time.Time{})
	}
}

// setWriteDeadline sets the deadline of the next write.
func (c *conn) setWriteDeadline() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.outbox.broken {
		return errAborted
	}
	deadline := time.Now().Add(c.config().WriteTimeout)
	if c.closing && c.closeDeadline.Before(deadline) {
		deadline = c.closeDeadline
	}
	return c.nc.SetWriteDeadline(deadline)
}
