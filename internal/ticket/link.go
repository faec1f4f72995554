package ticket

import (
	"sync/atomic"
	"time"

	"github.com/ha/doozerd/internal/wire"
)

// After a pause of so many round trips, within these limits, the client asks for the rev before it writes. So a distant
// client rarely pays that further round trip. A wrong clock can only leave an outcome unknown.
const (
	pauseTrips = 500
	minPause   = time.Second
	maxPause   = time.Minute
)

// A Link has what one connection has told about the next tickets. Set the exported fields before the first write. The
// methods are safe for concurrent use, but only one goroutine may pass responses.
type Link struct {
	Book      *Book
	RoundTrip time.Duration

	fence   atomic.Pointer[string]
	since   atomic.Int64
	shownAt atomic.Int64 // when since was last the server's present rev
}

// Fence returns the fence that the server has named for this client, or "".
func (l *Link) Fence() string {
	if name := l.fence.Load(); name != nil {
		return *name
	}
	return ""
}

// Since returns the newest rev that the server has shown. The next server must have reached it, or cannot void a copy.
func (l *Link) Since() int64 { return l.since.Load() }

// NoteResponse takes each response of the connection, with the verb of its request.
func (l *Link) NoteResponse(now time.Duration, verb wire.Request_Verb, resp *wire.Response) {
	switch {
	case FateOf(resp) == Void:
		l.fence.Store(resp.Fence)
		l.since.Store(resp.GetRev())
	case resp.ErrCode != nil:
		return
	case resp.Fence != nil:
		l.fence.Store(resp.Fence)
	}
	l.NoteRev(max(resp.GetRev(), resp.GetSince()))
	switch verb {
	case wire.Request_REV, wire.Request_OUTCOME, wire.Request_SET, wire.Request_DEL, wire.Request_TXN, wire.Request_OPEN:
		if resp.Rev != nil {
			l.shownAt.Store(int64(now))
		}
	}
}

// NoteRev takes a rev that the server has committed.
func (l *Link) NoteRev(rev int64) {
	if rev > l.since.Load() {
		l.since.Store(rev)
	}
}

func (l *Link) hasOldSince(now time.Duration) bool {
	return now-time.Duration(l.shownAt.Load()) > min(max(pauseTrips*l.RoundTrip, minPause), maxPause)
}
