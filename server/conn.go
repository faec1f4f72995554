package server

import (
	"context"
	"errors"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ha/doozerd/internal/access"
	"github.com/ha/doozerd/internal/backend"
	"github.com/ha/doozerd/internal/memory"
	"github.com/ha/doozerd/internal/sys/socket"
	"github.com/ha/doozerd/internal/wire"
	"github.com/ha/doozerd/store"
)

const (
	// pauseUnread is how many bytes of responses a client may leave unread before the server stops
	// reading its requests. Requests that already wait may add to that, up to [Config.MaxUnread].
	pauseUnread = 1 << 20

	// flushSize is how many bytes of responses the reader collects before it writes them, while it
	// has further requests that it can answer at once.
	flushSize = 64 << 10

	// maxUncheckedChanges is the size of a request, in bytes, up to which the number of its changes
	// does not matter.
	maxUncheckedChanges = 4 << 10
)

// A conn is one connection. One goroutine, the reader, runs serve: it reads requests and handles
// them.
type conn struct {
	srv      *Server
	node     backend.Node
	nc       net.Conn
	tcp      *net.TCPConn // the same connection, or nil if it uses TLS
	requests verbCounts   // written only by the reader

	ctx    context.Context // ends when the server stops reading requests
	cancel context.CancelFunc
	async  sync.WaitGroup // jobs of the worker pool for this connection

	// Which side made the connection. It is unidentified if it was admitted beyond Config.MaxConns:
	// then only a peer is served. After its first request it can only be a client.
	unidentified, isClient, peer bool

	caller atomic.Pointer[access.Caller] // nil before the first request; changed only by the reader

	// keptRevs has the trees of the revs that the client has asked for in order to read at them. An import can push a rev out
	// of the history within one round trip.
	keptRevs pinnedSnapshots

	replaying chan struct{} // has an element while a watch replays the journal

	// Used only by the reader.
	in            *wire.Reader
	decoder       wire.RequestDecoder
	request       request
	begun         uint64          // how many requests
	hasOrphan     bool            // the client has left while a write waited for a time slice
	walker        *store.Walker   // nil before the first WALK
	walkerRights  *access.Rights  // for which it has its positions
	pastAnswer    *pastAnswer     // see readPast
	keyPieces     []byte          // of a transaction that is not complete: see restoreKeys
	proposer      *access.Rights  // of the last write
	proposerCtx   context.Context // for its writes
	stopLossWatch func()          // see access.Caller.OnLoss
	disconnect    disconnectWatcher
	readerWrites  bool // the reader has the role of writing, see outbox

	// Used only by the goroutine that has the role of writing.
	tryWriter  *socket.TryWriter // nil if nc is no TCP connection
	unfinished unfinishedWrite

	mu sync.Mutex // guards all that follows

	// Requests in progress. A read is in dueReads from when its rev is applied until a job, of
	// which there is at most one, evaluates it.
	writes     int
	pending    pendingRequests
	dueReads   []*pendingRequest
	readingDue bool // that job is running

	outbox outbox
	held   int // bytes of the events that watches hold

	// The reader sets readerBlocked before it waits for unblocked. The goroutine that makes room
	// clears it and sends, so there is never more than one signal.
	readerBlocked bool
	unblocked     chan struct{}

	// The end of a connection: first closing, when the server reads no more requests and writes
	// what is queued until closeDeadline; then closed, when it queues no more responses.
	closing       bool
	closeDeadline time.Time
	closed        bool
}

func (s *Server) newConn(nc net.Conn) *conn {
	socket.Unblock(nc)
	c := &conn{
		srv:       s,
		node:      s.node,
		nc:        nc,
		tcp:       socket.PlainTCP(nc),
		in:        wire.NewReader(nc, s.config.MaxValue+wire.FrameSlack),
		pending:   pendingRequests{memory: &s.waitMemory},
		unblocked: make(chan struct{}, 1),
		replaying: make(chan struct{}, 1),
		keptRevs:  pinnedSnapshots{store: s.node.Store()},
		tryWriter: socket.NewTryWriter(nc),
	}
	c.ctx, c.cancel = context.WithCancel(s.ctx)
	c.disconnect.conn = c
	return c
}

func (c *conn) config() *Config { return &c.srv.config }

// serve handles requests until the connection ends, and then releases everything that was started
// for it. It leaves the connection of a peer open.
func (c *conn) serve() {
	if c.unidentified {
		c.identify()
	} else {
		for c.serveNext() == nil {
		}
	}
	if c.peer {
		c.cancel()
		return
	}
	c.shutdown(time.Now().Add(c.config().WriteTimeout))
	c.forgetCaller()
	c.dropPending()
	c.keptRevs.unpinAll()
	c.flushAll()
	c.releaseUnread()
	c.close()
}

// close closes the network connection. If the client did not read, it skips the closing message of
// TLS, which would block.
func (c *conn) close() {
	c.mu.Lock()
	broken := c.outbox.broken
	c.mu.Unlock()
	if broken {
		socket.Abort(c.nc)
		return
	}
	c.nc.Close()
}

