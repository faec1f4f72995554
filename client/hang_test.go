package client_test

import (
	"net"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/wire"
)

// hangsAfter does the handshake at rev 10, reads one request, and answers nothing more.
func hangsAfter(verb wire.Request_Verb) func(*remote) {
	return script(at(10), read(verb), (*remote).ignoreRest)
}

func TestReadsAreSentElsewhereAfterOneSecond(t *testing.T) {
	for verb, send := range repeatable {
		if verb == wire.Request_WAIT {
			continue // a server may take long to answer it
		}
		runOnNetwork(t, verb.String(), func(t *testing.T, n *network) {
			n.serve("a:1", hangsAfter(verb))
			n.serve("b:1", answering(verb, &wire.Response{}))
			assert.Equal(t, nil, send(t.Context(), n.client("a:1", "b:1")))
			assert.Equal(t, []dialAttempt{{"a:1", 0}, {"b:1", time.Second}}, n.dials)
		})
	}
}

func TestWriteEndsAfterThreeSeconds(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		n.serve("a:1", hangsAfter(wire.Request_SET))
		n.serve("b:1", expectIdle)
		c := n.client("a:1", "b:1")
		begun := time.Now()
		wantErr(t, set(5)(t.Context(), c), client.ErrUnknownOutcome)
		assert.Equal(t, 3*time.Second, time.Since(begun))
	})
}

// The guard makes a second copy harmless.
func TestGuardedDelIsSentElsewhere(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		n.serve("a:1", hangsAfter(wire.Request_DEL))
		n.serve("b:1", answering(wire.Request_DEL, &wire.Response{}))
		assert.Equal(t, nil, del(5)(t.Context(), n.client("a:1", "b:1")))
	})
}

// While a large request is on its way, the client waits longer for its server. After the answer it does not.
func TestServerHangsAfterLargeRequest(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		n.serve("a:1", func(p *remote) {
			p.handshake(10)
			p.send(p.want(wire.Request_SET), &wire.Response{Rev: ptr[int64](11)})
			p.want(wire.Request_GET)
			p.ignoreRest()
		})
		n.serve("b:1", func(p *remote) { p.handshake(11); answer(wire.Request_GET, file(9, "b"))(p); p.ignoreRest() })
		c := n.client("a:1", "b:1")
		assert.Equal(t, nil, errorOf(c.Set(t.Context(), "/a", client.Clobber, make([]byte, 1<<20))))
		wantBody(t, c, "b")
		assert.T(t, n.dials[1].at < 2*time.Second, n.dials[1].at) // by the fake clock
	})
}

// A write may take long at a server that works, for example while a majority is missing.
func TestServerThatIsSlowToWriteIsKept(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		n.serve("a:1", func(p *remote) {
			p.handshake(10)
			write := p.want(wire.Request_SET)
			for begun := time.Now(); time.Since(begun) < time.Minute; {
				p.handshake(10)
			}
			p.send(write, &wire.Response{Rev: ptr[int64](11)})
			p.answerRevs()
		})
		assert.Equal(t, nil, set(5)(t.Context(), n.client("a:1", "b:1")))
		assert.Equal(t, []string{"a:1"}, n.dialedAddrs())
	})
}

// The server that hangs goes on, and answers a write when the client has already moved to one that is behind. A read after the write
// must show it.
func TestLateAnswerToWriteCounts(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		n.serve("a:1", func(p *remote) {
			p.handshake(10)
			write := p.want(wire.Request_SET)
			time.Sleep(2 * time.Second) // on the fake clock
			p.send(write, &wire.Response{Rev: ptr[int64](20)})
			p.ignoreRest()
		})
		n.serve("b:1", func(p *remote) {
			p.handshake(10)
			r := p.want(wire.Request_STAT)
			if r.GetRev() != 20 {
				p.fatalf("waits for %v", r)
			}
			p.send(r, &wire.Response{Rev: ptr(client.Dir), Len: ptr[int32](1)})
			p.send(p.want(wire.Request_GET), file(20, "new"))
			p.ignoreRest()
		})
		c := n.client("a:1", "b:1")
		assert.Equal(t, nil, set(5)(t.Context(), c))
		wantBody(t, c, "new")
	})
}

