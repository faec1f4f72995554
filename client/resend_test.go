package client_test

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/wire"
)

// script is a server that takes these steps on a connection.
func script(steps ...func(*remote)) func(*remote) {
	return func(p *remote) {
		for _, step := range steps {
			step(p)
		}
	}
}

// at does the handshake at a rev.
func at(rev int64) func(*remote) {
	return func(p *remote) { p.handshake(rev) }
}

func read(verb wire.Request_Verb) func(*remote) { return func(p *remote) { p.want(verb) } }

func answer(verb wire.Request_Verb, a *wire.Response) func(*remote) {
	return func(p *remote) { p.send(p.want(verb), a) }
}

// closeAfter does the handshake at rev 10, reads one request and disconnects.
func closeAfter(verb wire.Request_Verb) func(*remote) { return script(at(10), read(verb)) }

// answering does the handshake at rev 10 and answers one request.
func answering(verb wire.Request_Verb, a *wire.Response) func(*remote) {
	return script(at(10), answer(verb, a), (*remote).answerRevs)
}

// expectIdle reports a rev beyond those that the client has seen, and expects no request.
func expectIdle(p *remote) {
	p.handshake(100)
	if r := p.next(); r != nil {
		p.fatalf("unexpected %v", r)
	}
}

func TestReadsAreSentAgain(t *testing.T) {
	for verb, send := range repeatable {
		runOnNetwork(t, verb.String(), func(t *testing.T, n *network) {
			n.serve("a:1", closeAfter(verb))
			n.serve("b:1", closeAfter(verb), answering(verb, &wire.Response{}))
			assert.Equal(t, nil, send(t.Context(), n.client("a:1", "b:1")))
			assert.Equal(t, []string{"a:1", "b:1", "a:1", "b:1"}, n.dialedAddrs())
		})
	}
}

func TestRevIsSentAgain(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		n.serve("a:1", closeAfter(wire.Request_REV))
		n.serve("b:1", answering(wire.Request_REV, &wire.Response{Rev: ptr[int64](12)}))
		rev, err := n.client("a:1", "b:1").Rev(t.Context())
		assert.Equal(t, nil, err)
		assert.Equal(t, int64(12), rev)
	})
}

// The server may have applied the first copy, and a second one could do harm.
func TestUnsafeWritesAreNotSentAgain(t *testing.T) {
	for name, v := range map[string]struct {
		verb wire.Request_Verb
		send call
	}{
		"Set, clobber":                     {wire.Request_SET, set(client.Clobber)},
		"Set, missing":                     {wire.Request_SET, set(client.Missing)},
		"Set, a guard":                     {wire.Request_SET, set(5)},
		"Del, clobber":                     {wire.Request_DEL, del(client.Clobber)},
		"Del, a guard above what was seen": {wire.Request_DEL, del(11)},
		"Del, a guard that always passes":  {wire.Request_DEL, del(1<<63 - 1)},
	} {
		runOnNetwork(t, name, func(t *testing.T, n *network) {
			n.serve("a:1", closeAfter(v.verb))
			n.serve("b:1", func(p *remote) { p.handshake(10); p.handshake(10); expectIdle(p) })
			err := v.send(t.Context(), n.client("a:1", "b:1"))
			wantErr(t, err, client.ErrUnknownOutcome, io.EOF)
			var lost *client.ConnError
			assert.Equal(t, true, errors.As(err, &lost))
			assert.Equal(t, "a:1", lost.Addr)
		})
	}
}

func TestGuardedDelIsSentAgain(t *testing.T) {
	for _, guard := range []int64{client.Missing, 5, 10} {
		onNetwork(t, func(t *testing.T, n *network) {
			n.serve("a:1", closeAfter(wire.Request_DEL))
			n.serve("b:1", answering(wire.Request_DEL, &wire.Response{}))
			assert.Equal(t, nil, n.client("a:1", "b:1").Del(t.Context(), "/a", guard))
		})
	}
}

