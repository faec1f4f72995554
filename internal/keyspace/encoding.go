package keyspace

import (
	"encoding/binary"
	"errors"
	"slices"
)

// All encodings consist of zigzag varints, and of byte strings with their length in front.

// Format is the first byte of an encoded Txn. The other mutations of the store begin with 1, 2 or 3.
const Format = 4

// ErrMalformed reports bytes that are no valid encoding.
var ErrMalformed = errors.New("malformed data of keys")

// Flags of an operation.
const (
	keepValue = 1 << iota
	keepLease
	flagsEnd
)

// usualOverhead is enough bytes for the numbers of most compares and operations.
const usualOverhead = 24

func appendNumbers(dst []byte, numbers ...int64) []byte {
	for _, n := range numbers {
		dst = binary.AppendVarint(dst, n)
	}
	return dst
}

func appendBytes(dst []byte, texts ...[]byte) []byte {
	for _, text := range texts {
		dst = append(binary.AppendVarint(dst, int64(len(text))), text...)
	}
	return dst
}

// Append appends the encoding of t to dst.
func (t *Txn) Append(dst []byte) []byte {
	size := 0
	for i := range t.If {
		size += usualOverhead + len(t.If[i].Key) + len(t.If[i].Value)
	}
	for op := range t.Ops() {
		size += usualOverhead + len(op.Key) + len(op.End) + len(op.Value)
	}
	return t.append(append(slices.Grow(dst, size), Format))
}

func (t *Txn) append(dst []byte) []byte {
	dst = appendNumbers(dst, int64(len(t.If)))
	for _, c := range t.If {
		dst = appendBytes(appendNumbers(dst, int64(c.Target), int64(c.Relation), c.Number), c.Key, c.End, c.Value)
	}
	return appendOps(appendOps(dst, t.Then), t.Else)
}

func appendOps(dst []byte, ops []Op) []byte {
	dst = appendNumbers(dst, int64(len(ops)))
	for _, op := range ops {
		if dst = appendNumbers(dst, int64(op.Kind)); op.Kind == Nested {
			dst = op.Txn.append(dst)
			continue
		}
		var flags int64
		if op.KeepValue {
			flags |= keepValue
		}
		if op.KeepLease {
			flags |= keepLease
		}
		dst = appendBytes(appendNumbers(dst, flags, op.Lease, op.Revision, op.Version), op.Key, op.End, op.Value)
	}
	return dst
}

// DecodeTxn decodes a transaction. Its keys and values are parts of b. The error is ErrMalformed.
func DecodeTxn(b []byte) (*Txn, error) {
	if len(b) == 0 || b[0] != Format {
		return nil, ErrMalformed
	}
	d := decoder{rest: b[1:]}
	t := d.txn(0)
	if d.broken || len(d.rest) > 0 {
		return nil, ErrMalformed
	}
	return t, nil
}

// A decoder reads from the beginning of rest. Once it is broken, it returns zeros.
type decoder struct {
	rest   []byte
	broken bool
	items  int64 // compares and operations so far
}

func (d *decoder) require(ok bool) {
	if !ok {
		d.broken, d.rest = true, nil
	}
}

func (d *decoder) number() int64 {
	v, n := binary.Varint(d.rest)
	if d.require(n > 0); d.broken {
		return 0
	}
	d.rest = d.rest[n:]
	return v
}

// below reads a number from 0 up to, but not including, end.
func (d *decoder) below(end int64) int64 {
	n := d.number()
	if d.require(0 <= n && n < end); d.broken {
		return 0
	}
	return n
}

// length reads the number of the things that follow. Each takes a byte or more.
func (d *decoder) length() int64 {
	n := d.number()
	if d.require(0 <= n && n <= int64(len(d.rest))); d.broken {
		return 0
	}
	return n
}

func (d *decoder) bytes() (b []byte) {
	if n := d.length(); n > 0 {
		b, d.rest = d.rest[:n:n], d.rest[n:]
	}
	return b
}

func (d *decoder) count() int64 {
	n := d.length()
	d.items += n
	if d.require(d.items <= MaxOps); d.broken {
		return 0
	}
	return n
}

