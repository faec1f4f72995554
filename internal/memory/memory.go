// Package memory divides the memory of a node among the things that clients can make grow: the stored data, history,
// queues and watches. A share bounds one kind of load. The shares add up to much more than the whole, so several kinds
// of load together can exceed the memory. Smaller shares would disconnect more slow readers.
//
// Each gate has a share with its own name. The comment of a share says if each protocol or member has one.
//
// The package must not look at the system. The daemon finds out how much memory there is.
package memory

import "sync/atomic"

// Total is the memory that a node may use, in bytes. 0 means no limit, and then each share is 0, too.
type Total int64

// smallReserve is what a small node needs besides its trees. Most of it is for frames and buffers of fixed sizes.
const smallReserve = 80 << 20

// Quota is the default limit of the stored data. It is less than half, because a node that has fallen behind keeps its
// tree until it has fetched a newer one.
func (t Total) Quota() int64 { return min(int64(t)/5*2, max((int64(t)-smallReserve)/2, int64(t)/8)) }

// For returns about the least memory whose Quota is so many bytes.
func For(quota int64) Total { return Total(max((quota+1)/2*5, min(2*quota+smallReserve, 8*quota))) }

// History is for older versions of the tree.
func (t Total) History() int64 { return int64(t) / 16 }

// Snapshots is for versions that listings, backups and joining members still read after they have left history.
// They also get the part of Quota that the data does not use.
func (t Total) Snapshots() int64 { return int64(t) / 16 }

// Log is for the decisions that are kept for members that are behind.
func (t Total) Log() int64 { return int64(t) / 32 }

// Window is for the writes of other voters that a node cannot apply yet, because it has missed an earlier one.
func (t Total) Window() int64 { return int64(t) / 16 }

// Proposals is for the writes in progress. Other voters do not know of them, so each voter can exceed the quota by as
// much.
func (t Total) Proposals() int64 { return int64(t) / 64 }

// Requests is for the large requests that one protocol is receiving or handling. Each is in memory several times.
func (t Total) Requests() int64 { return int64(t) / 64 }

// EtcdAnswers is for the large answers to clients of etcd, which are copies of the values.
func (t Total) EtcdAnswers() int64 { return int64(t) / 16 }

// EncodingEvents is for the large events of etcd that are being encoded as JSON.
func (t Total) EncodingEvents() int64 { return int64(t) / 16 }

// UnreadEvents is for the JSON of those events, until the watchers have read it.
func (t Total) UnreadEvents() int64 { return int64(t) / 8 }

// WebAnswers is for the large answers of the HTTP port.
func (t Total) WebAnswers() int64 { return int64(t) / 16 }

// OneAnswer is for an answer that exceeds EtcdAnswers, and so is the only such one. It has room for all data.
func (t Total) OneAnswer() int64 { return t.Quota() + t.EtcdAnswers() }

// LinkQueue is for the frames that wait for one other member.
func (t Total) LinkQueue() int64 { return int64(t) / 64 }

// Watches is for the waits and watches of all clients of one protocol.
func (t Total) Watches() int64 { return int64(t) / 32 }

// Unread is for the events and responses that wait for the slow clients of one protocol.
func (t Total) Unread() int64 { return int64(t) / 32 }

// Pages is for the pages of listings that wait for their clients.
func (t Total) Pages() int64 { return int64(t) / 32 }

// Past is for the files that log, undo and the WebView read from the journal.
func (t Total) Past() int64 { return int64(t) / 8 }

// OldVersions is for the versions of files that the WebView has read from the journal, and not sent yet.
func (t Total) OldVersions() int64 { return int64(t) / 8 }

// OldFiles is like OldVersions, for the files of diffs and undos.
func (t Total) OldFiles() int64 { return int64(t) / 8 }

// Names is for the names in one listing by HTTP. Each is in memory several times.
func (t Total) Names() int64 { return int64(t) / 64 }

// Copy is for the values that the WebView copies in one transaction. Each is in memory several times.
func (t Total) Copy() int64 { return int64(t) / 16 }

// Syntax is for the check of one draft in the WebView's editor.
func (t Total) Syntax() int64 { return int64(t) / 8 }

// AtMost returns a share, but not more than most. No limit counts as most.
func AtMost(share, most int64) int64 {
	if share == 0 {
		return most
	}
	return min(share, most)
}

// A Budget counts the use of a share by any number of goroutines. The zero value has no limit.
type Budget struct {
	Limit int64 // in bytes; 0 means none
	used  atomic.Int64
}

// Take counts n bytes, unless that exceeds the limit.
func (b *Budget) Take(n int64) bool {
	if b.used.Add(n) > b.Limit && b.Limit > 0 {
		b.used.Add(-n)
		return false
	}
	return true
}

// Add counts n bytes regardless of the limit.
func (b *Budget) Add(n int64) { b.used.Add(n) }

// Release returns n bytes.
func (b *Budget) Release(n int64) { b.used.Add(-n) }

// IsUsedUp reports whether the limit is reached.
func (b *Budget) IsUsedUp() bool { return b.Limit > 0 && b.used.Load() >= b.Limit }
