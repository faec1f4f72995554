package etcd

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"math"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/ha/doozerd/internal/memory"
	"github.com/ha/doozerd/internal/sys/socket"
)

var errUnread = status.Error(codes.Unavailable, "doozerd: the client does not read earlier answers")

// A clientConn is the connection of a client. It limits the requests that arrive at the same time, and the answers that wait in memory until
// the client reads them: gRPC takes any number of both at once.
type clientConn struct {
	net.Conn
	reader *bufio.Reader // has the first bytes, which were looked at
	count  *connCounters
	outer  *clientConn // whose calls this one relays; nil for a connection of the network

	life context.Context // ends when the connection is closed
	end  context.CancelFunc

	once, cutOnce sync.Once

	receiving *semaphore.Weighted // for requests that arrive
	calls     *semaphore.Weighted
	watches   watchRoom
	renewals  *semaphore.Weighted

	client atomic.Pointer[client] // of the last call

	mu     sync.Mutex
	unread int           // about how many bytes of answers were not written yet
	room   chan struct{} // closed by the next write; nil if no answer waits for that

	large  []largeAnswer // that were not written yet, in order
	closed bool
}

type largeAnswer struct {
	pass *memory.Pass
	left int // about how many bytes are to be written after the one before
}

func newClientConn(conn net.Conn, count *connCounters) *clientConn {
	life, end := context.WithCancel(context.Background())
	return &clientConn{Conn: conn, reader: bufio.NewReader(conn), count: count, life: life, end: end, calls: semaphore.NewWeighted(maxCalls),
		receiving: semaphore.NewWeighted(maxReceiving), renewals: semaphore.NewWeighted(maxRenewals)}
}

// tlsState returns the result of the TLS handshake, or nil without TLS.
func (c *clientConn) tlsState() *tls.ConnectionState {
	if c.outer != nil {
		return c.outer.tlsState()
	}
	if secure := socket.TLS(c.Conn); secure != nil {
		return new(secure.ConnectionState())
	}
	return nil
}

// Read reads from the beginning of the connection.
func (c *clientConn) Read(b []byte) (int, error) { return c.reader.Read(b) }

// Write writes a part of an answer.
func (c *clientConn) Write(b []byte) (int, error) {
	n, err := c.Conn.Write(b)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.unread = max(c.unread-n, 0)
	c.releaseWritten(n)
	if c.room != nil {
		close(c.room)
		c.room = nil
	}
	return n, err
}

// keepUntilWritten releases the pass when size bytes were written after the earlier large answers.
func (c *clientConn) keepUntilWritten(pass *memory.Pass, size int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.large = append(c.large, largeAnswer{pass, size})
	if c.closed {
		c.releaseWritten(math.MaxInt)
	}
}

// releaseWritten counts n written bytes. The caller holds c.mu.
func (c *clientConn) releaseWritten(n int) {
	for ; len(c.large) > 0 && c.large[0].left <= n; c.large = c.large[1:] {
		n -= c.large[0].left
		c.large[0].pass.Release()
	}
	if len(c.large) > 0 {
		c.large[0].left -= n
	}
}

// cut closes the connection of a client that does not read.
func (c *clientConn) cut() {
	c.cutOnce.Do(func() { c.count.cut.Add(1) })
	cmp.Or(c.outer, c).Close()
}

// Close closes the connection.
func (c *clientConn) Close() error {
	if c.outer == nil {
		c.once.Do(func() { c.count.open.Add(-1) })
	}
	c.end()
	c.mu.Lock()
	c.closed = true
	c.releaseWritten(math.MaxInt)
	c.mu.Unlock()
	return c.Conn.Close()
}

// RemoteAddr returns the address of the client, which also leads a call to its connection: gRPC passes nothing else on.
func (c *clientConn) RemoteAddr() net.Addr {
	return clientAddr{cmp.Or(c.outer, c).Conn.RemoteAddr(), c}
}

type clientAddr struct {
	net.Addr
	conn *clientConn
}

// reserve waits until there is room for an answer of size bytes, or none waits. If that takes too long, it closes the connection. A client
// that has cancelled large answers may also lose its connection in this way, because nobody writes these, and connects again.
func (c *clientConn) reserve(ctx context.Context, size int) error {
	var patience *time.Timer
	for {
		c.mu.Lock()
		if c.unread == 0 || c.unread+size <= maxUnread {
			c.unread += size
			c.mu.Unlock()
			return nil
		}
		if c.room == nil {
			c.room = make(chan struct{})
		}
		room := c.room
		c.mu.Unlock()
		if patience == nil { // most answers need not wait
			patience = time.NewTimer(unreadTimeout)
			defer patience.Stop()
		}
		select {
		case <-room:
		case <-patience.C:
			c.cut()
			return errUnread
		case <-ctx.Done():
			return status.FromContextError(ctx.Err()).Err()
		}
	}
}
