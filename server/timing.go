package server

import (
	"net"
	"time"
)

// The server waits for a client or a listener only for a limited time:
//
//	the client                             which costs                  until
//	is idle, its machine is there          a connection                 no limit
//	is idle, its machine is gone           a connection                 keepAlive
//	acknowledges no data                   unread responses             unacknowledged, or WriteTimeout if that is longer
//	reads no response                      unread responses             Config.WriteTimeout
//	reads no response during Close         the end of the program       closeTimeout
//	disconnects while the node is busy     a blocked reader             watchDelay
//	may be a member, MaxConns are open     an unidentified connection   identifyTimeout
//	does not continue a listing            a pinned snapshot            pinIdleTimeout
//	does not finish a listing              a pinned snapshot            maxPinAge
//	reads replayed events slowly           the turn to read the journal the deadline of past.Watch
//	reads the state of a watch slowly      a snapshot                   maxStateTime
const (
	unacknowledged  = time.Minute
	watchDelay      = time.Second
	identifyTimeout = time.Second // includes the TLS handshake
	closeTimeout    = 2 * time.Second

	lookAheadDelay = 100 * time.Millisecond // a request waits for so long before renewals pass it

	pinIdleTimeout   = 10 * time.Second
	maxPinAge        = 10 * time.Minute
	pinInUse         = time.Second // after a read, another listing cannot replace the snapshot
	pinCheckInterval = time.Second

	maxStateTime     = 10 * time.Minute
	positionInterval = time.Second // between two positions of a watch, at least

	// A listener that fails to accept tries again after a delay that doubles between these.
	minAcceptDelay = 5 * time.Millisecond
	maxAcceptDelay = time.Second
)

// keepAlive finds clients whose machine is gone without closing the connection: after
// Idle + Count*Interval.
var keepAlive = net.KeepAliveConfig{
	Enable:   true,
	Idle:     30 * time.Second,
	Interval: 10 * time.Second,
	Count:    3,
}
