package client_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/wire"
)

func TestDialTriesEachAddressOnce(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		_, err := client.DialConfig(t.Context(), n.config("a:1", "b", "c:3"))
		assert.Equal(t, []string{"a:1", "b:8046", "c:3"}, n.dialedAddrs())
		assert.Equal(t, "a:1: connection refused; b:8046: connection refused; c:3: connection refused", err.Error())
		wantErr(t, err, syscall.ECONNREFUSED)
		var lost *client.ConnError
		assert.Equal(t, true, errors.As(err, &lost))
	})
}

func TestAddressesAreTriedInRandomOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		orders := make(map[string]bool)
		for i := range 64 {
			n := newNetwork(t)
			cfg := n.config("a:1", "b:1", "c:1")
			draws := []float64{float64(i%8) / 8, float64(i/8) / 8}
			cfg.Rand = func() float64 {
				d := draws[0]
				draws = draws[1:]
				return d
			}
			_, err := client.DialConfig(t.Context(), cfg)
			assert.Equal(t, true, errors.Is(err, syscall.ECONNREFUSED))
			orders[fmt.Sprint(n.dialedAddrs())] = true
		}
		assert.Equal(t, 6, len(orders)) // all permutations
	})
}

func TestSilentServerIsSkipped(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		n.serve("a:1", (*remote).ignoreRest)
		n.serve("b:1", func(p *remote) { p.handshake(1); p.ignoreRest() })
		n.client("a:1", "b:1")
		assert.Equal(t, 250*time.Millisecond, n.dials[1].at)
	})
}

// The client goes on with the first address while it tries the next ones: its server may only be slow.
func TestSlowServerIsGoodEnough(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		n.serve("a:1", func(p *remote) {
			time.Sleep(600 * time.Millisecond) // on the fake clock
			answering(wire.Request_SELF, &wire.Response{Value: []byte("a")})(p)
		})
		n.serve("b:1", (*remote).ignoreRest)
		n.serve("c:1", (*remote).ignoreRest)
		wantServer(t, n.client("a:1", "b:1", "c:1", "d:1"), "a")
		assert.Equal(t, []string{"a:1", "b:1", "c:1"}, n.dialedAddrs())
	})
}

func TestDialTimeout(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		n.serve("a:1", (*remote).ignoreRest, (*remote).ignoreRest, (*remote).ignoreRest)
		_, err := client.DialConfig(t.Context(), n.config("a:1"))
		assert.Equal(t, true, errors.Is(err, os.ErrDeadlineExceeded))
		assert.Equal(t, "a:1: no answer in time: i/o timeout", err.Error())
	})
}

// overdueCtx has reached its deadline, but is not done yet.
type overdueCtx struct{ context.Context }

// A dialer has a timer of its own, which may fire a moment before the deadline of ctx. The error must still be the cause of ctx.
func TestDialerTimesOutBeforeCtx(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, end := context.WithTimeoutCause(t.Context(), time.Millisecond, errors.New("too late"))
		defer end()
		_, err := client.DialConfig(overdueCtx{ctx}, client.Config{
			Addrs: []string{"a:1"},
			DialFunc: func(_ context.Context, network, _ string) (net.Conn, error) {
				return nil, &net.OpError{Op: "dial", Net: network, Err: os.ErrDeadlineExceeded}
			},
		})
		assert.Equal(t, "a:1: too late", err.Error())
	})
}

func TestDialEndsWithItsCtx(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		n.serve("a:1", (*remote).ignoreRest)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err := client.DialConfig(ctx, n.config("a:1"))
		assert.Equal(t, true, errors.Is(err, context.DeadlineExceeded))
	})
}

func TestServerThatClosesAtOnce(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		n.serve("a:1", func(*remote) {})
		_, err := client.DialConfig(t.Context(), n.config("a:1"))
		assert.Equal(t, true, strings.HasPrefix(err.Error(), "a:1: connection lost: "))
	})
}

func TestConfigValidate(t *testing.T) {
	for _, v := range []struct {
		change func(*client.Config)
		want   string
	}{
		{func(c *client.Config) { c.Addrs = nil }, "client: no address given"},
		{func(c *client.Config) { c.Addrs = make([]string, client.MaxAddrs+1) }, "client: 257 addresses, more than 256"},
		{func(c *client.Config) { c.Addrs = []string{"a:1", ":1"} }, `client: address ":1" has no host`},
		{func(c *client.Config) { c.Addrs = []string{"a:b:c"} }, `client: address "a:b:c" is neither host nor host:port`},
		{func(c *client.Config) { c.DialTimeout = -1 }, "client: DialTimeout is negative: -1ns"},
		{func(c *client.Config) { c.RetryFor = -1 }, "client: RetryFor is negative: -1ns"},
		{func(c *client.Config) { c.Heartbeat = -1 }, "client: Heartbeat is negative: -1ns"},
		{func(c *client.Config) { c.MinBackoff = 3 * time.Second }, "client: MinBackoff 3s is above MaxBackoff 2s"},
	} {
		cfg := client.Config{Addrs: []string{"a:1"}}
		assert.Equal(t, nil, cfg.Validate())
		v.change(&cfg)
		assert.Equal(t, v.want, fmt.Sprint(cfg.Validate()))
		assert.Equal(t, v.want, fmt.Sprint(errorOf(client.DialConfig(t.Context(), cfg))))
	}
}

func TestUnknownHostName(t *testing.T) {
	cfg := client.Config{
		Addrs: []string{"nowhere"},
		DialFunc: func(context.Context, string, string) (net.Conn, error) {
			return nil, &net.OpError{Op: "dial", Net: "tcp", Err: &net.DNSError{Err: "no such host", Name: "nowhere"}}
		},
	}
	_, err := client.DialConfig(t.Context(), cfg)
	assert.Equal(t, "nowhere:8046: lookup nowhere: no such host", err.Error())
}
