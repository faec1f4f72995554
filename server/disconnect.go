package server

import (
	"net"
	"time"

	"github.com/ha/doozerd/internal/sys/socket"
)

// A disconnectWatcher detects that the client disconnects while the reader is blocked by the node,
// and ends the connection's context. It starts after watchDelay: requests that the client sent
// before it disconnected are served if the node takes them by then.
type disconnectWatcher struct {
	conn  *conn
	timer *time.Timer   // nil before the first start
	done  chan struct{} // signals that run has returned
}

func (w *disconnectWatcher) start() {
	if w.timer == nil {
		w.done = make(chan struct{}, 1)
		w.timer = time.AfterFunc(watchDelay, w.run)
		return
	}
	w.timer.Reset(watchDelay)
}

func (w *disconnectWatcher) stop() {
	if w.timer.Stop() {
		return
	}
	w.conn.setReadDeadline(socket.Past)
	<-w.done
	w.conn.setReadDeadline(time.Time{})
}

func (w *disconnectWatcher) run() {
	if awaitDisconnect(w.conn.nc) {
		w.conn.cancel()
	}
	w.done <- struct{}{}
}

// setReadDeadline does nothing once the connection is closing.
func (c *conn) setReadDeadline(deadline time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.closing {
		_ = c.nc.SetReadDeadline(deadline)
	}
}

// awaitDisconnect returns true when the client of nc has disconnected, and false when the read
// deadline passes or nc is closed. It can watch only TCP connections.
func awaitDisconnect(nc net.Conn) bool {
	tcp := socket.TCP(nc)
	if tcp == nil {
		return false
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return false
	}
	gone := false
	err = raw.Read(func(fd uintptr) bool {
		gone = clientClosed(fd)
		return gone
	})
	return gone && err == nil
}
