package journal

import (
	"encoding/binary"
	"hash/crc32"

	"google.golang.org/protobuf/encoding/protowire"
)

// Skip passes over the next files and whole transactions that have no wanted path: see [Reader.Only]. It checks their
// checksums, and takes a fraction of the time of Next. It stops before a change that is after maxRev, and
// whenever it would have to read on. It returns the rev and the time of the last change that it has passed over, or
// zeros. The time is in milliseconds. Call it only between transactions.
func (r *Reader) Skip(maxRev int64) (rev, time int64) {
	buffered, _ := r.in.Peek(r.in.Buffered())
	table := castagnoli()
	sum, last, done := r.sum, r.rev, 0
	for at := 0; r.err == nil && len(buffered)-at > headSize; {
		head, rest := buffered[at:at+headSize], buffered[at+headSize:]
		n := int64(binary.BigEndian.Uint32(head))
		if n > int64(len(rest)) {
			break
		}
		var o outline
		o.read(rest[:n])
		isFile := o.kind == File && r.last == File
		isChange := (o.kind == Set || o.kind == Del) && r.last >= StateEnd && o.rev > last
		maySkip := isFile || isChange && o.rev <= maxRev
		if !maySkip || r.wanted(o.path) {
			break
		}
		sum = crc32.Update(crc32.Update(sum, table, head[:4]), table, rest[:n])
		if sum != binary.BigEndian.Uint32(head[4:]) {
			break // Next judges the damage
		}
		at += headSize + int(n)
		if isChange {
			last = o.rev
		}
		if o.more {
			continue
		}
		done, r.sum, r.rev = at, sum, last
		if isChange {
			rev, time = o.rev, o.time
		}
	}
	_, _ = r.in.Discard(done) // they are buffered
	r.offset += int64(done)
	return rev, time
}

// An outline has the first fields of a record.
type outline struct {
	kind      Kind // 0 if the fields are not in the order in which they are written
	more      bool
	rev, time int64
	path      []byte
}

// read fills an empty outline from the body of a record. Returning a copy would take an eighth of the time of Skip.
func (o *outline) read(b []byte) {
	const varint, bytes = byte(protowire.VarintType), byte(protowire.BytesType)
	if len(b) < 2 || b[0] != kindTag {
		return
	}
	kind := Kind(b[1])
	for b = b[2:]; len(b) > 1; {
		tag, value, n := b[0], uint64(b[1]), 1
		if value >= 0x80 {
			value, n = protowire.ConsumeVarint(b[1:])
		}
		if n < 0 || tag&7 == bytes && value > uint64(len(b)-1-n) {
			return
		}
		b = b[1+n:]
		switch tag {
		case byte(revField<<3) | varint:
			o.rev = int64(value)
		case byte(pathField<<3) | bytes:
			o.path, b = b[:value], b[value:]
		case byte(bodyField<<3) | bytes, byte(sessionField<<3) | bytes:
			b = b[value:]
		case byte(moreField<<3) | varint:
			o.more = value != 0
		case byte(timeField<<3) | varint:
			if o.path != nil {
				o.kind, o.time = kind, int64(value)
			}
			return
		default:
			return
		}
	}
}
