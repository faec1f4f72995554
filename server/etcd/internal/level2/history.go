package level2

import (
	"slices"
	"strconv"

	"github.com/ha/doozerd/internal/keyspace"
	"github.com/ha/doozerd/internal/keyspace/etcdfile"
	"github.com/ha/doozerd/store"
)

// A revision of etcd is a rev of the store. All changes of a transaction have the same revision there, and a rev each here. The
// last of these revs is the revision. A client may ask for the one before it, which is in the middle of the transaction: then it
// has to see the tree before the transaction.

// lastWhole returns the last rev up to rev at which no transaction is half done. The store must have rev.
func lastWhole(s *store.Store, rev int64) (int64, error) {
	if _, next, err := s.Events(Values, rev, rev, 1); err != nil || next <= rev+1 { // Events reads whole transactions
		return rev, nil
	}
	first := rev // of those changes of the transaction that are not in /ctl, where it begins if it ends a lease
	for e := range s.LastChanges(rev) {
		if !e.More {
			return e.Rev, nil
		}
		first = e.Rev
	}
	_, err := s.FilesAt(first - 1)
	return first - 1, err
}

// treeAt returns the tree as of a revision of etcd.
func treeAt(s *store.Store, revision int64) (*store.Snapshot, error) {
	if revision > s.Snapshot().Rev() {
		return nil, store.ErrFuture
	}
	rev, err := lastWhole(s, revision)
	if err != nil {
		return nil, err
	}
	return s.FilesAt(rev)
}

// compacted returns the revision of the last compaction, or 0, and the rev of its file.
func compacted(tree *store.Snapshot) (revision, rev int64) {
	text, rev, err := tree.Get(compactedPath)
	if err != nil || rev == 0 {
		return 0, 0
	}
	revision, err = strconv.ParseInt(string(text), 10, 64)
	if err != nil {
		return 0, rev
	}
	return revision, rev
}

// around returns the trees before and after a transaction, given its first and last rev.
func around(s *store.Store, first, last int64) (before, after *store.Snapshot, err error) {
	if before, err = treeAt(s, first-1); err != nil {
		return nil, nil, err
	}
	after, err = s.FilesAt(last)
	return before, after, err
}

// Changes reads about size bytes of the changes from one revision up to another. next is the first revision that it
// has not read. The error is store.ErrTooLate.
func Changes(s *store.Store, from, to int64, size int) (changes []keyspace.Change, next int64, err error) {
	before, err := lastWhole(s, from-1)
	if err != nil {
		return nil, 0, err
	}
	events, next, err := s.Events(Values, before+1, to, size)
	if err != nil {
		return nil, 0, err
	}
	changes, err = ChangesOf(s, events)
	return changes, next, err
}

// ChangesOf returns what the events of whole transactions for [Values] have done to keys. It stops at the raise.
func ChangesOf(s *store.Store, events []store.Event) (changes []keyspace.Change, err error) {
	for len(events) > 0 {
		last := slices.IndexFunc(events, func(e store.Event) bool { return !e.More })
		before, after, err := around(s, events[0].Rev, events[last].Rev)
		if err != nil || after.HasLevel3() {
			return changes, err
		}
		seen := map[string]bool{} // a key that gets its other name has two events
		for _, e := range events[:last+1] {
			key, ok := etcdfile.KeyAt(e.Path)
			if !ok || seen[key] {
				continue
			}
			seen[key] = true
			if old, now := find(before, []byte(key)), find(after, []byte(key)); !isSame(old, now) {
				changes = append(changes, keyspace.Change{Revision: events[last].Rev, Before: old.asKey(), After: now.asKey()})
			}
		}
		events = events[last+1:]
	}
	return changes, nil
}

func isSame(a, b *file) bool {
	if a == nil || b == nil {
		return a == b
	}
	return a.rev == b.rev
}

// IsRaisedAt reports whether a revision is the first of level 3, if history still shows that.
func IsRaisedAt(s *store.Store, revision int64) bool {
	before, err := s.FilesAt(revision - 1)
	if err != nil || before.HasLevel3() {
		return false
	}
	after, err := s.FilesAt(revision)
	return err == nil && after.Keys() != nil && after.Keys().Revision() == revision
}
