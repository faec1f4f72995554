package client

import (
	"runtime"
	"slices"
	"time"
)

// maxBatch is how many bytes of small frames share one write.
const maxBatch = 64 << 10

// write sends queued requests until the connection breaks.
func (cn *conn) write() {
	for {
		select {
		case <-cn.queued:
			if err := cn.flush(); err != nil {
				cn.fail(err)
				return
			}
		case <-cn.broken:
			return
		}
	}
}

// writeAtOnce writes the only call of a connection without waking the writer. It does not wait. It returns
// false if the frame, or the rest of it, is left to the writer. The caller holds cn.mu.
func (cn *conn) writeAtOnce(cl *call) bool {
	if cn.direct == nil || len(cl.frame) > maxBatch {
		return false
	}
	n := cn.direct.Write(cl.frame)
	cl.sent, cl.frame = n > 0, cl.frame[n:]
	if len(cl.frame) > 0 {
		return false
	}
	cl.frame = nil
	return true
}

// flush writes until the queue is empty. Requests queued during one write go out together in the
// next.
func (cn *conn) flush() error {
	var batch []byte
	for {
		runtime.Gosched() // lets other callers queue their requests first
		batch = cn.nextBatch(batch[:0])
		if len(batch) == 0 {
			return nil
		}
		if err := cn.writeAll(batch); err != nil {
			return err
		}
	}
}

// nextBatch takes frames from the queue, up to maxBatch bytes or a single larger one, and marks
// them as sent. It appends them to dst, or returns a single frame without copying it.
func (cn *conn) nextBatch(dst []byte) []byte {
	cn.mu.Lock()
	defer cn.mu.Unlock()
	cn.writing = len(cn.queue) > 0
	if len(cn.queue) > 0 && len(cn.queue[0].frame) >= maxBatch || len(cn.queue) == 1 {
		return cn.pop()
	}
	for len(cn.queue) > 0 && len(dst)+len(cn.queue[0].frame) <= maxBatch {
		dst = append(dst, cn.pop()...)
	}
	return dst
}

func (cn *conn) pop() []byte {
	cl := cn.queue[0]
	cn.queue[0] = nil // else the queue's array would keep the response alive
	cn.queue = cn.queue[1:]
	frame := cl.frame
	cl.frame = nil
	if !cl.sent { // otherwise writeAtOnce has sent a part, and a caller that has given up may be reading this field
		cl.sent = true
	}
	return frame
}

// writeAll allows two heartbeats for each maxBatch bytes.
func (cn *conn) writeAll(b []byte) error {
	for chunk := range slices.Chunk(b, maxBatch) {
		if err := cn.nc.SetWriteDeadline(time.Now().Add(2 * cn.c.cfg.Heartbeat)); err != nil {
			return err
		}
		if _, err := cn.nc.Write(chunk); err != nil {
			return err
		}
	}
	return nil
}
