package main

import (
	"context"
	"net"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/sys/socket"
)

// If -timeout interrupts an attempt, the error must still lead to the reason why the server waits, and not to a firewall.
func TestTimeoutKeepsTheErrorOfAWaitingServer(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	assert.Equal(t, nil, err)
	defer l.Close()
	go func() {
		if conn, err := l.Accept(); err == nil {
			conn.Close()
		}
	}()
	ctx, cancel := context.WithCancelCause(t.Context())
	defer cancel(nil)
	dials := 0
	config := client.Config{DialFunc: func(ctx context.Context, network, addr string) (net.Conn, error) {
		dials++
		if dials > 1 {
			cancel(errTimeout)
		}
		return new(net.Dialer).DialContext(ctx, network, addr)
	}}
	_, err = (&call{options: new(options)}).dialJoining(ctx, "doozer:?ca="+l.Addr().String(), config)
	assert.T(t, socket.ClosedByServer(err), err)
}
