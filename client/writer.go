package client

import (
	"runtime"
	"slices"
	"time"
)

// maxBatch is how many bytes of small frames share one write.
const maxBatch = 64 << 10

// write sends queued requests and checks that the server is alive, until the connection breaks.
func (cn *conn) write() {
	beat := time.NewTicker(cn.heartbeat)
	defer beat.Stop()
	liveness := livenessCheck{cn: cn}
	for {
		var err error
		select {
		case <-cn.queued:
			err = cn.flush()
		case <-beat.C:
			err = liveness.check()
		case <-cn.broken:
			return
		}
		if err != nil {
			cn.fail(err)
			return
		}
	}
}

// writeAtOnce writes the only call of a connection without waking the writer. It does not wait. It returns
// false if the frame, or the rest of it, is left to the writer. The caller holds cn.mu.
func (cn *conn) writeAtOnce(cl *call) bool {
	if cn.direct == nil || cl.isLarge {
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
		if err := cn.nc.SetWriteDeadline(time.Now().Add(2 * cn.heartbeat)); err != nil {
			return err
		}
		if _, err := cn.nc.Write(chunk); err != nil {
			return err
		}
	}
	return nil
}

// A livenessCheck distinguishes a server that takes long to answer, a WAIT for example, from one
// that has died or stopped without closing its connection.
type livenessCheck struct {
	cn        *conn
	lastReads uint64 // conn.reads at the last check
	probed    bool   // the last check sent a request
}

// check runs at each heartbeat. If the server owes a response and has sent nothing since the last
// check, the client asks for its rev. If it has still sent nothing at the next check, check returns
// an error.
func (l *livenessCheck) check() error {
	reads := l.cn.reads.Load()
	silent := reads == l.lastReads && l.cn.awaitsResponse()
	l.lastReads = reads
	if silent && l.probed {
		return errNotResponding
	}
	if l.probed = silent; silent {
		l.cn.sendAndForget(conditionRequest())
		l.cn.hang.start()
	}
	return nil
}

// awaitsResponse reports whether any request has no response yet.
func (cn *conn) awaitsResponse() bool {
	cn.mu.Lock()
	defer cn.mu.Unlock()
	return len(cn.calls) > 0
}
