package recorder

import (
	"bufio"
	"context"
	"net"

	"github.com/ha/doozerd/internal/sys/socket"
)

// readSize is how many bytes one read takes. That is about what a server sends at a time.
const readSize = 256 << 10

// Dial makes a TCP connection for a recorder. It is for the DialFunc of a client. The connection reads much at a time: to read the
// same in small pieces takes the kernel twice as long.
func Dial(ctx context.Context, network, addr string) (net.Conn, error) {
	c, err := new(net.Dialer).DialContext(ctx, network, addr)
	if err != nil {
		return nil, err
	}
	direct := socket.Direct(c)
	return &bufferedConn{direct, bufio.NewReaderSize(direct, readSize)}, nil
}

// A bufferedConn has a buffer for reads.
type bufferedConn struct {
	net.Conn
	in *bufio.Reader
}

func (c *bufferedConn) Read(p []byte) (int, error) { return c.in.Read(p) }
