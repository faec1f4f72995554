package client_test

import (
	"crypto/tls"
	"io"
	"os"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/wire"
)

// All servers stand still for 2 s. The first connection serves the read, and no other is made afterwards.
func TestClientStaysIfItsServerSpeaksFirst(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		n.serve("a:1", func(p *remote) {
			p.handshake(10)
			read := p.want(wire.Request_GET)
			time.Sleep(2 * time.Second) // on the fake clock
			p.send(read, file(9, "a"))
			p.answersProbes = true
			p.send(p.want(wire.Request_GET), file(9, "still a"))
			p.ignoreRest()
		})
		n.serve("b:1", (*remote).ignoreRest)
		c := n.client("a:1", "b:1")
		wantBody(t, c, "a")
		dials := n.dialedAddrs()
		time.Sleep(time.Minute)
		wantBody(t, c, "still a")
		assert.Equal(t, dials, n.dialedAddrs())
		assert.T(t, len(dials) <= 3, dials)
	})
}

// At the silent server, the outcome of the write would be unknown.
func TestWriteWaitsForTheServerThatAnswers(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		n.serve("a:1", hangsAfter(wire.Request_SET))
		n.serve("b:1", func(p *remote) {
			time.Sleep(time.Second) // on the fake clock
			answering(wire.Request_SET, &wire.Response{Rev: ptr[int64](11)})(p)
		})
		c := n.client("a:1", "b:1")
		first := make(chan error)
		go func() { first <- set(5)(t.Context(), c) }()
		time.Sleep(1500 * time.Millisecond)
		assert.Equal(t, nil, set(5)(t.Context(), c))
		wantErr(t, <-first, client.ErrUnknownOutcome)
	})
}

// The servers restart, accept connections, and have no time for TLS.
func TestClientDialsOverloadedServersOneByOne(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		cfg := n.config("a:1", "b:1", "c:1")
		n.serve("a:1", script(at(10), read(wire.Request_GET)))
		for _, addr := range slices.Repeat(cfg.Addrs, 30) {
			n.serve(addr, func(p *remote) { _, _ = io.Copy(io.Discard, p.nc) })
		}
		var secure atomic.Pointer[tls.Config]
		cfg.CurrentTLS = secure.Load
		c := n.dial(cfg)
		secure.Store(new(tls.Config))
		for begun := time.Now(); time.Since(begun) < time.Minute; {
			wantErr(t, get(client.Now)(t.Context(), c), os.ErrDeadlineExceeded)
		}
		dials := n.dialedAddrs()
		assert.T(t, len(dials) <= 4+int(time.Minute/client.DefaultDialTimeout), n.dials)
		assert.Equal(t, cfg.Addrs, slices.Sorted(slices.Values(dials[len(dials)-3:])))
	})
}