// The first copy may have deleted the file, and another client created it again. So the refusal of
// the second copy does not mean that nothing was deleted.
func TestUnknownOutcomeWhenSecondDelIsRefused(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		n.serve("a:1", closeAfter(wire.Request_DEL))
		n.serve("b:1", answering(wire.Request_DEL, errorResponse(wire.Response_REV_MISMATCH, "")))
		wantErr(t, del(5)(t.Context(), n.client("a:1", "b:1")), client.ErrUnknownOutcome, client.ErrRevMismatch)
	})
}

func TestUnknownOutcomeWhenNoServerTakesSecondDel(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		n.serve("a:1", closeAfter(wire.Request_DEL))
		wantErr(t, del(5)(t.Context(), n.client("a:1")), client.ErrUnknownOutcome)
	})
}

func TestUnsentWriteGoesToAnotherServer(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		queued := make(chan struct{})
		n.serve("a:1", func(p *remote) {
			p.handshake(10)
			<-queued // the first write blocks, the second waits behind it
		})
		n.serve("b:1", func(p *remote) {
			p.handshake(10)
			r := p.want(wire.Request_SET)
			if r.GetPath() != "/second" {
				p.fatalf("got %v", r)
			}
			p.send(r, &wire.Response{Rev: ptr[int64](11)})
			p.ignoreRest()
		})
		c := n.client("a:1", "b:1")
		first, second := make(chan error), make(chan error)
		go func() { first <- errorOf(c.Set(t.Context(), "/first", client.Clobber, nil)) }()
		synctest.Wait()
		go func() { second <- errorOf(c.Set(t.Context(), "/second", client.Clobber, nil)) }()
		synctest.Wait()
		close(queued)
		wantErr(t, <-first, client.ErrUnknownOutcome)
		assert.Equal(t, nil, <-second)
	})
}

func TestWriteAfterDisconnectGoesToAnotherServer(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		n.serve("a:1", at(10))
		n.serve("b:1", answering(wire.Request_SET, &wire.Response{Rev: ptr[int64](11)}))
		c := n.client("a:1", "b:1")
		synctest.Wait()
		rev, err := c.Set(t.Context(), "/a", client.Clobber, nil)
		assert.Equal(t, nil, err)
		assert.Equal(t, int64(11), rev)
	})
}

func TestInvalidResponseBreaksTheConnection(t *testing.T) {
	garbage := func(b ...byte) func(*remote, *wire.Request) {
		return func(p *remote, _ *wire.Request) {
			p.raw(append(binary.BigEndian.AppendUint32(nil, uint32(len(b))), b...))
			p.ignoreRest()
		}
	}
	for _, v := range []struct {
		name     string
		instead  func(*remote, *wire.Request)
		protocol bool // whether the error is ErrProtocol
	}{
		{"nothing", func(*remote, *wire.Request) {}, false},
		{"half a size", func(p *remote, _ *wire.Request) { p.raw([]byte{0, 0}) }, false},
		{"half a body", func(p *remote, _ *wire.Request) { p.raw([]byte{0, 0, 0, 9, 8}) }, false},
		{"a size of 4 GiB", func(p *remote, _ *wire.Request) { p.raw([]byte{255, 255, 255, 255}); p.ignoreRest() }, false},
		{"a size just above the limit", func(p *remote, _ *wire.Request) { p.raw([]byte{4, 0, 0, 1}); p.ignoreRest() }, false},
		{"an empty message", garbage(), true},
		{"what cannot be decoded", garbage(0xff), true},
		{"an unknown tag", garbage(8, 100), true},
		{"no tag", func(p *remote, _ *wire.Request) { p.send(&wire.Request{}, file(1, "")); p.ignoreRest() }, true},
	} {
		runOnNetwork(t, v.name, func(t *testing.T, n *network) {
			n.serve("a:1", func(p *remote) {
				p.handshake(10)
				v.instead(p, p.want(wire.Request_SET))
			})
			n.serve("b:1", answering(wire.Request_GET, file(10, "alive")))
			c := n.client("a:1", "b:1")
			err := set(client.Clobber)(t.Context(), c)
			wantErr(t, err, client.ErrUnknownOutcome)
			assert.Equal(t, v.protocol, errors.Is(err, client.ErrProtocol))
			wantBody(t, c, "alive")
		})
	}
}

