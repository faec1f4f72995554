package client_test

import (
	"context"
	"io"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/wire"
)

// This file is about calls that have returned: they send nothing new, keep no bytes of the caller, and disturb no other call.

func TestEndedCallSendsNothingNew(t *testing.T) {
	type sessionCall func(context.Context, *client.Client, *client.Session) error
	calls := map[string]sessionCall{
		"Lock": func(ctx context.Context, _ *client.Client, s *client.Session) error {
			return errorOf(s.Lock(ctx, "/lock"))
		},
		"TryLock": func(ctx context.Context, _ *client.Client, s *client.Session) error {
			return errorOf(s.TryLock(ctx, "/lock"))
		},
		"OpenSession": func(ctx context.Context, c *client.Client, _ *client.Session) error {
			return errorOf(c.OpenSession(ctx, client.SessionConfig{}))
		},
	}
	// Each obstacle delays a request beyond the end of its call, and returns how many copies the servers get before that end.
	obstacles := map[string]func(*cluster, *client.Client, func()) int{
		"no connection": func(_ *cluster, _ *client.Client, disconnect func()) int {
			disconnect()
			return 0
		},
		"behind a large value": func(cl *cluster, c *client.Client, _ func()) int {
			cl.wg.Go(func() { _, _ = c.Set(cl.t.Context(), "/ctl/large", client.Clobber, make([]byte, bytesPerSecond)) })
			synctest.Wait()
			return 0
		},
		"a late refusal": func(cl *cluster, _ *client.Client, _ func()) int {
			cl.decide(func(addr string, r *wire.Request) fate {
				if addr == "a:1" && (r.GetVerb() == wire.Request_TXN || r.GetVerb() == wire.Request_OPEN) {
					return fate{delay: time.Second / 2, response: errorResponse(wire.Response_READONLY, "")}
				}
				return fate{}
			})
			return 1
		},
	}
	for callName, call := range calls {
		for obstacleName, obstruct := range obstacles {
			t.Run(callName+", "+obstacleName, func(t *testing.T) {
				onCluster(t, func(t *testing.T, cl *cluster) {
					c, isDown := cl.connectUnlessDown()
					s := cl.open(c)
					cl.forget()
					copies := obstruct(cl, c, func() { cl.disconnect(c, isDown) })
					ctx, cancel := context.WithTimeout(t.Context(), time.Second/10)
					defer cancel()
					wantErr(t, call(ctx, c, s), context.DeadlineExceeded)
					isDown.Store(false)
					time.Sleep(time.Minute) // on the fake clock
					assert.Equal(t, copies, len(cl.requests(wire.Request_TXN))+len(cl.requests(wire.Request_OPEN)))
					assert.Equal(t, nil, s.Context().Err())
				})
			})
		}
	}
}

// Abandoning the request would make its outcome unknown, which costs a watch until the session ends.
func TestEndedLockAwaitsItsResponse(t *testing.T) {
	onCluster(t, func(t *testing.T, cl *cluster) {
		s := cl.open(cl.connect())
		cl.decideFirst(wire.Request_TXN, func() fate { return fate{delay: time.Second / 2} })
		ctx, cancel := context.WithTimeout(t.Context(), time.Second/10)
		defer cancel()
		wantErr(t, errorOf(s.Lock(ctx, "/lock")), context.DeadlineExceeded)
		time.Sleep(time.Minute) // on the fake clock
		assert.Equal(t, "", cl.paths())
		assert.Equal(t, len(cl.requests(wire.Request_WATCH)), len(cl.requests(wire.Request_CANCEL)))
	})
}

func TestTxnCopiesBodies(t *testing.T) {
	onCluster(t, func(t *testing.T, cl *cluster) {
		cl.interfere(func(cl *cluster) { cl.set("/b", "", "") })
		buffer := []byte("first")
		txn := cl.connect().Txn().Set("/a", client.Clobber, buffer).Replace("/b", cl.newestRev(), buffer)
		copy(buffer, "later")
		assert.Equal(t, nil, errorOf(txn.Commit(t.Context())))
		assert.Equal(t, "first first", cl.fileAt("/a").body+" "+cl.fileAt("/b").body)
	})
}

// The clean-up recognizes the file of a late request by its body.
func TestElectCopiesBody(t *testing.T) {
	onCluster(t, func(t *testing.T, cl *cluster) {
		s := cl.open(cl.connect())
		cl.decideFirst(wire.Request_TXN, func() fate { return fate{hangUp: true, delay: time.Minute} })
		buffer := []byte("first")
		l, err := s.Elect(t.Context(), "/lock", buffer)
		assert.Equal(t, nil, err)
		copy(buffer, "later")
		assert.Equal(t, nil, l.Unlock(t.Context()))
		time.Sleep(2 * time.Minute) // on the fake clock
		assert.Equal(t, "", cl.paths())
	})
}

func TestAskPastCopiesQuestion(t *testing.T) {
	onCluster(t, func(t *testing.T, cl *cluster) {
		c := cl.connect()
		cl.forget()
		cl.decideFirst(wire.Request_GET, func() fate { return fate{response: file(1, "answer")} })
		buffer := []byte("first")
		answer := c.AskPast(t.Context(), buffer)
		copy(buffer, "later")
		assert.Equal(t, nil, errorOf(io.ReadFull(answer, make([]byte, 1))))
		assert.Equal(t, "first", string(cl.requests(wire.Request_GET)[0].Value))
	})
}

// The call ends while most of its frame is still to be written.
func TestSetCopiesBody(t *testing.T) {
	onCluster(t, func(t *testing.T, cl *cluster) {
		buffer := make([]byte, bytesPerSecond)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second/10)
		defer cancel()
		wantErr(t, errorOf(cl.connect().Set(ctx, "/a", client.Clobber, buffer)), client.ErrUnknownOutcome)
		buffer[len(buffer)-1] = 1
		time.Sleep(time.Minute) // on the fake clock
		assert.T(t, cl.fileAt("/a").body == string(make([]byte, bytesPerSecond)))
	})
}

// The server answers no CANCEL until it has got them all. It has as many watches as servers allow by default.
func TestCancelledWatchesFailNoWrite(t *testing.T) {
	const watches = 1 << 14
	onNetwork(t, func(t *testing.T, n *network) {
		n.serve("a:1", func(p *remote) {
			p.knowsWatch = true
			p.handshake(10)
			for range watches {
				p.want(wire.Request_WATCH)
			}
			write := p.want(wire.Request_SET)
			for range watches {
				p.want(wire.Request_CANCEL)
			}
			p.send(write, &wire.Response{Rev: ptr[int64](11)})
			p.ignoreRest()
		})
		c := n.client("a:1")
		ctx, cancel := context.WithCancel(t.Context())
		var watching sync.WaitGroup
		defer watching.Wait()
		for range watches {
			watching.Go(func() {
				for range c.Watch(ctx, "/a", 11) {
				}
			})
		}
		synctest.Wait()
		time.AfterFunc(time.Millisecond, cancel)
		assert.Equal(t, nil, set(client.Clobber)(t.Context(), c))
	})
}
