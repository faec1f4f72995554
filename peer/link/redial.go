package link

import (
	"net"
	"time"

	"github.com/ha/doozerd/internal/sys/socket"
)

// A firewall that has lost its state drops the packets of open connections, and lets new connections pass. The write timeout
// would end such a link only after locks have expired. A shorter one would also end links that lose packets. So a link dials
// again beside its stalled connection, and gives that up only for one that works.

// A redial replaces one connection if it stalls. Only the writer of the connection may use it.
type redial struct {
	o         *outgoing
	conn      net.Conn
	checkedAt time.Time
	result    chan connection // gets the result of the attempt that is under way; nil if there is none
}

// A connection has passed its handshake. The zero value means none.
type connection struct {
	conn    net.Conn
	session *session
}

// check begins an attempt if the connection is stalled. A successful attempt closes the stalled connection. By then the
// other process has closed it, too, so neither side takes that for the end of a process.
func (r *redial) check() {
	if time.Since(r.checkedAt) < stallCheckInterval {
		return
	}
	r.checkedAt = time.Now()
	select {
	case next := <-r.result:
		if next.conn != nil {
			r.result <- next
			return
		}
		r.result = nil
	default:
	}
	if r.result != nil || !r.o.t.isStalled(r.conn, stallTime) {
		return
	}
	result := make(chan connection, 1)
	r.result = result
	r.o.t.work.Go(func() {
		conn, s, err := r.o.connect()
		if err != nil {
			result <- connection{}
			return
		}
		r.o.t.config.Logger.Info("link replaced: the network has dropped its packets", "to", r.o.addr)
		socket.Abort(r.conn)
		result <- connection{conn, s}
	})
}

// wait returns the result of the attempt that is under way, if there is one.
func (r *redial) wait() connection {
	if r.result == nil {
		return connection{}
	}
	return <-r.result
}
