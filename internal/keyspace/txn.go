package keyspace

import (
	"bytes"
	"cmp"
	"iter"
)

// Limits of a transaction, with all that are nested in it. They are part of the state machine.
const (
	MaxOps   = 1 << 16 // compares and operations
	MaxDepth = 128
)

// A Txn is one mutation. Each member evaluates it when it applies it. All compares, also nested ones, see the state before
// it. The operations run in order, and their changes get the same revision.
type Txn struct {
	If         []Compare
	Then, Else []Op
}

// Do returns a transaction without compares.
func Do(ops ...Op) *Txn { return &Txn{Then: ops} }

// Ops yields the operations of all branches, also the nested ones.
func (t *Txn) Ops() iter.Seq[*Op] {
	return func(yield func(*Op) bool) { t.walk(yield) }
}

func (t *Txn) walk(yield func(*Op) bool) bool {
	for _, ops := range [...][]Op{t.Then, t.Else} {
		for i := range ops {
			if op := &ops[i]; !yield(op) || op.Kind == Nested && !op.Txn.walk(yield) {
				return false
			}
		}
	}
	return true
}

// A Target is what a Compare looks at. The first five have the numbers of etcd's API.
type Target uint8

// The targets.
const (
	Version Target = iota
	Created
	Modified
	Value
	LeaseID
	FileRev // the rev of the file whose path is in Key, or 0 if there is none
	targets
)

// A Relation is how the target must compare with the operand. The numbers are those of etcd's API.
type Relation uint8

// The relations.
const (
	Equal Relation = iota
	Greater
	Less
	NotEqual
	relations
)

// Holds reports whether the result of a three-way comparison satisfies r.
func (r Relation) Holds(order int) bool {
	return [...]bool{Equal: order == 0, Greater: order > 0, Less: order < 0, NotEqual: order != 0}[r]
}

// A Compare must hold for each key of its range. Without a key, attributes count as 0, and no compare of a value holds.
type Compare struct {
	Range
	Target   Target
	Relation Relation
	Number   int64  // the operand
	Value    []byte // the operand of the target Value
}

// HasRev returns the compare that a file has exactly this rev.
func HasRev(path string, rev int64) Compare {
	return Compare{Range: Range{Key: []byte(path)}, Target: FileRev, Number: rev}
}

// HoldsIn evaluates a compare of keys.
func (c *Compare) HoldsIn(s Set) bool {
	isEmpty := true
	for k := range s.Ascend(c.Range) {
		if isEmpty = false; !c.holdsFor(k) {
			return false
		}
	}
	return !isEmpty || c.Target != Value && c.holdsFor(&Key{})
}

func (c *Compare) holdsFor(k *Key) bool {
	if c.Target == Value {
		return c.Relation.Holds(bytes.Compare(k.Value, c.Value))
	}
	n := [...]int64{Version: k.Version, Created: k.Created, Modified: k.Modified, LeaseID: k.Lease}[c.Target]
	return c.Relation.Holds(cmp.Compare(n, c.Number))
}

// A Kind is what an operation does. The numbers are part of the encoding.
type Kind uint8

// The kinds, and the fields of Op that they use.
const (
	Get        Kind = 1 + iota // Revision, which is only checked: the proposer reads from Result.View
	Put                        // Key, Value, Lease, KeepValue, KeepLease
	Delete                     // Key, End
	Nested                     // Txn
	Grant                      // Lease, Value: see Lease.Op
	Checkpoint                 // the same for a lease that exists
	Revoke                     // Lease. Deletes its keys, too
	Compact                    // Revision. It must be the only operation
	Advance                    // raises the counter to at least Revision. It must be the only operation
	Restore                    // as Put, but a missing key is created at Revision, with Version
	kinds
)

// An Op is one operation of a transaction.
type Op struct {
	Kind                 Kind
	KeepValue, KeepLease bool
	Range
	Value                    []byte
	Lease, Revision, Version int64
	Txn                      *Txn
}

// A Result is that of a transaction or of one of its operations.
type Result struct {
	Revision int64 // the counter after it

	Succeeded bool     // of a transaction: all compares held
	Ops       []Result // of a transaction: one for each operation of the branch that was taken

	Prev []*Key // the keys that a Put has replaced, or a Delete or Revoke has deleted
	View Reader // of a Get: the state after the operations before it
}