func (d *decoder) txn(depth int) *Txn {
	d.require(depth <= MaxDepth)
	t := &Txn{If: make([]Compare, d.count())}
	for i := range t.If {
		c := &t.If[i]
		c.Target, c.Relation, c.Number = Target(d.below(int64(targets))), Relation(d.below(int64(relations))), d.number()
		c.Key, c.End, c.Value = d.bytes(), d.bytes(), d.bytes()
	}
	t.Then, t.Else = d.ops(depth), d.ops(depth)
	return t
}

func (d *decoder) ops(depth int) []Op {
	ops := make([]Op, d.count())
	for i := range ops {
		op := &ops[i]
		if op.Kind = Kind(d.below(int64(kinds))); op.Kind == Nested {
			op.Txn = d.txn(depth + 1)
			continue
		}
		flags := d.below(flagsEnd)
		op.KeepValue, op.KeepLease = flags&keepValue != 0, flags&keepLease != 0
		op.Lease, op.Revision, op.Version = d.number(), d.number(), d.below(MaxRevision+1)
		op.Key, op.End, op.Value = d.bytes(), d.bytes(), d.bytes()
		d.require(op.isValid(depth == 0 && len(ops) == 1))
	}
	return ops
}

func (op *Op) isValid(isAlone bool) bool {
	switch op.Kind {
	case Compact:
		return isAlone
	case Advance:
		return isAlone && op.Revision <= MaxRevision
	case Grant:
		return op.Lease != 0
	}
	return op.Kind != 0
}

// Append appends the encoding of a to dst, or nothing if a is nil.
func (a *Attrs) Append(dst []byte) []byte {
	if a == nil {
		return dst
	}
	return appendNumbers(dst, a.Created, a.Modified, a.Version, a.Lease)
}

// DecodeAttrs is the inverse of [Attrs.Append]. For malformed bytes it returns attributes that are not valid.
func DecodeAttrs(b []byte) *Attrs {
	if len(b) == 0 {
		return nil
	}
	d := decoder{rest: b}
	if a := d.attrs(); !d.broken {
		return &a
	}
	return new(Attrs)
}

func (d *decoder) attrs() Attrs { return Attrs{d.number(), d.number(), d.number(), d.number()} }

// IsValid reports whether a key, a delete or Counters can have these attributes.
func (a *Attrs) IsValid() bool {
	return min(a.Created, a.Modified-1, a.Version) >= 0 && max(a.Created, a.Modified, a.Version) <= 3*MaxRevision
}

// An Undo takes a change back. History travels as a list of these, the newest first, so no value travels twice.
type Undo struct {
	Revision int64
	Before   Key // without Path. If the key did not exist, it has only Key
}

// A HistoryPart is a piece of such a list.
type HistoryPart struct {
	Undos  []Undo
	IsLast bool
	Since  int64 // of the last part: the list has all changes from this revision on
}

// Append appends the encoding of p to dst.
func (p HistoryPart) Append(dst []byte) []byte {
	if !p.IsLast {
		p.Since = -1
	}
	dst = appendNumbers(dst, p.Since)
	for _, u := range p.Undos {
		dst = appendBytes(u.Before.Append(appendNumbers(dst, u.Revision)), u.Before.Key, u.Before.Value)
	}
	return dst
}

// MaxUndos is the most changes in a HistoryPart.
const MaxUndos = 8192

// DecodeHistoryPart decodes a part. Its keys and values are parts of b. The error is ErrMalformed.
func DecodeHistoryPart(b []byte) (p HistoryPart, err error) {
	d := decoder{rest: b}
	if since := d.number(); since >= 0 {
		p.IsLast, p.Since = true, since
	}
	if len(d.rest) > 0 {
		p.Undos = make([]Undo, 0, min(len(d.rest)/32+1, MaxUndos)) // few changes are smaller
	}
	for len(d.rest) > 0 {
		p.Undos = append(p.Undos, Undo{d.number(), Key{Attrs: d.attrs(), Key: d.bytes(), Value: d.bytes()}})
		d.require(len(p.Undos) <= MaxUndos)
	}
	if d.broken {
		return HistoryPart{}, ErrMalformed
	}
	return p, nil
}
