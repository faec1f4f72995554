package etcdfile

import "github.com/ha/doozerd/internal/keyspace"

// IsHeld reports whether a file belongs to a running program: it is the file of a session, a key in the queue of one of
// etcd's locks, or a key with a lease of up to keyspace.ShortTTL. No operation on many files and no revert may write or
// delete such a file, because its holder would stop, or get a rival.
//
// The first three arguments are the fields of a store.Event or a client.Event. leaseOf is called only for a key with a
// lease. For a lease that it cannot find, it returns the zero Lease, which counts as short.
func IsHeld(path, session string, key *keyspace.Attrs, leaseOf func(id int64) keyspace.Lease) bool {
	if !key.HasLease() {
		return session != ""
	}
	name, _ := KeyAt(path)
	return !leaseOf(key.Lease).IsForData([]byte(name))
}
