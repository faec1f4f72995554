package link

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ha/doozerd/internal/sys/logbuf"
	"github.com/ha/doozerd/internal/sys/socket"
	"github.com/ha/doozerd/internal/wire"
)

// A Transport holds the links of a process to and from other processes. Its methods are safe for concurrent use.
type Transport struct {
	config  Config // with defaults
	handler Handler
	dial    func(ctx context.Context, addr string) (net.Conn, error)
	names   *nameCache

	isStalled func(net.Conn, time.Duration) bool

	ctx        context.Context // ends when the transport is closed
	cancel     context.CancelFunc
	work       sync.WaitGroup
	counts     counts
	refusalLog logbuf.Limiter // for refused connections

	routes atomic.Pointer[map[string]*outgoing] // by address; the map is replaced, never changed

	mu          sync.Mutex
	closed      bool
	handshaking []net.Conn // accepted connections in their handshake, the oldest first
	incoming    map[inKey]*incoming
}

type counts struct {
	sent, received, noLink, noRoom, refused atomic.Uint64
}

// Stats describes a transport.
type Stats struct {
	To, From   int    // number of links that are up
	Handshakes int    // number of accepted connections in their handshake
	Sent       uint64 // frames written to the network
	Received   uint64 // frames passed to the handler
	NoLink     uint64 // frames dropped because there was no link to that process, or it broke
	NoRoom     uint64 // frames dropped because the queue was full or the frame too long
	Refused    uint64 // accepted connections that were refused or failed their handshake
}

// New returns a transport without links. It accepts connections through ServePeer. The error is that of
// [Config.Validate].
func New(c Config, h Handler) (*Transport, error) {
	if err := c.Validate(); err != nil {
		return nil, err
	}
	if h == nil {
		return nil, errors.New("link: a handler is required")
	}
	t := &Transport{config: c.withDefaults(), handler: h, incoming: make(map[inKey]*incoming)}
	t.dial = t.dialTCP
	t.isStalled = socket.IsStalled
	t.ctx, t.cancel = context.WithCancel(context.Background())
	t.names = &nameCache{
		lookUp: net.DefaultResolver.LookupNetIP, life: t.ctx, work: &t.work, limit: t.config.MaxLinks, names: map[string]*name{},
	}
	t.routes.Store(new(map[string]*outgoing))
	return t, nil
}

// Send queues a frame for a process. It drops the frame if there is no link to that process or the queue is
// full. An empty id means any process at the address. body has at most wire.MaxPeerFrame bytes and is copied.
// Send never blocks.
func (t *Transport) Send(to Peer, body []byte) {
	if o := t.route(to, body); o != nil {
		o.queue.push(to.ID, body)
	}
}

// route returns the link for a frame. If the frame must be dropped, route counts it and returns nil.
func (t *Transport) route(to Peer, body []byte) *outgoing {
	if len(body) > wire.MaxPeerFrame {
		t.counts.noRoom.Add(1)
		return nil
	}
	o := (*t.routes.Load())[to.Addr]
	if o == nil {
		t.counts.noLink.Add(1)
	}
	return o
}

// Want sets the processes to connect to. New addresses are dialled at once, and links to addresses that are not
// wanted any more are closed. If several processes are wanted at one address, a link is made to whichever of
// them is there. Want ignores this process itself, more than Config.MaxLinks addresses, and addresses and ids
// that are too long.
func (t *Transport) Want(peers []Peer) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed {
		return
	}
	wanted := t.byAddr(peers)
	old := *t.routes.Load()
	routes := make(map[string]*outgoing, len(wanted))
	for addr, ids := range wanted {
		if o := old[addr]; o != nil {
			routes[addr] = o
			o.want(ids)
		} else {
			routes[addr] = newOutgoing(t.ctx, t, addr, ids)
			t.work.Go(routes[addr].run)
		}
	}
	t.routes.Store(&routes)
	for addr, o := range old {
		if routes[addr] == nil {
			o.cancel()
		}
	}
}

// isWanted reports whether this process keeps addr connected.
func (t *Transport) isWanted(addr string) bool { return (*t.routes.Load())[addr] != nil }

// byAddr returns the wanted ids by address.
func (t *Transport) byAddr(peers []Peer) map[string][]string {
	wanted := make(map[string][]string)
	for _, p := range peers {
		ids, known := wanted[p.Addr]
		switch {
		case p.ID == t.config.ID || p.Addr == t.config.Addr,
			len(p.ID) > wire.MaxPeerID || len(p.Addr) > wire.MaxPeerAddr,
			!known && len(wanted) == t.config.MaxLinks:
			continue
		}
		if !slices.Contains(ids, p.ID) {
			wanted[p.Addr] = append(ids, p.ID)
		}
	}
	return wanted
}

// Stats returns the current numbers.
func (t *Transport) Stats() Stats {
	s := Stats{
		Sent:     t.counts.sent.Load(),
		Received: t.counts.received.Load(),
		NoLink:   t.counts.noLink.Load(),
		NoRoom:   t.counts.noRoom.Load(),
		Refused:  t.counts.refused.Load(),
	}
	for _, o := range *t.routes.Load() {
		if o.queue.leadsTo() != "" {
			s.To++
		}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	s.Handshakes = len(t.handshaking)
	for key := range t.incoming {
		if !key.isBulk {
			s.From++
		}
	}
	return s
}

// Close closes all links. It returns when all goroutines of the transport, all calls of ServePeer, and all calls
// of the handler have ended.
func (t *Transport) Close() {
	t.stop()
	t.work.Wait()
}

func (t *Transport) stop() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed {
		return
	}
	t.closed = true
	t.cancel()
	for _, conn := range t.handshaking {
		socket.Abort(conn)
	}
	for _, in := range t.incoming {
		socket.Abort(in.conn)
	}
}
