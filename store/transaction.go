package store

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strings"

	"github.com/ha/doozerd/internal/keyspace"
)

// MaxChanges is the maximum number of changes in a transaction.
const MaxChanges = 256

// Transaction is a proposed list of changes. Either all of them happen or none does.
//
// Each guard refers to the tree before the transaction. Each set and each delete makes one rev, in order, and all these
// revs show the tree after the whole transaction. So nobody can read a part of it.
type Transaction []Change

// Change is one change of a transaction.
type Change struct {
	Op   Op // Set, Del or Check
	Path string
	// Guard is as in [Mutation]. If Exact is set, the file must exist and have exactly this rev.
	Guard int64
	Exact bool
	Body  []byte // for Set
	// Session is as in [Mutation].
	Session string
}

// ChangeError says which change made a transaction fail.
type ChangeError struct {
	Index int // of the change
	Err   error
}

// Error returns the text of the cause. It is the same as for a mutation of one file.
func (e *ChangeError) Error() string { return e.Err.Error() }

// Unwrap returns the cause.
func (e *ChangeError) Unwrap() error { return e.Err }

// Validate returns nil if clients may propose t, and otherwise a ChangeError for the first invalid change, or an error that
// wraps ErrBadTransaction. Members may also propose one that changes sessions only.
func (t Transaction) Validate() error {
	for i, c := range t {
		if isForMembers(c.Path) {
			return &ChangeError{i, inCtl(c.Path)}
		}
	}
	return t.validate()
}

func inCtl(path string) error {
	return fmt.Errorf("%w: %s cannot be part of a transaction", ErrBadTransaction, path)
}

func (t Transaction) validate() error {
	if len(t) > MaxChanges {
		return fmt.Errorf("%w: %d changes, more than %d", ErrBadTransaction, len(t), MaxChanges)
	}
	writes, size := 0, 0
	for i, c := range t {
		err := c.validate()
		if err == nil && isForMembers(c.Path) != isForMembers(t[0].Path) {
			err = fmt.Errorf("%w: sessions and other files", ErrBadTransaction)
		}
		if err != nil {
			return &ChangeError{i, err}
		}
		if c.Op != Check {
			writes++
		}
		size += len(c.Body)
	}
	switch {
	case writes == 0:
		return fmt.Errorf("%w: it sets or deletes no file", ErrBadTransaction)
	case size > MaxBody:
		return fmt.Errorf("%w: bodies of %d bytes, more than %d", ErrBadTransaction, size, MaxBody)
	}
	return t.checkOverlap()
}

func (c *Change) validate() error {
	if err := CheckPath(c.Path); err != nil {
		return err
	}
	switch {
	case c.Path == "/":
		return ErrIsDir
	case c.Path == ctlDir || strings.HasPrefix(c.Path, ctlDir+"/") && !(isForMembers(c.Path) && c.Session == ""):
		return inCtl(c.Path)
	case c.Op < Set || c.Op > Check:
		return fmt.Errorf("%w: operation %d", ErrBadTransaction, c.Op)
	case c.Op != Set && len(c.Body) > 0:
		return fmt.Errorf("%w: only a set has a body", ErrBadTransaction)
	case c.Op != Set && c.Session != "":
		return fmt.Errorf("%w: only a set binds a file", ErrBadTransaction)
	case c.Exact && c.Guard <= Missing:
		return fmt.Errorf("%w: no file has exactly rev %d", ErrBadTransaction, c.Guard)
	case c.Session != "":
		return checkSession(c.Session)
	}
	return nil
}

// checkOverlap returns an error if two changes have the same path, or one is below another. Their result would depend on
// their order.
func (t Transaction) checkOverlap() error {
	order := make([]int, len(t))
	for i := range order {
		order[i] = i
	}
	slices.SortStableFunc(order, func(a, b int) int { return ComparePaths(t[a].Path, t[b].Path) })
	for k := 1; k < len(order); k++ {
		above, below := t[order[k-1]].Path, t[order[k]].Path
		switch {
		case above == below:
			return &ChangeError{order[k], fmt.Errorf("%w: %s occurs twice", ErrBadTransaction, below)}
		case strings.HasPrefix(below, above+"/"):
			return &ChangeError{order[k], fmt.Errorf("%w: %s is below %s", ErrBadTransaction, below, above)}
		}
	}
	return nil
}

