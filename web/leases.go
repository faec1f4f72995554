package web

import (
	"strings"

	"github.com/ha/doozerd/internal/keyspace"
	"github.com/ha/doozerd/internal/keyspace/etcdfile"
	"github.com/ha/doozerd/store"
)

// The pages show a lease of etcd as they show a session. Its id is the name of its file.

// holderOf returns the id of the session or the lease of a file, or "".
func holderOf(f store.Event) string {
	if f.Key.HasLease() {
		return base(keyspace.LeasePath(f.Key.Lease))
	}
	return f.Session
}

// isHeld reports whether a file belongs to a running program, as a lock does. It uses snap only to look up a lease.
func isHeld(snap *store.Snapshot, f store.Event) bool {
	return etcdfile.IsHeld(f.Path, f.Session, f.Key, func(int64) keyspace.Lease {
		lease, _ := leaseAt(snap, holderOf(f))
		return lease
	})
}

// isOfHolder reports whether p is where the file of a session or a lease would be.
func isOfHolder(p string) bool {
	return strings.HasPrefix(p, store.SessionDir) || strings.HasPrefix(p, keyspace.LeaseDir)
}

func holderAt(snap *store.Snapshot, p string) string {
	f, _ := snap.File(p) // a directory has no holder
	return holderOf(f)
}

// leaseAt returns the lease with this id, or false.
func leaseAt(snap *store.Snapshot, id string) (keyspace.Lease, bool) {
	f, _ := snap.File(keyspace.LeaseDir + id)
	return keyspace.ParseLease(f.Path, f.Body)
}

// leaseFiles returns the files of a lease, but not more than a session can have. The part of a tree that a user sees has
// no index of them.
func leaseFiles(snap *store.Snapshot, id int64) (paths []string) {
	if keys := snap.Keys(); keys != nil {
		for k := range keys.LeaseKeys(id) {
			path, _ := etcdfile.Path(k.Key) // every stored key has one
			if paths = append(paths, path); len(paths) == store.MaxSessionFiles {
				break
			}
		}
	}
	return paths
}

// createdAt orders those who wait for a lock.
func createdAt(f store.Event) int64 {
	if f.Key != nil {
		return f.Key.Created
	}
	return f.Rev
}
