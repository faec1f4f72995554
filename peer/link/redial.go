package link

import (
	"net"
	"time"

	"github.com/ha/doozerd/internal/sys/socket"
)

// A firewall that has lost its state drops the packets of open connections, and lets new connections pass. The write timeout
// would end such a link only after locks have expired. A shorter one would also end links that lose packets. So a link dials
// again beside its stalled connection, and gives that up only for one that works.

// A connection has passed its handshake. The zero value means none.
type connection struct {
	conn    net.Conn
	session *session
}

// replaceIfStalled watches conn until the returned function is called, which returns the connection that replaces conn,
// if there is one. It has a goroutine of its own, because the writer blocks as soon as the buffer of a stalled socket is
// full. A successful attempt closes conn. By then the other process has closed it, too, so neither side takes that for
// the end of a process.
func (o *outgoing) replaceIfStalled(conn net.Conn) (wait func() connection) {
	ended := make(chan struct{})
	result := make(chan connection, 1)
	o.t.work.Go(func() {
		defer close(result)
		tick := time.NewTicker(stallCheckInterval)
		defer tick.Stop()
		for {
			select {
			case <-ended:
				return
			case <-tick.C:
			}
			if !o.t.isStalled(conn, stallTime) {
				continue
			}
			next, s, err := o.connect()
			if err == nil {
				o.t.config.Logger.Info("link replaced: the network has dropped its packets", "to", o.addr)
				socket.Abort(conn)
				result <- connection{next, s}
				return
			}
		}
	})
	return func() connection {
		close(ended)
		return <-result
	}
}
