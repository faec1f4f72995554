// Package store is the versioned tree that a cluster agrees on: files and directories below one root. Each version
// has a number, the rev.
//
// One writer passes mutations to [Store.Apply] or [Store.ApplyAll] in the agreed order. Each mutation makes exactly one
// rev, one immutable [Snapshot] and one [Event], even if it fails. A [Transaction] changes several files at once: it makes a rev
// for each, and all of them appear at the same moment. Equal sequences of mutations make equal stores on every
// node, event by event and byte by byte. The newest revs stay readable as history. Readers take snapshots without a
// lock and never wait for the writer. [Store.Wait] and [Store.AwaitRev] tell them about later events.
//
// A store that is far behind can take a version of another store instead of the mutations between: [Snapshot.Files]
// lists its files, in parts if necessary, a [Builder] makes the tree from them, and [Store.Install] continues from
// there.
//
// Clients read [Store.Committed], a view that the writer can keep behind until disks have a change.
//
// The package is pure. It must not use the network, files, a clock or randomness, must not log and must not start
// goroutines. The writer's goroutine does all the work of a write, and callbacks run on it.
//
// A panic means that the store has a bug, or that the caller's code violates a documented condition. No mutation,
// path or glob causes one.
package store
