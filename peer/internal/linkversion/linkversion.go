// Package linkversion lists the versions of the protocol between members. A process states the newest one that it speaks in
// each handshake, so a version tells what the process can do. Each version includes the earlier ones.
//
// The package must have only constants. doc/dev/peer-protocol.md describes each version.
package linkversion

const (
	First        = 1 // releases 1.0.0 and 1.1.0
	Transactions = 2 // level 2
	TTLLimit     = 3 // the file /ctl/max-ttl
	Level3       = 4 // release 1.3.0: level 3, envelopes, and the note Confirm
	Release14    = 5 // administrators and the ids of users
	Release15    = 6 // barriers of observers, and the collector's announcements of commits
	Bulk         = 7 // release 1.6.0: the bulk connection, and offers of large batches
	Repeat       = 8 // release 1.14.0: frames that omit what the previous frame had

	Newest = Repeat
)
