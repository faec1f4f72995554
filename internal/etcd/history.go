package etcd

import (
	"strconv"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/ha/doozerd/store"
)

// A revision of etcd is a rev of the store. All changes of a transaction have the same revision there, and a rev each here. The
// last of these revs is the revision. A client may ask for the one before it, which is in the middle of the transaction: then it
// has to see the tree before the transaction.

// lastWhole returns the last rev up to rev at which no transaction is half done. The store must have rev.
func lastWhole(s *store.Store, rev int64) (int64, error) {
	if _, next, err := s.Events(valueGlob, rev, rev, 1); err != nil || next <= rev+1 { // Events reads whole transactions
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

// treeFor returns the tree that a request for a revision reads, given the newest tree. A revision of 0 or less means the
// newest. The errors are those of etcd.
func treeFor(s *store.Store, newest *store.Snapshot, revision int64) (*store.Snapshot, error) {
	if revision <= 0 {
		return newest, nil
	}
	if revision > newest.Rev() {
		return nil, rpctypes.ErrGRPCFutureRev
	}
	oldest, _ := compacted(newest)
	tree, err := treeAt(s, revision)
	if revision < oldest || err != nil {
		return nil, rpctypes.ErrGRPCCompacted
	}
	return tree, nil
}
