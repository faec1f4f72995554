package client_test

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/wire"
)

// accept expects this secret and accepts it.
func accept(secret string) func(*remote) {
	return func(p *remote) {
		r := p.want(wire.Request_ACCESS)
		if r.Value == nil || string(r.Value) != secret {
			p.fatalf("secret %q, want %q", r.Value, secret)
		}
		p.send(r, &wire.Response{})
	}
}

// deny refuses the next request, which must have this verb.
func deny(verb wire.Request_Verb) func(*remote) {
	return answer(verb, errorResponse(wire.Response_OTHER, "permission denied"))
}

func TestSecretsAreSentOnEachConnection(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		n.serve("a:1", script(accept(""), at(1), accept("rw"), accept("rw"), read(wire.Request_SELF)))
		n.serve("b:1", func(p *remote) {
			// The client sends all in one round trip.
			first, second, rev := p.want(wire.Request_ACCESS), p.want(wire.Request_ACCESS), p.want(wire.Request_REV)
			if string(first.Value) != "" || string(second.Value) != "rw" {
				p.fatalf("secrets %q, %q", first.Value, second.Value)
			}
			for _, r := range []*wire.Request{rev, second, first} {
				p.send(r, &wire.Response{Rev: ptr[int64](1)})
			}
			p.send(p.want(wire.Request_SELF), &wire.Response{Value: []byte("b")})
			p.ignoreRest()
		})
		cfg := n.config("a:1", "b:1")
		cfg.Secret = ptr("")
		c := n.dial(cfg)
		assert.Equal(t, nil, c.Access(t.Context(), "rw"))
		assert.Equal(t, nil, c.Access(t.Context(), "rw"))
		wantServer(t, c, "b")
	})
}

// While an operator changes the secret, a program has both. It continues when the old one is
// refused.
func TestOldSecretMayBeRefused(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		self := answer(wire.Request_SELF, &wire.Response{Value: []byte("b")})
		n.serve("a:1", script(accept("old"), at(1), accept("new"), read(wire.Request_SELF)))
		n.serve("b:1", script(deny(wire.Request_ACCESS), accept("new"), at(1), self, read(wire.Request_SELF)))
		n.serve("a:1", script(deny(wire.Request_ACCESS), deny(wire.Request_ACCESS), (*remote).ignoreRest))
		cfg := n.config("a:1", "b:1")
		cfg.Secret = ptr("old")
		c := n.dial(cfg)
		assert.Equal(t, nil, c.Access(t.Context(), "new"))
		wantServer(t, c, "b")
		wantErr(t, errorOf(c.Self(t.Context())), client.ErrPermission) // the server refuses both
	})
}

// The next server may have got its secrets before this one accepted the new secret. Access must
// then send it there before it returns.
func TestAccessWhileServerIsDrained(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		n.serve("a:1", func(p *remote) {
			p.handshake(1)
			access := p.want(wire.Request_ACCESS)
			p.send(p.want(wire.Request_SET), errorResponse(wire.Response_READONLY, ""))
			synctest.Wait() // until the client drains the connection
			p.send(access, &wire.Response{})
			p.ignoreRest()
		})
		n.serve("b:1", func(p *remote) {
			r := p.want(wire.Request_ACCESS, wire.Request_REV)
			if r.GetVerb() == wire.Request_ACCESS {
				p.send(r, &wire.Response{})
				r = p.want(wire.Request_REV)
			}
			p.send(r, &wire.Response{Rev: ptr[int64](1)})
			for range 2 {
				p.send(p.want(wire.Request_ACCESS, wire.Request_SET), &wire.Response{Rev: ptr[int64](2)})
			}
			p.send(p.want(wire.Request_SELF), &wire.Response{})
			p.ignoreRest()
		})
		c := n.client("a:1", "b:1")
		errs := make(chan error)
		go func() { errs <- c.Access(t.Context(), "rw") }()
		synctest.Wait()
		go func() { errs <- set(client.Clobber)(t.Context(), c) }()
		for range 2 {
			assert.Equal(t, nil, <-errs)
		}
		wantServer(t, c, "")
	})
}