// ComparePaths compares valid paths in directory order: what is below a path follows it at once.
func ComparePaths(a, b string) int {
	shared := sharedPrefix(a, b)
	switch {
	case shared == len(a) || shared == len(b):
		return len(a) - len(b)
	case a[shared] == '/':
		return -1
	case b[shared] == '/':
		return 1
	}
	return int(a[shared]) - int(b[shared])
}

// A transaction is encoded as the version, and for each change the operation, the guard (zigzag varint), the path, the
// session if there is one, and the body. The lengths of path, session and body are varints in front of them. Each transaction
// has exactly one encoding.
const transactionVersion = 2

// Bits of the operation in the encoding.
const (
	exactBit   = 0x80 // the guard is exact
	sessionBit = 0x40 // there is a session
)

// usualOverhead is enough bytes for the operation, the guard and the lengths of most changes.
const usualOverhead = 12

// Append appends the encoding of t to dst.
func (t Transaction) Append(dst []byte) []byte {
	size := 1
	for _, c := range t {
		size += usualOverhead + len(c.Path) + len(c.Session) + len(c.Body)
	}
	dst = append(slices.Grow(dst, size), transactionVersion)
	for _, c := range t {
		op := byte(c.Op)
		if c.Exact {
			op |= exactBit
		}
		if c.Session != "" {
			op |= sessionBit
		}
		dst = append(dst, op)
		dst = binary.AppendVarint(dst, c.Guard)
		dst = binary.AppendUvarint(dst, uint64(len(c.Path)))
		dst = append(dst, c.Path...)
		if c.Session != "" {
			dst = binary.AppendUvarint(dst, uint64(len(c.Session)))
			dst = append(dst, c.Session...)
		}
		dst = binary.AppendUvarint(dst, uint64(len(c.Body)))
		dst = append(dst, c.Body...)
	}
	return dst
}

// DecodeTransaction decodes a transaction. The bodies are parts of b. An error wraps ErrBadMutation: b is not what Append
// makes of a valid transaction.
func DecodeTransaction(b []byte) (Transaction, error) {
	d := mutationDecoder{rest: open(b).content}
	if version := d.byte(); version != transactionVersion {
		return nil, fmt.Errorf("%w: version %d", ErrBadMutation, version)
	}
	t := make(Transaction, 0, 2) // most have one or two changes
	for len(d.rest) > 0 && !d.broken && len(t) <= MaxChanges {
		op := d.byte()
		c := Change{Op: Op(op &^ (exactBit | sessionBit)), Exact: op&exactBit != 0, Guard: d.varint()}
		c.Path = string(d.bytes(d.uvarint()))
		if op&sessionBit != 0 {
			c.Session = string(d.bytes(d.uvarint()))
			d.broken = d.broken || c.Session == ""
		}
		if body := d.bytes(d.uvarint()); c.Op == Set {
			c.Body = body
		} else if len(body) > 0 {
			d.broken = true
		}
		t = append(t, c)
	}
	if d.broken {
		return nil, fmt.Errorf("%w: cut short, or a number not in its shortest form", ErrBadMutation)
	}
	if err := t.validate(); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrBadMutation, err)
	}
	return t, nil
}

// Levels of mutations. A cluster below a level applies its mutations as failures.
const (
	LevelMutation    = 1 // one change of one file; every release knows it
	LevelTransaction = 2 // transactions, sessions, and names with the bytes of laterNameBytes
)

// LevelOf returns the level of an encoded mutation. Bytes that encode none have level 1: every release fails in the same
// way. An envelope does not count.
func LevelOf(mutation []byte) int {
	switch content := open(mutation).content; {
	case len(content) == 0:
	case content[0] == transactionVersion:
		return LevelTransaction
	case content[0] == keyspace.Format:
		return LevelKeys
	}
	return LevelMutation
}

// transact returns the versions after s if all changes happen, one for each set and delete. If one fails, the error is
// a ChangeError.
func (s *Snapshot) transact(now turn, t Transaction) ([]*version, error) {
	w := s.draft(now)
	w.versions, w.lastRev = make([]*version, 0, len(t)), s.rev
	for i := range t {
		if t[i].Op != Check {
			w.lastRev++
		}
	}
	for i, c := range t {
		m := Mutation{Op: c.Op, Path: c.Path, Guard: c.Guard, Body: c.Body, Session: c.Session}
		if err := w.change(&edit{Mutation: m, exact: c.Exact, endsSession: true}); err != nil {
			return nil, &ChangeError{i, err}
		}
	}
	return w.finish(), nil
}
