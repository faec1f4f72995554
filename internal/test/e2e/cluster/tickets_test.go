package cluster

import (
	"context"
	"net"
	"sync/atomic"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/test/e2e"
)

// A deafConn loses all answers while isDeaf is set.
type deafConn struct {
	net.Conn
	isDeaf *atomic.Bool
}

func (c deafConn) Read(b []byte) (int, error) {
	for {
		if n, err := c.Conn.Read(b); err != nil || !c.isDeaf.Load() {
			return n, err
		}
	}
}

// Only the journals know the outcome then. The client cannot even connect before the crash, so it has moved no fence.
func TestClientLearnsItsResultAfterACrashOfAllNodes(t *testing.T) {
	t.Parallel()
	c := newCluster(t, Options{Hosts: 3, Flags: testFlags})
	c.sh(t, durableWords+`up 1 2 3; tolerant`)
	var isDeaf atomic.Bool
	ctx := patient(t)
	cl, err := client.DialConfig(ctx, client.Config{Addrs: c.Addrs(3), RetryFor: e2e.Patience, DialFunc: func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, addr)
		return deafConn{conn, &isDeaf}, err
	}})
	assert.Equal(t, nil, err)
	defer cl.Close()

	isDeaf.Store(true)
	var rev int64
	written := make(chan error)
	go func() {
		var err error
		rev, err = cl.Set(ctx, "/counter", client.Missing, []byte("1")) // a second copy would fail
		written <- err
	}()
	c.sh(t, durableWords+`
		is_written() { [ "$(ask 1 get /counter)" = 1 ]; }
		eventually is_written
		crash 1 2 3; up 1 2 3; tolerant`)
	isDeaf.Store(false)
	assert.Equal(t, nil, <-written)
	_, fileRev, err := cl.GetLatest(ctx, "/counter")
	assert.Equal(t, []any{rev, nil}, []any{fileRev, err})
}
