package client_test

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/wire"
)

func (overdueCtx) Deadline() (time.Time, bool) { return time.Now(), true }

// The delay grows with each round of addresses, and no round begins after RetryFor.
func TestBackoff(t *testing.T) {
	for _, v := range []struct {
		random float64
		scale  float64 // of the delay
	}{{0, 0.5}, {0.5, 0.75}} {
		onNetwork(t, func(t *testing.T, n *network) {
			n.serve("a:1", script(at(1), read(wire.Request_SELF)))
			cfg := n.config("a:1")
			cfg.Rand = func() float64 { return v.random }
			cfg.MinBackoff, cfg.MaxBackoff = time.Second, 6*time.Second
			cfg.RetryFor = 20 * time.Second
			_, err := n.dial(cfg).Self(t.Context())
			assert.Equal(t, "a:1: connection refused", err.Error())

			// The connection that broke early counts as the first failure.
			want := []time.Duration{0}
			for at, pause := time.Duration(0), time.Second; ; pause = min(2*pause, cfg.MaxBackoff) {
				at += time.Duration(v.scale * float64(pause))
				if at >= cfg.RetryFor {
					break
				}
				want = append(want, at)
			}
			var got []time.Duration
			for _, d := range n.dials {
				got = append(got, d.at)
			}
			assert.Equal(t, want, got)
		})
	}
}

func TestBackoffStaysLimited(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		n.serve("a:1", closeAfter(wire.Request_SELF))
		cfg := n.config("a:1")
		cfg.MaxBackoff, cfg.RetryFor = time.Hour, 7*24*time.Hour
		_, err := n.dial(cfg).Self(t.Context())
		assert.Equal(t, "a:1: connection refused", err.Error())
		later := slices.DeleteFunc(n.dials, func(d dialAttempt) bool { return d.at < client.DefaultRetryFor }) // no restart takes so long
		assert.T(t, len(later) >= 7*24 && len(later) < 8*24, len(later))
	})
}

func TestRequestAfterFailedReconnect(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		n.serve("a:1", closeAfter(wire.Request_SELF))
		c := n.client("a:1")
		wantErr(t, errorOf(c.Self(t.Context())), syscall.ECONNREFUSED)

		n.serve("a:1", answering(wire.Request_SELF, &wire.Response{Value: []byte("x")}))
		wantServer(t, c, "x")
	})
}

func TestReconnectIsShared(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		n.serve("a:1", at(1))
		c := n.client("a:1")
		synctest.Wait()
		var wg sync.WaitGroup
		for i := range 10 {
			wg.Go(func() {
				ctx, cancel := context.WithTimeout(t.Context(), time.Duration(i+1)*100*time.Millisecond)
				defer cancel()
				if _, err := c.Self(ctx); err != context.DeadlineExceeded {
					t.Errorf("Self: %v", err)
				}
			})
		}
		wg.Wait()
		// One is that of Dial. The others follow after delays of 20, 40, 80, 160 and three times 200 ms.
		assert.Equal(t, 8, len(n.dialedAddrs()))
	})
}

func TestCloseEndsReconnect(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		n.serve("a:1", at(1))
		c := n.client("a:1")
		synctest.Wait()
		done := make(chan error)
		go func() { done <- errorOf(c.Self(t.Context())) }()
		synctest.Wait()
		c.Close()
		assert.Equal(t, client.ErrClosed, <-done)
	})
}

// If the client gives up by itself, the program must not take that for the end of its own context.
func TestFailedReconnectIsNotDeadlineExceeded(t *testing.T) {
	for name, cfg := range map[string]client.Config{
		"while it dials":      {DialTimeout: time.Hour},
		"before it has begun": {MinBackoff: time.Minute, MaxBackoff: time.Minute},
	} {
		runOnNetwork(t, name, func(t *testing.T, n *network) {
			n.serve("a:1", at(1))
			dial, dials := n.dialer(), new(atomic.Int32) // attempts overlap
			cfg.Addrs = []string{"a:1"}
			cfg.DialFunc = func(ctx context.Context, network, addr string) (net.Conn, error) {
				if dials.Add(1) == 1 {
					return dial(ctx, network, addr)
				}
				<-ctx.Done()
				return nil, ctx.Err()
			}
			_, err := n.dial(cfg).Self(t.Context())
			assert.Equal(t, false, errors.Is(err, context.DeadlineExceeded), err)
			var lost *client.ConnError
			assert.Equal(t, true, errors.As(err, &lost), err)
		})
	}
}

// RetryFor may be over before the first attempt.
func TestReconnectWithoutTime(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		n.serve("a:1", at(1))
		cfg := n.config("a:1")
		cfg.RetryFor = 1
		c := n.dial(cfg)
		for range 3 {
			_, err := c.Self(t.Context())
			assert.T(t, err != nil && !errors.Is(err, context.DeadlineExceeded), err)
		}
	})
}

// A server that is restarting refuses connections for a while.
func TestRestartedServerIsFound(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		n.serve("a:1",
			script(at(1), read(wire.Request_WAIT)),
			answering(wire.Request_WAIT, event(5, "/a", "")))
		cfg := n.config("a:1")
		dial, dials := cfg.DialFunc, 0
		cfg.DialFunc = func(ctx context.Context, network, addr string) (net.Conn, error) {
			if dials++; dials == 2 || dials == 3 {
				return nil, &net.OpError{Op: "dial", Net: network, Err: syscall.ECONNREFUSED}
			}
			return dial(ctx, network, addr)
		}
		ev, err := n.dial(cfg).Wait(t.Context(), "/a", 2)
		assert.Equal(t, nil, err)
		assert.Equal(t, int64(5), ev.Rev)
		assert.Equal(t, 4, dials)
	})
}

// A refused connection costs a server nothing, so the client need not back off during a restart.
func TestClientIsBackSoonAfterARestart(t *testing.T) {
	for down := time.Second; down < client.DefaultRetryFor; down += 700 * time.Millisecond {
		onNetwork(t, func(t *testing.T, n *network) {
			n.serve("a:1", closeAfter(wire.Request_SELF))
			c := n.client("a:1")
			time.AfterFunc(down, func() {
				n.mu.Lock()
				defer n.mu.Unlock()
				n.serve("a:1", answering(wire.Request_SELF, &wire.Response{Value: []byte("x")}))
			})
			wantServer(t, c, "x")
			late := n.dials[len(n.dials)-1].at - down // by the fake clock
			assert.T(t, late <= 200*time.Millisecond, down, late)
		})
	}
}
