package daemon

import (
	"container/list"
	"net"
	"net/http"
	"sync"

	"github.com/ha/doozerd/internal/sys/socket"
)

// webConns limits the connections to the WebView. Beyond the limit, a new connection replaces the
// one that has been idle for longest or, if none is idle, busy for longest. So health checks always
// get through, and browsers reconnect.
type webConns struct {
	limit int

	mu         sync.Mutex
	idle, busy list.List // of net.Conn; the longest idle or busy one first
	elements   map[net.Conn]*list.Element
}

func newWebConns(limit int) *webConns {
	return &webConns{limit: limit, elements: make(map[net.Conn]*list.Element)}
}

// connState is the ConnState function of the http.Server.
func (w *webConns) connState(c net.Conn, state http.ConnState) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.remove(c)
	switch state {
	case http.StateNew:
		if len(w.elements) >= w.limit {
			w.closeOldest()
		}
		w.elements[c] = w.idle.PushBack(c)
	case http.StateIdle:
		w.elements[c] = w.idle.PushBack(c)
	case http.StateActive:
		w.elements[c] = w.busy.PushBack(c)
	}
}

// remove removes c from the lists. The caller holds w.mu.
func (w *webConns) remove(c net.Conn) {
	if e := w.elements[c]; e != nil {
		w.idle.Remove(e) // does nothing if e is in the other list
		w.busy.Remove(e)
		delete(w.elements, c)
	}
}

// closeOldest closes the connection to be replaced. The caller holds w.mu.
func (w *webConns) closeOldest() {
	oldest := w.idle.Front()
	if oldest == nil {
		oldest = w.busy.Front()
	}
	c := oldest.Value.(net.Conn)
	w.remove(c)
	socket.Abort(c)
}
