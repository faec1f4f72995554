package link

import (
	"encoding/binary"
	"sync"

	"github.com/ha/doozerd/internal/wire"
)

// keptBuffer is the size of the largest buffer that an idle link keeps, in bytes.
const keptBuffer = 256 << 10

// kindBytes is the length of the kind in front of the body of a frame.
const kindBytes = 1

// A queue holds the encoded frames that wait for a link. The writer adds their seals. A queue takes frames only
// while the link is up, that is between open and close.
type queue struct {
	maxFrames, maxBytes int
	counts              *counts // of dropped frames

	ready chan struct{} // holds a token if frames may be waiting

	mu     sync.Mutex
	id     string // of the process at the other end; "" while the link is down
	room   int    // size of a seal in bytes
	frames int
	bytes  []byte
}

// open makes the queue take frames for process id. Each frame gets room bytes for its seal.
func (q *queue) open(id string, room int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.id, q.room = id, room
}

// close empties the queue. It counts the frames that are dropped.
func (q *queue) close() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.counts.noLink.Add(uint64(q.frames))
	q.id, q.frames, q.bytes = "", 0, nil
}

// leadsTo returns the id of the process at the other end, or "" while the link is down.
func (q *queue) leadsTo() string {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.id
}

// push copies the body of a frame into the queue if the link leads to process id. An empty id means any process.
func (q *queue) push(id string, body []byte) {
	q.mu.Lock()
	defer q.mu.Unlock()
	switch {
	case q.id == "" || id != "" && id != q.id:
		q.counts.noLink.Add(1)
		return
	case q.frames > 0 && (q.frames >= q.maxFrames || len(q.bytes)+sizeBytes+kindBytes+len(body)+q.room > q.maxBytes):
		q.counts.noRoom.Add(1)
		return
	}
	q.frames++
	q.bytes = appendFrame(q.bytes, wire.PeerData, body, q.room)
	if q.frames == 1 {
		signal(q.ready)
	}
}

// pushAll adds frames that were taken from another queue with the same room for seals, if the link is up and has room.
func (q *queue) pushAll(batch []byte, frames int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	switch {
	case q.id == "":
		q.counts.noLink.Add(uint64(frames))
	case len(q.bytes) >= q.maxBytes:
		q.counts.noRoom.Add(uint64(frames))
	default:
		q.frames += frames
		q.bytes = append(q.bytes, batch...)
		signal(q.ready)
	}
}

// take returns all queued frames. The queue reuses the memory of spare.
func (q *queue) take(spare []byte) (batch []byte, frames int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	batch, frames = q.bytes, q.frames
	q.bytes, q.frames = spare[:0], 0
	return batch, frames
}

// releaseMemory frees a large buffer if the queue is empty.
func (q *queue) releaseMemory() {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.frames == 0 && cap(q.bytes) > keptBuffer {
		q.bytes = nil
	}
}

// appendFrame appends an encoded frame with room bytes for its seal.
func appendFrame(dst []byte, kind byte, body []byte, room int) []byte {
	dst = binary.BigEndian.AppendUint32(dst, uint32(kindBytes+len(body)+room))
	dst = append(dst, kind)
	dst = append(dst, body...)
	return append(dst, make([]byte, room)...)
}

// sealAll fills in the seals of all frames in batch.
func sealAll(batch []byte, s *sealer) {
	if s == nil {
		return
	}
	for len(batch) > 0 {
		end := sizeBytes + int(binary.BigEndian.Uint32(batch))
		body := end - s.size()
		s.seal(batch[body:end], batch[sizeBytes:body])
		batch = batch[end:]
	}
}

// signal puts a token into c, which has room for one, unless there already is one.
func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