// The second response must not reach a later request.
func TestSecondResponseBreaksTheConnection(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		n.serve("a:1", func(p *remote) {
			p.handshake(10)
			r := p.want(wire.Request_GET)
			p.send(r, file(1, "first"))
			p.send(r, file(1, "second"))
			p.ignoreRest()
		})
		n.serve("b:1", answering(wire.Request_GET, file(1, "other")))
		c := n.client("a:1", "b:1")
		for _, want := range []string{"first", "other"} {
			wantBody(t, c, want)
			synctest.Wait()
		}
	})
}

func TestLateResponseIsDropped(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		n.serve("a:1", func(p *remote) {
			p.handshake(10)
			late := p.want(wire.Request_GET)
			r := p.want(wire.Request_GET)
			if r.GetTag() == late.GetTag() {
				p.fatalf("tag %d given away before its answer", r.GetTag())
			}
			p.send(late, file(1, "late"))
			p.send(r, file(1, "in time"))
			p.ignoreRest()
		})
		c := n.client("a:1")
		ctx, cancel := context.WithTimeout(t.Context(), time.Second/4)
		defer cancel()
		assert.Equal(t, context.DeadlineExceeded, get(client.Now)(ctx, c))
		wantBody(t, c, "in time")
	})
}

func TestEndOfCtxCancelsRequestAtTheServer(t *testing.T) {
	for name, send := range map[string]call{"WAIT": wait(5), "a read at a rev to come": get(11)} {
		runOnNetwork(t, name, func(t *testing.T, n *network) {
			n.serve("a:1", func(p *remote) {
				p.handshake(10)
				held := p.want(wire.Request_WAIT, wire.Request_GET)
				r := p.want(wire.Request_CANCEL)
				if r.GetOtherTag() != held.GetTag() {
					p.fatalf("cancels %d, not %d", r.GetOtherTag(), held.GetTag())
				}
				p.send(held, errorResponse(wire.Response_OTHER, "cancelled"))
				p.send(r, &wire.Response{})
				p.send(p.want(wire.Request_SELF), &wire.Response{Value: []byte("x")})
				p.ignoreRest()
			})
			c := n.client("a:1")
			ctx, cancel := context.WithTimeout(t.Context(), time.Second/4) // ends before the client probes its server
			defer cancel()
			assert.Equal(t, context.DeadlineExceeded, send(ctx, c))
			wantServer(t, c, "x")
		})
	}
}

func TestEndOfCtxAfterWriteWasSent(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		n.serve("a:1", func(p *remote) { p.handshake(10); p.want(wire.Request_SET); p.ignoreRest() })
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		wantErr(t, set(3)(ctx, n.client("a:1")), client.ErrUnknownOutcome, context.DeadlineExceeded)
	})
}

// The client had not sent the write yet, so the outcome is known.
func TestEndOfCtxBeforeWriteWasSent(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		given := make(chan struct{})
		n.serve("a:1", func(p *remote) {
			p.handshake(10)
			<-given
			p.send(p.want(wire.Request_GET), file(1, ""))
			if idle := p.next(); idle != nil {
				p.fatalf("unexpected %v", idle)
			}
		})
		c := n.client("a:1")
		got := make(chan error)
		go func() { got <- get(client.Now)(t.Context(), c) }()
		synctest.Wait()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second/4)
		defer cancel()
		assert.Equal(t, context.DeadlineExceeded, set(3)(ctx, c))
		close(given)
		assert.Equal(t, nil, <-got)
		time.Sleep(time.Minute) // on the fake clock: the server owes no response to the write, so no heartbeat fails
	})
}

