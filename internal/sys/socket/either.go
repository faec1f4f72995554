package socket

import (
	"crypto/tls"
	"net"
	"sync"
	"sync/atomic"
)

// tlsHandshake is the first byte of a TLS connection. No request of a client and no message of a member begins with it: it would be the
// size of a frame of more than 350 MiB.
const tlsHandshake = 22

// EitherListener returns a listener whose connections may use TLS or not, as the other side does. [TLS] tells which.
func EitherListener(l net.Listener, config *tls.Config) net.Listener {
	return eitherListener{l, config}
}

type eitherListener struct {
	net.Listener
	config *tls.Config
}

func (l eitherListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &eitherConn{Conn: conn, config: l.config}, nil
}

// An eitherConn reads the first byte to decide whether it uses TLS. The other side always sends first.
type eitherConn struct {
	net.Conn // without TLS
	config   *tls.Config
	decide   sync.Mutex               // held while the first byte is read
	used     atomic.Pointer[usedConn] // nil before that
}

type usedConn struct {
	net.Conn
	tls *tls.Conn // the same, or nil
}

func (c *eitherConn) Read(b []byte) (int, error) {
	used, err := c.use()
	if err != nil {
		return 0, err
	}
	return used.Read(b)
}

func (c *eitherConn) use() (*usedConn, error) {
	if used := c.used.Load(); used != nil {
		return used, nil
	}
	c.decide.Lock()
	defer c.decide.Unlock()
	if used := c.used.Load(); used != nil {
		return used, nil
	}
	first := make([]byte, 1)
	if _, err := c.Conn.Read(first); err != nil {
		return nil, err
	}
	used := &usedConn{Conn: &replayConn{Conn: c.Conn, first: first}}
	if first[0] == tlsHandshake {
		used.tls = tls.Server(used.Conn, c.config)
		used.Conn = used.tls
	}
	c.used.Store(used)
	return used, nil
}

// Write fails before something was read: nobody knows yet what the other side understands.
func (c *eitherConn) Write(b []byte) (int, error) {
	if used := c.used.Load(); used != nil {
		return used.Write(b)
	}
	return 0, net.ErrClosed
}

func (c *eitherConn) Close() error {
	if used := c.used.Load(); used != nil {
		return used.Close()
	}
	return c.Conn.Close()
}

// NetConn returns the connection below, for [Underlying].
func (c *eitherConn) NetConn() net.Conn { return c.Conn }

// A replayConn returns the first byte again.
type replayConn struct {
	net.Conn
	first []byte
}

func (c *replayConn) Read(b []byte) (int, error) {
	if len(c.first) > 0 && len(b) > 0 {
		n := copy(b, c.first)
		c.first = nil
		return n, nil
	}
	return c.Conn.Read(b)
}

// NetConn returns the connection below, for [TCP].
func (c *replayConn) NetConn() net.Conn { return c.Conn }

// TLS returns the TLS connection that conn is, nil if it does not use TLS, or if it is not known yet.
func TLS(conn net.Conn) *tls.Conn {
	switch c := conn.(type) {
	case *tls.Conn:
		return c
	case *eitherConn:
		if used := c.used.Load(); used != nil {
			return used.tls
		}
	}
	return nil
}
