package main

import (
	"context"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/test/testnode"
	"github.com/ha/doozerd/peer"
)

// The first attempt times out. A cron job tries again, unless another host may have run it and freed the lock by then.
func TestJobWaitsForSlowServers(t *testing.T) {
	_, addr := testnode.Start(t, peer.Config{})
	for keep, connects := range map[time.Duration]bool{0: true, time.Hour: true, time.Nanosecond: false} {
		c := &call{options: &options{uri: "doozer:?ca=" + addr, noWait: true, keep: keep, timeout: time.Hour}}
		c.Stderr = io.Discard
		c.tlsFiles = new(tlsFiles)
		c.runsLong(unavailable)
		timeouts := make(chan error, 1)
		timeouts <- os.ErrDeadlineExceeded
		c.dialConfig.DialFunc = func(ctx context.Context, network, addr string) (net.Conn, error) {
			select {
			case err := <-timeouts:
				return nil, err
			default:
				return new(net.Dialer).DialContext(ctx, network, addr)
			}
		}
		cl, err := c.dialForJob(t.Context())
		assert.Equal(t, connects, err == nil, keep, err)
		if connects {
			cl.Close()
		}
	}
}

// macOS reports a host of the local network that does not answer as down.
func TestHostOrNetworkThatIsDownMayReturn(t *testing.T) {
	for errno, mayPass := range map[syscall.Errno]bool{syscall.EHOSTDOWN: true, syscall.ENETDOWN: true, syscall.EHOSTUNREACH: true, syscall.EMFILE: false} {
		cause, _ := outageCause(&net.OpError{Op: "dial", Err: os.NewSyscallError("connect", errno)})
		assert.Equal(t, mayPass, cause != nil, errno)
	}
	cause, _ := outageCause(&os.PathError{Op: "open", Path: "key.pem", Err: syscall.EACCES})
	assert.Equal(t, nil, cause)
}