// A request that is too large to share a write with others must not stay behind them in the queue.
func TestLargeRequestDoesNotDelayOthers(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		given := make(chan struct{})
		n.serve("a:1", func(p *remote) {
			p.handshake(10)
			<-given
			for _, verb := range []wire.Request_Verb{wire.Request_NOP, wire.Request_SET, wire.Request_SELF} {
				r := p.want(verb)
				defer p.send(r, &wire.Response{Rev: ptr[int64](11)})
			}
		})
		c := n.client("a:1")
		for _, send := range []func(){
			func() { _ = c.Nop(t.Context()) },
			func() { _, _ = c.Set(t.Context(), "/a", client.Missing, make([]byte, 1<<20)) },
			func() { _, _ = c.Self(t.Context()) },
		} {
			go send()
			synctest.Wait() // the server reads nothing, so the first request blocks and the others queue
		}
		begun := time.Now()
		close(given)
		n.wg.Wait()
		assert.Equal(t, time.Duration(0), time.Since(begun))
	})
}

func TestEndedCtxSendsNothing(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		n.serve("a:1", expectIdle)
		c := n.client("a:1")
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		assert.Equal(t, context.Canceled, set(3)(ctx, c))
	})
}

func TestClose(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		n.serve("a:1", script(at(10), (*remote).ignoreRest))
		c := n.client("a:1")
		waiting, writing := make(chan error), make(chan error)
		go func() { waiting <- wait(5)(t.Context(), c) }()
		go func() { writing <- set(3)(t.Context(), c) }()
		synctest.Wait()
		assert.Equal(t, nil, c.Close())
		assert.Equal(t, client.ErrClosed, <-waiting)
		wantErr(t, <-writing, client.ErrUnknownOutcome, client.ErrClosed)
		assert.Equal(t, client.ErrClosed, set(3)(t.Context(), c))
		assert.Equal(t, nil, c.Close())
	})
}

// The client closes a connection whose server never answers abandoned requests, which releases them
// on both sides.
func TestTooManyAbandonedRequests(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		n.serve("a:1", script(at(10), (*remote).ignoreRest))
		n.serve("b:1", answering(wire.Request_SELF, &wire.Response{Value: []byte("b")}))
		c := n.client("a:1", "b:1")
		ctx, cancel := context.WithCancel(t.Context())
		var wg sync.WaitGroup
		for range 1<<16 + 1 {
			wg.Go(func() { _ = get(client.Now)(ctx, c) })
		}
		synctest.Wait()
		begun := time.Now()
		cancel()
		wg.Wait()
		wantServer(t, c, "b")
		assert.T(t, time.Since(begun) < client.DefaultHeartbeat, "it was given up for its silence")
	})
}

// A server can lose its majority while a write is in progress, and says in its response what it
// knows.
func TestServerReportsUnknownOutcome(t *testing.T) {
	for _, v := range []struct {
		detail  string
		unknown bool
	}{
		{"outcome unknown: no majority of the voters answered in time, the write may still happen", true},
		{"not written: no majority of the voters answered in time", false},
	} {
		for verb, send := range map[wire.Request_Verb]call{wire.Request_SET: set(5), wire.Request_DEL: del(5)} {
			onNetwork(t, func(t *testing.T, n *network) {
				n.serve("a:1", answering(verb, errorResponse(wire.Response_OTHER, v.detail)))
				err := send(t.Context(), n.client("a:1", "b:1"))
				assert.Equal(t, v.unknown, errors.Is(err, client.ErrUnknownOutcome), v.detail)
				assert.Equal(t, "OTHER: "+v.detail, err.Error())
			})
		}
	}
}
