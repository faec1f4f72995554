package main

import (
	"context"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/test/need"
	"github.com/ha/doozerd/peer"
)

// refusingCall returns the call of a command line, whose connections are refused while isDown says so.
func (c *testCluster) refusingCall(line string, isDown func() bool) (_ *call, cut func()) {
	call, err := parse(c.env(line, io.Discard))
	assert.Equal(c.t, nil, err)
	var conns sync.Map
	call.dialConfig.DialFunc = func(ctx context.Context, network, addr string) (net.Conn, error) {
		if isDown() {
			return nil, syscall.ECONNREFUSED
		}
		conn, err := new(net.Dialer).DialContext(ctx, network, addr)
		if err == nil {
			conns.Store(conn, nil)
		}
		return conn, err
	}
	return call, func() {
		for conn := range conns.Range {
			conn.(net.Conn).Close()
		}
	}
}

func TestTimeoutOutlastsARestartBeforeTheCommand(t *testing.T) {
	t.Parallel()
	c := startCluster(t, peer.Config{}, false)
	c.mustRun("put /app/port 80")
	for line, waits := range map[string]bool{
		"-timeout 10m get /app/port": true, "-timeout 10m put /flag 1": true, "-timeout 10m render -once /app/port DIR/port": true,
		"get /app/port": false, "-timeout 10m status": false, "-timeout 10m lock -n /lock true": false, "-timeout 10m lock /lock true": false,
	} {
		var dials atomic.Int32
		call, _ := c.refusingCall(line, func() bool { return dials.Add(1) == 1 })
		err := call.run(t.Context(), call)
		assert.Equal(t, waits, err == nil, line, err)
	}
}

func TestTimeoutOutlastsARestartAmidTheCommand(t *testing.T) {
	need.Slow(t)
	t.Parallel()
	c := startCluster(t, peer.Config{}, false)
	var isDown atomic.Bool
	call, cut := c.refusingCall("-timeout 10m get /a", isDown.Load)
	assert.Equal(t, nil, call.withClient(t.Context(), func(ctx context.Context, cl *client.Client) error {
		isDown.Store(true)
		cut()
		time.AfterFunc(client.DefaultRetryFor+2*client.DefaultMaxBackoff, func() { isDown.Store(false) })
		return call.get(ctx, cl)
	}))
}
