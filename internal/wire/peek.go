package wire

import (
	"encoding/binary"

	"google.golang.org/protobuf/encoding/protowire"
)

// Peek waits for the frame at an offset in [Reader.Rest], and consumes nothing. It returns the body, which is valid until
// the next call of any method, and the offset of the next frame.
//
// That offset is 0 if it would be above limit, if the frame is too large, or after an error of the source. The source
// must repeat a final error for Next.
func (r *Reader) Peek(offset, limit int) (body []byte, next int) {
	start := offset + headerSize
	if !r.awaitWithin(start, limit) {
		return nil, 0
	}
	size := binary.BigEndian.Uint32(r.Rest()[offset:])
	if int64(size) > int64(r.limit) {
		return nil, 0
	}
	next = start + int(size)
	if !r.awaitWithin(next, limit) {
		return nil, 0
	}
	return r.Rest()[start:next:next], next
}

// awaitWithin is await for many frames, for which the buffer grows in few steps. It reports whether n bytes are there.
func (r *Reader) awaitWithin(n, limit int) bool {
	if n > limit {
		return false
	}
	for r.w-r.r < n {
		r.makeRoom(limit)
		if r.read() != nil {
			return false
		}
	}
	return true
}

// Remove consumes the frame that Peek has found between two offsets.
func (r *Reader) Remove(offset, next int) {
	rest := r.Rest()
	copy(rest[offset:], rest[next:])
	r.w -= next - offset
}

// VerbOf returns the verb of an encoded Request, or 0 if it finds none. It allocates nothing.
func VerbOf(body []byte) (verb Request_Verb) {
	for len(body) > 0 {
		number, kind, size := protowire.ConsumeField(body)
		if size < 0 {
			return 0
		}
		if number == requestVerb && kind == protowire.VarintType {
			_, _, keySize := protowire.ConsumeTag(body)
			value, _ := protowire.ConsumeVarint(body[keySize:])
			verb = Request_Verb(value)
		}
		body = body[size:]
	}
	return verb
}
