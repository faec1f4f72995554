package client_test

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/wire"
)

func TestWriteMovesFromObserverToVoter(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		readonly := errorResponse(wire.Response_READONLY, "")
		n.serve("a:1", func(p *remote) {
			p.handshake(10)
			p.want(wire.Request_WAIT)
			first, second := p.want(wire.Request_SET), p.want(wire.Request_SET)
			p.send(first, readonly)
			// The client must wait for the response to the second write: without it, the outcome is
			// unknown.
			synctest.Wait()
			p.send(second, readonly)
			p.ignoreRest()
		})
		n.serve("b:1", func(p *remote) {
			p.handshake(10)
			for r := p.next(); r != nil; r = p.next() {
				if r.GetVerb() == wire.Request_SET {
					p.send(r, readonly)
				}
			}
		})
		n.serve("c:1", func(p *remote) {
			p.handshake(10)
			for range 3 {
				switch r := p.want(wire.Request_WAIT, wire.Request_SET); r.GetVerb() {
				case wire.Request_WAIT:
					p.send(r, event(11, "/a", ""))
				default:
					p.send(r, &wire.Response{Rev: ptr[int64](12)})
				}
			}
			p.ignoreRest()
		})
		c := n.client("a:1", "b:1", "c:1")
		errs := make(chan error)
		go func() { errs <- wait(11)(t.Context(), c) }()
		synctest.Wait()
		for range 2 {
			go func() { errs <- set(client.Clobber)(t.Context(), c) }()
		}
		for range 3 {
			assert.Equal(t, nil, <-errs)
		}
		assert.Equal(t, []string{"a:1", "b:1", "c:1"}, n.dialedAddrs())
	})
}

func TestAllServersAreObservers(t *testing.T) {
	for _, addrs := range [][]string{{"a:1", "a:1", "a:1"}, {"a:1", "b:1"}} { // a single address is tried three times
		for verb, send := range map[wire.Request_Verb]call{
			wire.Request_SET: set(client.Clobber),
			wire.Request_NOP: repeatable[wire.Request_NOP],
		} {
			onNetwork(t, func(t *testing.T, n *network) {
				for _, addr := range addrs {
					n.serve(addr, answering(verb, errorResponse(wire.Response_READONLY, "")))
				}
				err := send(t.Context(), n.client(slices.Compact(slices.Clone(addrs))...))
				assert.Equal(t, "READONLY", err.Error())
				wantErr(t, err, client.ErrReadOnly)
				assert.Equal(t, addrs, n.dialedAddrs())
			})
		}
	}
}

// Close must not wait for the responses that the observer owes.
func TestCloseWhileObserverIsDrained(t *testing.T) {
	for verb, first := range map[wire.Request_Verb]call{
		wire.Request_GET: get(client.Now),
		wire.Request_SET: set(client.Clobber),
	} {
		runOnNetwork(t, verb.String(), func(t *testing.T, n *network) {
			readonly := errorResponse(wire.Response_READONLY, "")
			n.serve("a:1", script(at(10), read(verb), answer(wire.Request_SET, readonly), (*remote).ignoreRest))
			c := n.client("a:1", "b:1")
			errs := make(chan error)
			for _, send := range []call{first, set(client.Clobber)} {
				go func() { errs <- send(t.Context(), c) }()
				synctest.Wait()
			}
			c.Close()
			for range 2 {
				err := <-errs
				wantErr(t, err, client.ErrClosed)
				assert.T(t, err == client.ErrClosed || verb == wire.Request_SET, err) // whether the first SET was applied is unknown
			}
		})
	}
}

// restarting is the refusal of a voter that stops or starts.
func restarting() *wire.Response {
	r := errorResponse(wire.Response_READONLY, "")
	r.Flags = new(wire.FlagRestarting)
	return r
}

// Behind a load balancer, a new client meets a stopping voter, then observers, and at last a voter.
func TestRestartingVoterIsNoReasonToGiveUp(t *testing.T) {
	for verb, send := range map[wire.Request_Verb]call{wire.Request_SET: set(client.Clobber), wire.Request_NOP: repeatable[wire.Request_NOP]} {
		runOnNetwork(t, verb.String(), func(t *testing.T, n *network) {
			n.serve("a:1", answering(verb, restarting()))
			n.serve("a:1", slices.Repeat([]func(*remote){answering(verb, errorResponse(wire.Response_READONLY, ""))}, 10)...)
			n.serve("a:1", answering(verb, &wire.Response{Rev: ptr[int64](11)}))
			assert.Equal(t, nil, send(t.Context(), n.client("a:1")))
		})
	}
}

func TestQuestionForAnOutcomeAwaitsARestartingVoter(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		n.serve("a:1", func(p *remote) { offerTickets(p, 10); p.want(wire.Request_SET) })
		n.serve("a:1", slices.Repeat([]func(*remote){answering(wire.Request_OUTCOME, restarting())}, 10)...)
		n.serve("a:1", answering(wire.Request_OUTCOME, &wire.Response{Rev: ptr[int64](11), Flags: new(wire.FlagSet)}))
		assert.Equal(t, nil, set(client.Clobber)(t.Context(), n.client("a:1")))
	})
}

func TestWaitForARestartingVoterEnds(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		n.serve("a:1", slices.Repeat([]func(*remote){answering(wire.Request_SET, restarting())}, 200)...)
		wantErr(t, set(client.Clobber)(t.Context(), n.client("a:1")), client.ErrReadOnly)
		last := n.dials[len(n.dials)-1].at // by the fake clock
		assert.T(t, last >= client.DefaultRetryFor && last < client.DefaultRetryFor+time.Second, last)
	})
}
