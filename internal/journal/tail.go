package journal

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
)

const (
	// maxTail is how many bytes behind an unreadable record are searched for intact ones. A file with a longer rest is damaged.
	maxTail = 64 << 20

	// maxTailChecks is how many bytes may be checked for that: values may look like thousands of large records.
	maxTailChecks = 1 << 30
)

// atUnreadable returns the error for a record that cannot be read, of which these bytes were taken from the file. A power cut can store
// any part of the last write, with zeros for the rest. So the file ends here if no intact record follows. Otherwise it is damaged.
func (r *Reader) atUnreadable(cause error, taken ...[]byte) error {
	tail, err := io.ReadAll(io.LimitReader(io.MultiReader(bytes.NewReader(bytes.Join(taken, nil)), r.in), maxTail+1))
	isShort, written := len(tail) <= maxTail, len(bytes.TrimRight(tail, "\x00"))
	switch {
	case err != nil && !errors.Is(err, io.ErrUnexpectedEOF): // of a compressed file that was cut
		return err
	case r.last == StateEnd && isTrailer(r.offset, tail):
		return io.EOF
	case written == 0 && (isShort || r.onlyZeros()):
		if r.last >= StateEnd {
			return io.EOF // the zeros mean nothing
		}
	case !isShort || hasRecord(tail, written, r.rev):
		return &DamageError{Offset: r.offset, cause: cause}
	}
	return &DamageError{Offset: r.offset, Torn: true, cause: io.ErrUnexpectedEOF}
}

// isTrailer reports whether the tail at an offset is what etcdctl snapshot save needs behind a backup: zeros up to a
// multiple of 512 bytes, and a SHA-256. The records have checksums of their own.
func isTrailer(offset int64, tail []byte) bool {
	const block, sumSize = 512, 32
	zeros := len(tail) - sumSize
	isPadding := 0 <= zeros && zeros <= block && (offset+int64(zeros))%block == 0
	return isPadding && len(bytes.TrimLeft(tail[:zeros], "\x00")) == 0
}

// onlyZeros reports whether nothing but zeros follows.
func (r *Reader) onlyZeros() bool {
	for {
		b, err := r.in.ReadByte()
		if b != 0 || err != nil {
			return errors.Is(err, io.EOF)
		}
	}
}

// hasRecord reports whether tail has an intact record behind its first one, which cannot be read. Behind written, it has only zeros. A
// checksum proves a record only together with that of the record before, which may be lost. So a record counts if its checksum continues
// the one in any head before it, or if it is the last one and its rev is above rev.
func hasRecord(tail []byte, written int, rev int64) bool {
	checked := 0
	for at := range max(0, written-headSize) {
		body := recordAt(tail, at)
		if body == nil && at > 0 {
			continue
		}
		end := at + headSize + int(binary.BigEndian.Uint32(tail[at:]))
		if next := recordAt(tail, end); next != nil {
			checked += len(next)
			before := binary.BigEndian.Uint32(tail[at+4:])
			if checksum(before, tail[end:end+4], next) == binary.BigEndian.Uint32(tail[end+4:]) {
				return true
			}
		} else if at > 0 && end >= written {
			checked += len(body)
			if last, err := decodeRecord(body); err == nil && last.Rev > rev {
				return true
			}
		}
		if checked > maxTailChecks {
			return true
		}
	}
	return false
}

// recordAt returns what may be the body of a record that begins at a place, or nil.
func recordAt(tail []byte, at int) []byte {
	begin := at + headSize
	if begin+2 > len(tail) || tail[begin] != kindTag || tail[begin+1] == 0 || tail[begin+1] >= byte(kinds) {
		return nil
	}
	n := int(binary.BigEndian.Uint32(tail[at:]))
	if n < 2 || n > min(MaxRecord, len(tail)-begin) {
		return nil
	}
	return tail[begin : begin+n]
}
