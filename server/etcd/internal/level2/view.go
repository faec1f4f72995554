// Package level2 keeps etcd's keys as release 1.2.0 does, for clusters that have not been raised to level 3. A key is up
// to four files, a lease is a session, and a revision is a rev. A transaction is evaluated before it is proposed, and
// fails if another write comes first.
//
// What it writes must stay readable by that release. It gets no new features: a request that needs one raises the level.
package level2

import (
	"bytes"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/internal/keyspace"
	"github.com/ha/doozerd/internal/keyspace/etcdfile"
	"github.com/ha/doozerd/store"
)

// A View has the reading methods of [keyspace.View] for a tree below level 3.
type View struct {
	Store *store.Store
	Tree  *store.Snapshot
}

// Revision returns the rev of the tree.
func (v View) Revision() int64 { return v.Tree.Rev() }

// Compacted returns the revision of the last compaction, or 0.
func (v View) Compacted() int64 {
	revision, _ := compacted(v.Tree)
	return revision
}

// At returns the keys of r as of a revision.
func (v View) At(revision int64, r keyspace.Range) (keyspace.Set, error) {
	tree, err := v.treeFor(revision)
	if err != nil {
		return nil, err
	}
	return listing(list(tree, r)), nil
}

func (v View) treeFor(revision int64) (*store.Snapshot, error) {
	switch {
	case revision <= 0:
		return v.Tree, nil
	case revision > v.Revision():
		return nil, keyspace.ErrFuture
	}
	tree, err := treeAt(v.Store, revision)
	if err != nil || revision < v.Compacted() {
		return nil, keyspace.ErrCompacted
	}
	return tree, nil
}

// A listing is the [keyspace.Set] of one range. Callers ask it only for that range.
type listing []*file

// Get returns a key, or nil.
func (l listing) Get(key []byte) *keyspace.Key {
	if i := slices.IndexFunc(l, func(f *file) bool { return bytes.Equal(f.key, key) }); i >= 0 {
		return l[i].asKey()
	}
	return nil
}

// Count returns the number of keys.
func (l listing) Count(keyspace.Range) int { return len(l) }

// Ascend yields the keys in order.
func (l listing) Ascend(keyspace.Range) iter.Seq[*keyspace.Key] { return keysOf(slices.All(l)) }

// Descend yields them in reverse order.
func (l listing) Descend(keyspace.Range) iter.Seq[*keyspace.Key] { return keysOf(slices.Backward(l)) }

func keysOf(files iter.Seq2[int, *file]) iter.Seq[*keyspace.Key] {
	return func(yield func(*keyspace.Key) bool) {
		files(func(_ int, f *file) bool { return yield(f.asKey()) })
	}
}

// SessionOf returns the id of the session of a lease, or "" for 0.
func SessionOf(lease int64) string {
	if lease == 0 {
		return ""
	}
	return fmt.Sprintf("%016x", uint64(lease))
}

var sessionGlob = store.MustParseGlob(ctl.SessionDir + "*")

// Lease returns a lease, or false. Its time left is that of a session that was never renewed, or all.
func (v View) Lease(id int64) (keyspace.Lease, bool) {
	body, rev, err := v.Tree.Get(ctl.SessionDir + SessionOf(id))
	if err != nil || rev == store.Missing {
		return keyspace.Lease{}, false
	}
	s := ctl.ParseSession(body)
	left := s.TTL
	if age := time.Since(s.Since); age > 0 && age < left {
		left -= age
	}
	return keyspace.Lease{ID: id, TTL: int64(s.TTL / time.Second), Left: int64(left / time.Second), User: s.User}, true
}

// Leases yields all leases.
func (v View) Leases() iter.Seq[keyspace.Lease] {
	return func(yield func(keyspace.Lease) bool) {
		for e := range v.Tree.All(sessionGlob) {
			if l, ok := v.Lease(keyspace.LeaseNamed(e.Path[len(ctl.SessionDir):])); ok && !yield(l) {
				return
			}
		}
	}
}

// LeaseKeys yields the keys of a lease.
func (v View) LeaseKeys(id int64) iter.Seq[*keyspace.Key] {
	var files listing
	paths, _ := v.Tree.SessionFiles(SessionOf(id))
	for _, path := range paths {
		if key, ok := etcdfile.KeyAt(path); ok {
			files = append(files, find(v.Tree, []byte(key)))
		}
	}
	return keysOf(slices.All(files))
}

// Read evaluates a transaction that cannot write.
func (v View) Read(t *keyspace.Txn) (*keyspace.Result, error) {
	p, err := v.Plan(t)
	if err != nil {
		return nil, err
	}
	return p.Result(v.Revision())
}
