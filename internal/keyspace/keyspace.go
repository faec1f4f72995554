// Package keyspace defines etcd's data model as the store implements it from level 3 on: keys, leases, transactions and
// their encodings. Package store evaluates the transactions. This package has no state, and knows no wire format of etcd.
package keyspace

import (
	"bytes"
	"errors"
	"iter"
)

// Errors of transactions and reads. A transaction that fails changes nothing.
var (
	ErrCompacted   = errors.New("the revision is compacted")
	ErrFuture      = errors.New("the revision is still to come")
	ErrNoKey       = errors.New("no such key")
	ErrBadKey      = errors.New("the key is empty or too long")
	ErrNoLease     = errors.New("no such lease")
	ErrLeaseExists = errors.New("the lease exists")
	ErrSuspended   = errors.New("short leases are suspended")
)

// MaxRevision is the highest revision and version that may come from outside. It leaves room to count on.
const MaxRevision = 1 << 61

// Attrs are what a key has besides its name and value. A delete has only Modified.
type Attrs struct {
	Created, Modified int64 // revisions
	Version           int64 // number of puts since the key was created
	Lease             int64 // 0 means none
}

// HasLease reports whether a is not nil and has a lease.
func (a *Attrs) HasLease() bool { return a != nil && a.Lease != 0 }

// MaxValue is the size up to which every server takes a value from etcd's clients, in bytes.
const MaxValue = 1536 << 10

// Overhead is what a key adds to the size of the store besides its file and twice its length. It is for the attributes and
// indexes, and for the versions and events that exist at once when one mutation deletes or converts all keys.
const Overhead = 512

// A Key is one version of a key. It is immutable.
type Key struct {
	Key, Value []byte
	Attrs
}

// A Change is a put, or a delete if After is nil. Before is nil if the key did not exist.
type Change struct {
	Revision      int64
	Before, After *Key
}

// Key returns the key that has changed.
func (c Change) Key() []byte {
	if c.After != nil {
		return c.After.Key
	}
	return c.Before.Key
}

// A Range has the keys from Key up to, but not including, End. As in etcd, an empty End means only Key, and "\x00" means
// no end.
type Range struct{ Key, End []byte }

// Everything returns the range of all keys.
func Everything() Range { return Range{End: []byte{0}} }

// IsKey reports whether r names a single key.
func (r Range) IsKey() bool { return len(r.End) == 0 }

// IsOpen reports whether r has no end.
func (r Range) IsOpen() bool { return string(r.End) == "\x00" }

// Has reports whether key is in r.
func (r Range) Has(key []byte) bool {
	if r.IsKey() {
		return bytes.Equal(key, r.Key)
	}
	return bytes.Compare(key, r.Key) >= 0 && (r.IsOpen() || bytes.Compare(key, r.End) < 0)
}

// A Set has the keys of one revision. It is immutable.
type Set interface {
	// Get returns a key, or nil.
	Get(key []byte) *Key
	// Count returns the number of keys in r, in logarithmic time.
	Count(r Range) int
	// Ascend yields the keys of r in order.
	Ascend(r Range) iter.Seq[*Key]
	// Descend yields them in reverse order.
	Descend(r Range) iter.Seq[*Key]
}

// A Reader reads keys at any revision.
type Reader interface {
	// At returns the keys of r as of a revision; 0 or less means the newest. What the result has outside r is undefined.
	// The error is ErrCompacted or ErrFuture.
	At(revision int64, r Range) (Set, error)
}

// A View has the keys and leases of one snapshot of the store, and the history that led to them. It is immutable: a later
// compaction takes nothing from it. So it keeps that history in memory, and must not be kept while a client is slow.
type View interface {
	Set
	Reader

	// Revision returns the counter, which each Txn that changes keys raises by one. A native write may raise it further.
	Revision() int64
	// Compacted returns the lowest revision that At and Changes accept, or 0 if they accept all.
	Compacted() int64
	// LastCompaction returns the compacted revision on which all members agree. Compacted is higher at a node that has
	// less history.
	LastCompaction() int64
	// Changes yields the changes from a revision up to Revision, in order. The error is ErrCompacted.
	Changes(from int64) (iter.Seq[Change], error)
	// HistoryBytes returns about how much memory history takes.
	HistoryBytes() int64
	// CompactionFor returns the revision to compact to so that history takes at most size bytes, or as few as possible.
	// It returns 0 if no compaction is needed, or none would help.
	CompactionFor(size int64) int64
	// HistoryPart returns about size bytes of history, without the offset newest changes. It has at least one change if
	// one is left and size is positive.
	HistoryPart(offset, size int) HistoryPart

	// Lease returns a lease, or false.
	Lease(id int64) (Lease, bool)
	// Leases yields all leases.
	Leases() iter.Seq[Lease]
	// LeaseKeys yields the keys of a lease in order.
	LeaseKeys(id int64) iter.Seq[*Key]

	// Read evaluates a transaction that has only the operations Get and Nested.
	Read(t *Txn) (*Result, error)
	// Growth returns about how many bytes t adds to the size of the store, whichever branches it takes.
	Growth(t *Txn) int64
}