// serveNext reads and handles one request. An error ends the connection.
func (c *conn) serveNext() error {
	pass, err := c.admit()
	if err != nil {
		return err
	}
	body, err := c.in.Next()
	if err == nil {
		pass.Keep(int64(len(body)))
		err = c.serveRequest(body)
	} else {
		c.peer = c.isPeer(err)
		err = c.respondTooLarge(err)
	}
	pass.Release()
	c.isClient = true
	if err != nil {
		return err
	}
	return c.flushOrPause()
}

// admit waits until the server has memory for the next request. Only a large one needs a pass.
func (c *conn) admit() (*memory.Pass, error) {
	size, err := c.in.NextSize()
	if err != nil || size <= memory.LargeMessage {
		return nil, err
	}
	c.flush()
	pass, err := c.srv.largeRequests.Enter(c.ctx, int64(size))
	pass.OnStall(memory.StallTimeout, func() {
		c.srv.cut.Add(1)
		c.shutdown(time.Now().Add(c.config().WriteTimeout))
	})
	return pass, err
}

func (c *conn) serveRequest(body []byte) error {
	if len(body) > maxUncheckedChanges {
		body = wire.LimitChanges(body, store.MaxChanges+1) // one more, so that the transaction is refused
	}
	message, err := c.decoder.Decode(body)
	if err != nil {
		return err
	}
	if !c.isReadyFor(message) {
		return errNotReady
	}
	if c.caller.Load() == nil {
		c.identifyCaller()
	}
	c.request = newRequest(message)
	c.awaitSlice()
	err = c.handle(&c.request)
	c.decoder.Reset() // so that an idle connection holds no memory for its last request
	c.request = request{}
	return err
}

// identify finds out whether another member made this connection.
func (c *conn) identify() {
	c.setReadDeadline(time.Now().Add(identifyTimeout))
	body, err := c.in.Next()
	c.peer = c.isPeer(err)
	c.setReadDeadline(time.Time{})
	if c.peer {
		return
	}
	c.srv.countRefused(c)
	if err == nil {
		c.explainRefusal(body)
	}
}

// explainRefusal answers a client that asks why the server closes connections. Any other request gets no answer: a
// client moves on to another server only when its connection is closed.
func (c *conn) explainRefusal(body []byte) {
	if len(body) > maxUncheckedChanges {
		return
	}
	m, err := c.decoder.Decode(body)
	if err == nil && m.GetApplied() && m.GetPath() == wire.StatusPath {
		c.respond(errorResponse(newRequest(m).tag, otherError(wire.DetailTooManyConns+strconv.Itoa(c.config().MaxConns))))
	}
}

var errNotReady = errors.New("the node has not joined its cluster yet")

// isPeer reports whether the first bytes, which reading as a client's failed with err, are a
// peer's.
func (c *conn) isPeer(err error) bool {
	return err == wire.ErrFrameSize && !c.isClient && c.config().Peers != nil && wire.IsPeer(c.in.Rest())
}

// respondTooLarge answers a request that was skipped for its size. It returns any other error.
func (c *conn) respondTooLarge(err error) error {
	var skipped *wire.TooLarge
	if !errors.As(err, &skipped) {
		return err
	}
	c.respond(errorResponse(tag{skipped.Tag, skipped.Tagged}, otherError("request too large: the limit is "+
		strconv.Itoa(c.config().MaxValue)+" bytes for a value and "+
		strconv.Itoa(wire.FrameSlack)+" for all else")))
	return nil
}

// flushOrPause prepares for the next request. If the reader has the role of writing, it writes the
// queued responses, unless it can answer further requests first. If not, it waits while too many
// responses are unread.
func (c *conn) flushOrPause() error {
	if !c.readerWrites {
		return c.blockUntil(func() bool { return c.outbox.size <= pauseUnread })
	}
	if !c.in.Ready() || c.queuedBytes() >= flushSize {
		c.flush()
	}
	return nil
}

func (c *conn) queuedBytes() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.outbox.size
}

// blockUntil blocks the reader until ok, called with c.mu held, returns true. It returns an error
// if the connection ends first.
func (c *conn) blockUntil(ok func() bool) error {
	for !c.mayContinue(ok) {
		select {
		case <-c.unblocked:
		case <-c.ctx.Done():
			return c.ctx.Err()
		}
	}
	return nil
}

// mayContinue returns the result of ok. If that is false, it requests a wake-up.
func (c *conn) mayContinue(ok func() bool) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.readerBlocked = !ok()
	return !c.readerBlocked
}

// unblockReader wakes the reader if it is blocked. The caller holds c.mu.
func (c *conn) unblockReader() {
	if !c.readerBlocked {
		return
	}
	c.readerBlocked = false
	select {
	case c.unblocked <- struct{}{}:
	default:
	}
}

// shutdown stops reading requests, and lets queued responses be written until the deadline. It does
// not block.
func (c *conn) shutdown(deadline time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.pending.sendCollected()
	c.shutdownLocked(deadline)
}

// shutdownLocked is shutdown for a caller that holds c.mu. A later call can only shorten the
// deadline. Setting a deadline fails only if the connection is already broken.
func (c *conn) shutdownLocked(deadline time.Time) {
	if c.closing && !deadline.Before(c.closeDeadline) {
		return
	}
	c.closing, c.closeDeadline = true, deadline
	_ = c.nc.SetReadDeadline(socket.Past)
	_ = c.nc.SetWriteDeadline(deadline)
	c.cancel()
}