// Watches move with the reads, and go on where they were.
func TestWatchLeavesServerThatHangs(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		n.serve("a:1", func(p *remote) {
			p.knowsWatch = true
			p.handshake(10)
			p.send(p.want(wire.Request_WATCH), event(11, "/a", "first"))
			p.want(wire.Request_SET)
			p.ignoreRest()
		})
		n.serve("b:1", func(p *remote) {
			p.knowsWatch = true
			p.handshake(11)
			r := p.want(wire.Request_WATCH)
			if r.GetRev() != 12 {
				p.fatalf("got %v", r)
			}
			p.send(r, event(12, "/a", "second"))
			p.ignoreRest()
		})
		c := n.client("a:1", "b:1")
		var got []string
		for ev, err := range c.Watch(t.Context(), "/a", 11) {
			assert.Equal(t, nil, err)
			if got = append(got, string(ev.Body)); len(got) == 2 {
				break
			}
			go func() { _ = set(5)(t.Context(), c) }()
		}
		assert.Equal(t, []string{"first", "second"}, got)
	})
}

func TestCloseWhileServerHangs(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		n.serve("a:1", hangsAfter(wire.Request_SET))
		n.serve("b:1", expectIdle)
		c := n.client("a:1", "b:1")
		ended := make(chan error)
		go func() { ended <- set(5)(t.Context(), c) }()
		time.Sleep(2 * time.Second) // on the fake clock: the client is at b, and the write at a
		c.Close()
		wantErr(t, <-ended, client.ErrUnknownOutcome, client.ErrClosed)
	})
}

// A server whose process is stopped or whose machine is gone does not close the connection.
func TestDeadServerIsReplaced(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		heartbeat := read(wire.Request_REV)
		n.serve("a:1", script(at(1), read(wire.Request_WAIT), heartbeat, (*remote).ignoreRest))
		n.serve("b:1", answering(wire.Request_WAIT, event(5, "/a", "")))
		ev, err := n.client("a:1", "b:1").Wait(t.Context(), "/a", 2)
		assert.Equal(t, nil, err)
		assert.Equal(t, int64(5), ev.Rev)
		assert.Equal(t, time.Second, n.dials[1].at)
	})
}

// A program can save the requests by which a waiting client finds that out.
func TestLongHeartbeatCountsForWaits(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		n.serve("a:1", script(at(1), read(wire.Request_WAIT), (*remote).ignoreRest))
		n.serve("b:1", answering(wire.Request_WAIT, event(5, "/a", "")))
		cfg := n.config("a:1", "b:1")
		cfg.Heartbeat = time.Minute
		assert.Equal(t, nil, wait(2)(t.Context(), n.dial(cfg)))
		assert.Equal(t, 2*time.Minute+time.Second/2, n.dials[1].at)
	})
}

func TestServerThatStopsReadingIsReplaced(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		end := make(chan struct{})
		n.serve("a:1", func(p *remote) { p.handshake(1); <-end })
		n.serve("b:1", answering(wire.Request_GET, file(1, "b")))
		wantBody(t, n.client("a:1", "b:1"), "b")
		close(end)
	})
}

// A large request may take a slow server longer than any timeout.
func TestSlowlyReadingServerIsKept(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		n.serve("a:1", func(p *remote) {
			p.handshake(1)
			p.r = wire.NewReader(slowReader{p.nc}, wire.MaxFrame)
			p.send(p.want(wire.Request_SET), &wire.Response{Rev: ptr[int64](2)})
			p.ignoreRest()
		})
		begun := time.Now()
		assert.Equal(t, nil, errorOf(n.client("a:1").Set(t.Context(), "/a", client.Clobber, make([]byte, 1<<20))))
		assert.T(t, time.Since(begun) > 10*client.DefaultHeartbeat)
	})
}

// slowReader reads 32 KiB per half heartbeat.
type slowReader struct{ nc net.Conn }

func (s slowReader) Read(p []byte) (int, error) {
	time.Sleep(client.DefaultHeartbeat / 2) // on the fake clock
	return s.nc.Read(p[:min(len(p), 32<<10)])
}

func TestServerThatAnswersHeartbeatsIsKept(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		n.serve("a:1", func(p *remote) {
			p.handshake(1)
			wait := p.want(wire.Request_WAIT)
			for range 1000 {
				p.handshake(1) // answers the REV of a heartbeat
			}
			p.send(wait, event(5, "/a", ""))
			p.ignoreRest()
		})
		assert.Equal(t, nil, wait(2)(t.Context(), n.client("a:1")))
		assert.Equal(t, 1, len(n.dialedAddrs()))
	})
}

func TestIdleClientSendsNothing(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		n.serve("a:1", expectIdle)
		c := n.client("a:1")
		time.Sleep(24 * time.Hour) // on the fake clock
		c.Close()
	})
}
