package link

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"syscall"
	"time"

	"github.com/ha/doozerd/internal/sys/socket"
)

// writeChunk is how many bytes are written under one deadline. A slow network may take long for a whole queue,
// but not for this: about 100 kbit/s are enough.
const writeChunk = 64 << 10

// dialTCP connects to addr over IPv4 or IPv6, whichever answers first.
func (c *Config) dialTCP(ctx context.Context, addr string) (net.Conn, error) {
	return dialBy(ctx, new(net.Dialer), addr, c.DialTimeout)
}

// dialBy connects to addr. It waits for up to each for every IP address that the name resolves to.
//
// A dialer returns the error that came first, although the process may listen at another IP address that is out
// of reach. So dialBy returns syscall.ECONNREFUSED only if all IP addresses refuse. It ignores those of a kind
// that this host does not support.
func dialBy(ctx context.Context, d *net.Dialer, addr string, each time.Duration) (net.Conn, error) {
	all, err := resolve(ctx, d.Resolver, addr, each)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, time.Duration(len(all))*each) // the dialer divides it among the addresses
	defer cancel()
	conn, err := d.DialContext(ctx, "tcp", addr)
	if !errors.Is(err, syscall.ECONNREFUSED) || len(all) == 1 {
		return conn, err
	}
	for _, one := range all {
		if conn, err := d.DialContext(ctx, "tcp", one); !errors.Is(err, syscall.ECONNREFUSED) && !isForeign(one, err) {
			return conn, err
		}
	}
	return nil, err
}

// isForeign reports whether addr could not be dialled because this host has no IPv6.
func isForeign(addr string, err error) bool {
	noRoute := errors.Is(err, syscall.ENETUNREACH) || errors.Is(err, syscall.EADDRNOTAVAIL) || errors.Is(err, syscall.EAFNOSUPPORT)
	return addr[0] == '[' && noRoute
}

// resolve returns the IP addresses of addr, each with its port.
func resolve(ctx context.Context, r *net.Resolver, addr string, timeout time.Duration) (all []string, err error) {
	host, port, err := net.SplitHostPort(addr)
	if err != nil || host == "" { // an empty host means this host
		return []string{addr}, err
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	ips, err := r.LookupNetIP(ctx, "ip", host)
	for _, ip := range ips {
		all = append(all, net.JoinHostPort(ip.String(), port))
	}
	return all, err
}

// probe makes the kernel close conn when the remote host is gone.
func (t *Transport) probe(conn net.Conn) {
	socket.DetectDeadPeer(conn, keepAlive, t.config.WriteTimeout)
}

// secure does the client's side of a TLS handshake on conn, which leads to addr.
func secure(ctx context.Context, conn net.Conn, addr string, c *tls.Config) (net.Conn, error) {
	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		return nil, err
	}
	c = c.Clone()
	c.ServerName = host
	c.MinVersion = tls.VersionTLS13
	secured := tls.Client(conn, c)
	return secured, secured.HandshakeContext(ctx)
}

// writeAll writes b in chunks. Each chunk must be written within timeout, and none is begun after ctx has ended.
func writeAll(ctx context.Context, conn net.Conn, b []byte, timeout time.Duration) error {
	for len(b) > 0 {
		_ = conn.SetWriteDeadline(time.Now().Add(timeout))
		if err := ctx.Err(); err != nil {
			return err
		}
		n, err := conn.Write(b[:min(len(b), writeChunk)])
		if err != nil {
			return err
		}
		b = b[n:]
	}
	return nil
}

// An idleTimeoutReader reads from a connection and fails when nothing has arrived for some time.
type idleTimeoutReader struct {
	conn    net.Conn
	in      io.Reader // reads from conn
	silence time.Duration

	arriving   func() // says that a frame has arrived in part; may be nil
	isInFrame  bool   // something was read since the last frame ended
	reportedAt time.Time
}

func (p *idleTimeoutReader) Read(b []byte) (int, error) {
	now := time.Now()
	if p.isInFrame && p.arriving != nil && now.Sub(p.reportedAt) >= arrivingInterval {
		p.reportedAt = now
		p.arriving()
		now = time.Now() // the handler may block
	}
	p.isInFrame = true
	_ = p.conn.SetReadDeadline(now.Add(p.silence))
	return p.in.Read(b)
}

// explain wraps the common errors of the network in those of this package.
func explain(err error) error {
	for _, e := range []struct{ is, named error }{
		{syscall.ECONNREFUSED, ErrNobody},
		{os.ErrDeadlineExceeded, ErrTimeout},
		{context.DeadlineExceeded, ErrTimeout},
		{syscall.ETIMEDOUT, ErrTimeout},
		{io.EOF, ErrGone},
		{io.ErrUnexpectedEOF, ErrGone},
		{syscall.ECONNRESET, ErrGone},
		{syscall.EPIPE, ErrGone},
	} {
		if errors.Is(err, e.is) {
			return fmt.Errorf("%w (%w)", e.named, err)
		}
	}
	return err
}
