// Package session renews the sessions of clients, and ends a session that nobody renews. It does the same for
// etcd's leases: see leases.go.
//
// A session is a file in [store.SessionDir]. The file [store.KeeperPath] names the voter that is in charge of all sessions.
// Every member takes requests for renewal, and passes them on to that voter. When it falls silent or loses its majority,
// another voter writes its own id into the file. A mistake costs a write, never a lock.
//
// Two clients must never believe that they hold one lock. These rules make sure of that:
//
//  1. The voter in charge grants time until contact + ttl. Contact is the time at which it proposed the newest of its pulses and
//     barriers that it has applied. So it has seen every decision from before that time.
//  2. It reads its clock after the request has arrived. A client counts the time that it was granted from the moment at which
//     it sent the request. Both clocks go on while the process or the machine is stopped.
//  3. It ends a session when it was in charge for 1.2 ttl and nobody renewed the session. This clock stands still while the
//     process is stopped, so that clients have the time to renew after that. It starts from zero when a voter is put in charge.
//  4. The end is a transaction that fails if the file of the voter in charge, or the session, has changed.
//  5. Once it has proposed the end, it does not renew the session until it knows that the end has failed.
//  6. After an escape, a client of the lost majority may have a lock of which this cluster knows nothing. So the escape writes
//     [store.SuspendedPath]. While it is there, nothing is bound and nothing renewed. The voter in charge deletes it after 1.2
//     times the longest ttl, and all sessions before it.
//
// Why that is enough: suppose that voter M ends a session, and was put in charge at position m of the log. Any voter that was
// in charge before granted time by a contact from before m. M has waited for longer than the ttl since it applied m, and
// since it granted time itself.
//
// The package is pure. It must not start goroutines, and reads no clock but that of its configuration.
package session
