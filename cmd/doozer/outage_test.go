package main

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/cmd/doozer/internal/job"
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
		cl, err := c.dialForJob(t.Context(), time.Now())
		assert.Equal(t, connects, err == nil, keep, err)
		if connects {
			cl.Close()
		}
	}
}

// Only hosts that all refuse the connection suggest a wrong address, and -t says that the address is right.
func TestHoldStartsWithoutServersUnlessNobodyListens(t *testing.T) {
	for _, row := range []struct {
		first, second syscall.Errno
		waitTimeout   time.Duration
		starts        bool
	}{
		{syscall.ECONNREFUSED, syscall.ECONNREFUSED, 0, false},
		{syscall.ECONNREFUSED, syscall.ECONNREFUSED, time.Hour, true},
		{syscall.ECONNREFUSED, syscall.EHOSTUNREACH, 0, true},
		{syscall.ENETUNREACH, syscall.ENETUNREACH, 0, true},
	} {
		c := &call{command: holdCommand(), options: &options{uri: "127.0.0.2:1,127.0.0.3:1", waitTimeout: row.waitTimeout}}
		c.Stderr = io.Discard
		c.tlsFiles = new(tlsFiles)
		c.runsLong(unavailable)
		errnos := map[string]syscall.Errno{"127.0.0.2:1": row.first, "127.0.0.3:1": row.second}
		c.dialConfig.DialFunc = func(_ context.Context, _, addr string) (net.Conn, error) {
			return nil, &net.OpError{Op: "dial", Err: errnos[addr]}
		}
		patience := time.Hour
		if row.starts {
			patience = 200 * time.Millisecond
		}
		_, err := c.dialForJob(t.Context(), time.Now().Add(patience-job.StartPatience))
		assert.Equal(t, row.starts, err == nil, row, err)
		assert.Equal(t, !row.starts, errors.Is(err, syscall.ECONNREFUSED), row, err)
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
