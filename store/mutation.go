package store

import (
	"encoding/binary"
	"fmt"
	"slices"
)

// Special values of guards and revs.
const (
	// Clobber as a guard allows any change.
	Clobber int64 = -1
	// Missing as a guard allows a change only if the file does not exist. As a rev it means that there is no file.
	Missing int64 = 0
	// Dir is the rev of a directory.
	Dir int64 = -2
)

// MaxBody is the maximum length of a body in the encoding of a mutation, in bytes. Servers have a much lower limit
// for their clients.
const MaxBody = 64 << 20

// Op is the operation of a mutation.
type Op uint8

// The operations.
const (
	Set   Op = iota + 1 // set the body of the file, and create the file if it is missing
	Del                 // remove the file; succeeds if it is missing
	Check               // compare the guard, and change nothing; only in a transaction
)

// Mutation is a proposed change of one file.
type Mutation struct {
	Op   Op
	Path string
	// Guard is the newest rev of the file that the change may replace. A missing file has rev 0, so any Guard above
	// 0 allows the change. See also Clobber and Missing. Other negative guards allow nothing.
	Guard int64
	Body  []byte // for Set
	// Session binds the file to this session, for Set. "" leaves the binding of the file as it is.
	Session string
}

// A mutation is encoded as the version, the operation, the guard (zigzag varint), the length of the path (varint),
// the path, and the body, which is the rest. Each mutation has exactly one encoding.
const mutationVersion = 1

// Append appends the encoding of m to dst. If its path or its session needs a later level, that is the encoding of a
// transaction with one change.
func (m Mutation) Append(dst []byte) []byte {
	if m.Session != "" || hasLaterNames(m.Path) {
		return Transaction{{Op: m.Op, Path: m.Path, Guard: m.Guard, Body: m.Body, Session: m.Session}}.Append(dst)
	}
	var buf [2 + 2*binary.MaxVarintLen64]byte
	head := append(buf[:0], mutationVersion, byte(m.Op))
	head = binary.AppendVarint(head, m.Guard)
	head = binary.AppendUvarint(head, uint64(len(m.Path)))
	dst = slices.Grow(dst, len(head)+len(m.Path)+len(m.Body))
	dst = append(append(dst, head...), m.Path...)
	return append(dst, m.Body...)
}

// DecodeMutation decodes a mutation, and skips its envelope. The Body is a part of b. An error wraps ErrBadMutation: b is not what Append
// makes of a mutation with a valid operation, path and body.
func DecodeMutation(b []byte) (Mutation, error) {
	d := mutationDecoder{rest: open(b).content}
	version, op := d.byte(), Op(d.byte())
	guard := d.varint()
	path := string(d.bytes(d.uvarint()))
	m := Mutation{Op: op, Path: path, Guard: guard, Body: d.rest}
	switch {
	case d.broken:
		return Mutation{}, fmt.Errorf("%w: cut short, or a number not in its shortest form", ErrBadMutation)
	case version != mutationVersion:
		return Mutation{}, fmt.Errorf("%w: version %d", ErrBadMutation, version)
	case op != Set && op != Del:
		return Mutation{}, fmt.Errorf("%w: operation %d", ErrBadMutation, op)
	case len(m.Body) > MaxBody:
		return Mutation{}, fmt.Errorf("%w: body of %d bytes, more than %d", ErrBadMutation, len(m.Body), MaxBody)
	case op == Del && len(m.Body) > 0:
		return Mutation{}, fmt.Errorf("%w: a delete with a body", ErrBadMutation)
	}
	if why := nameProblem(path, ""); why != "" { // not CheckPath: earlier releases must come to the same result
		return Mutation{}, fmt.Errorf("%w: %w: %s", ErrBadMutation, ErrBadPath, why)
	}
	if op == Del {
		m.Body = nil
	}
	return m, nil
}

// A mutationDecoder decodes fields from the beginning of rest. Once broken is set, it returns zeros.
type mutationDecoder struct {
	rest   []byte
	broken bool
}

func (d *mutationDecoder) byte() byte {
	b := d.bytes(1)
	if d.broken {
		return 0
	}
	return b[0]
}

func (d *mutationDecoder) bytes(n uint64) []byte {
	if d.broken || n > uint64(len(d.rest)) {
		d.broken = true
		return nil
	}
	b := d.rest[:n:n]
	d.rest = d.rest[n:]
	return b
}

func (d *mutationDecoder) uvarint() uint64 {
	v, n := binary.Uvarint(d.rest)
	if n <= 0 || n > 1 && d.rest[n-1] == 0 { // with a last byte of 0 it is not the shortest form
		d.broken = true
		return 0
	}
	d.rest = d.rest[n:]
	return v
}

func (d *mutationDecoder) varint() int64 {
	u := d.uvarint()
	return int64(u>>1) ^ -int64(u&1)
}