func TestRefusedSecretIsFinal(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		n.serve("a:1", script(deny(wire.Request_ACCESS), (*remote).answerRevs))
		cfg := n.config("a:1", "b:1")
		cfg.Secret = ptr("wrong")
		begun := time.Now()
		_, err := client.DialConfig(t.Context(), cfg)
		n.wg.Wait() // until the client has disconnected
		assert.Equal(t, time.Duration(0), time.Since(begun))
		wantErr(t, err, client.ErrPermission)
		assert.Equal(t, "OTHER: permission denied", err.Error())
		assert.Equal(t, []string{"a:1"}, n.dialedAddrs())
	})
}

func TestRefusedSecretIsNotRemembered(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		n.serve("a:1", script(at(1), deny(wire.Request_ACCESS), read(wire.Request_SELF)))
		n.serve("b:1", answering(wire.Request_SELF, &wire.Response{Value: []byte("b")}))
		c := n.client("a:1", "b:1")
		wantErr(t, c.Access(t.Context(), "wrong"), client.ErrPermission)
		wantServer(t, c, "b")
	})
}

// The client remembers the newest secrets.
func TestRememberedSecretsAreLimited(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		const most, given = 8, 20
		n.serve("a:1", func(p *remote) {
			p.handshake(1)
			for range given {
				p.send(p.want(wire.Request_ACCESS), &wire.Response{})
			}
			p.want(wire.Request_SELF)
		})
		n.serve("b:1", func(p *remote) {
			for i := range most {
				r := p.want(wire.Request_ACCESS)
				if string(r.Value) != fmt.Sprint(given-most+i) {
					p.fatalf("secret %q in place %d", r.Value, i)
				}
				defer p.send(r, &wire.Response{})
			}
			defer p.handshake(1)
		})
		c := n.client("a:1", "b:1")
		for i := range given {
			assert.Equal(t, nil, c.Access(t.Context(), fmt.Sprint(i)))
		}
		_, err := c.Self(t.Context())
		assert.T(t, err != nil) // b disconnects after the handshake
	})
}

// At a server, the last token decides who the client is.
func TestReconnectKeepsOrderOfSecrets(t *testing.T) {
	onCluster(t, func(t *testing.T, cl *cluster) {
		c := cl.connect()
		for _, token := range []string{"A", "B", "A"} {
			assert.Equal(t, nil, c.Access(t.Context(), token))
		}
		cl.forget()
		cl.decideFirst(wire.Request_NOP, func() fate { return fate{hangUp: true} })
		assert.Equal(t, nil, c.Nop(t.Context()))
		assert.Equal(t, []string{"b:1 B", "b:1 A"}, cl.secrets())
	})
}

// The server may accept a token after the call has ended. The client would then be that user until its next reconnect.
func TestEndedAccessChangesNoRights(t *testing.T) {
	onCluster(t, func(t *testing.T, cl *cluster) {
		c := cl.connect()
		assert.Equal(t, nil, c.Access(t.Context(), "A"))
		cl.decideFirst(wire.Request_ACCESS, func() fate { return fate{delay: time.Second / 2} })
		ctx, cancel := context.WithTimeout(t.Context(), time.Second/10)
		defer cancel()
		wantErr(t, c.Access(ctx, "B"), context.DeadlineExceeded)
		assert.Equal(t, nil, c.Nop(t.Context()))
		assert.Equal(t, []string{"a:1 A", "a:1 B", "b:1 A"}, cl.secrets())
		assert.Equal(t, "b:1", cl.requests(wire.Request_NOP)[0].addr)
	})
}

// The responses to two calls come in another order than the server has got the tokens.
func TestConcurrentAccessKeepsOrderOfSecrets(t *testing.T) {
	onCluster(t, func(t *testing.T, cl *cluster) {
		c := cl.connect()
		cl.decideFirst(wire.Request_ACCESS, func() fate { return fate{delay: time.Second / 2} })
		errs := make(chan error)
		for _, token := range []string{"A", "B"} {
			go func() { errs <- c.Access(t.Context(), token) }()
			synctest.Wait()
		}
		assert.Equal(t, results(nil, nil), results(<-errs, <-errs))
		cl.decideFirst(wire.Request_NOP, func() fate { return fate{hangUp: true} })
		assert.Equal(t, nil, c.Nop(t.Context()))
		assert.Equal(t, []string{"a:1 A", "a:1 B", "b:1 A", "b:1 B"}, cl.secrets())
	})
}

// secrets returns the address and the secret of each ACCESS.
func (cl *cluster) secrets() (sent []string) {
	for _, r := range cl.requests(wire.Request_ACCESS) {
		sent = append(sent, r.addr+" "+string(r.Value))
	}
	return sent
}
