// Package session renews the sessions of clients, and ends a session that nobody renews. It does the same for
// etcd's leases: see leases.go.
//
// A session is a file in [store.SessionDir]. The file [store.KeeperPath] names the session leader.
// Every member takes requests for renewal, and passes them on to that voter. When it falls silent or loses its majority,
// another voter writes its own id into the file. A mistake costs a write, never a lock.
//
// Two clients must never believe that they hold one lock. doc/dev/sessions.md has the seven rules that make sure of that,
// and the proof.
//
// The package is pure. It must not start goroutines, and reads no clock but that of its configuration.
package session
