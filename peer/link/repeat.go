package link

import (
	"encoding/binary"
	"fmt"

	"github.com/ha/doozerd/internal/wire"
)

// Small frames begin almost alike, because each names the cluster, the sender and the receiver. A frame of the kind
// [wire.PeerRepeat] omits a run of bytes that the previous body had at the same position. The handler gets the whole
// body, so this package need not know what the bytes mean, and the handler's checksum covers them.
const (
	runBytes = 2 // the position and the length of the run

	// A shorter run may be a coincidence. The run is the first of this length, and not the longest. Otherwise it could
	// begin in a value, and the size of an encrypted frame would tell how much two values have in common.
	minRun = 16

	// maxRunEnd is the number of bytes that both sides keep of the previous body.
	maxRunEnd = 255

	// maxRepeatBody is the size of the largest body that may be shortened. The receiver must copy such a body.
	maxRepeatBody = 1024
)

// A repeater shortens the frames of one connection, or restores them. Both ends must pass it each frame, in order.
type repeater struct {
	previous []byte // the beginning of the last whole body
	restored []byte // reused memory
}

func (r *repeater) remember(body []byte) {
	r.previous = append(r.previous[:0], body[:min(len(body), maxRunEnd)]...)
}

// sharedRun returns where a body repeats the previous one. The length is 0 if the body must be sent whole.
func (r *repeater) sharedRun(body []byte) (start, length int) {
	if len(body) > maxRepeatBody {
		return 0, 0
	}
	for k := range min(len(body), len(r.previous)) {
		if body[k] == r.previous[k] {
			length++
			continue
		}
		if length >= minRun {
			break
		}
		start, length = k+1, 0
	}
	if length < minRun {
		return 0, 0
	}
	return start, length
}

// shorten rewrites a batch of data frames in place. Each frame ends with room bytes for its seal.
func (r *repeater) shorten(batch []byte, room int) []byte {
	short := batch[:0]
	for len(batch) > 0 {
		size := int(binary.BigEndian.Uint32(batch))
		frame := batch[sizeBytes:][:size]
		batch = batch[sizeBytes+size:]
		body := frame[kindBytes : size-room]
		start, length := r.sharedRun(body)
		r.remember(body)
		if length > 0 {
			frame = omitRun(frame, start, length)
		}
		short = binary.BigEndian.AppendUint32(short, uint32(len(frame)))
		short = append(short, frame...)
	}
	return short
}

// omitRun turns a data frame into a frame of the kind PeerRepeat, which ends where the data frame did.
func omitRun(frame []byte, start, length int) []byte {
	before := frame[kindBytes:][:start]
	short := frame[length-runBytes:]
	copy(short[kindBytes+runBytes:], before)
	short[0], short[kindBytes], short[kindBytes+1] = wire.PeerRepeat, byte(start), byte(length)
	return short
}

// body returns the whole body of a frame of the kind PeerData or PeerRepeat. The body is valid until the next call.
func (r *repeater) body(frame []byte) (body []byte, err error) {
	body = frame[kindBytes:]
	if frame[0] == wire.PeerRepeat {
		body, err = r.restore(body)
	}
	r.remember(body)
	return body, err
}

func (r *repeater) restore(content []byte) ([]byte, error) {
	if len(content) < runBytes {
		return nil, fmt.Errorf("%w: a repeat frame without a position and a length", ErrProtocol)
	}
	start, length, rest := int(content[0]), int(content[1]), content[runBytes:]
	if start > len(rest) || start+length > len(r.previous) || len(rest)+length > maxRepeatBody {
		return nil, fmt.Errorf("%w: a frame of %d bytes cannot repeat %d bytes from position %d", ErrProtocol, len(rest), length, start)
	}
	r.restored = append(r.restored[:0], rest[:start]...)
	r.restored = append(r.restored, r.previous[start:start+length]...)
	r.restored = append(r.restored, rest[start:]...)
	return r.restored, nil
}
