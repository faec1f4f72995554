package client_test

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/health"
	"github.com/ha/doozerd/internal/wire"
)

// All sleeps in this file are on the fake clock.

// connectByBalancer returns a client with one address, where the connections lead to some servers in turn.
func (cl *cluster) connectByBalancer(servers ...string) *client.Client {
	var dials atomic.Int32
	cfg := cl.config("balancer:1")
	dial := cfg.DialFunc
	cfg.DialFunc = func(ctx context.Context, network, _ string) (net.Conn, error) {
		return dial(ctx, network, servers[int(dials.Add(1)-1)%len(servers)])
	}
	return cl.connectWith(cfg)
}

func TestNewConnectionByBalancerPrefersWorkingServer(t *testing.T) {
	onCluster(t, func(t *testing.T, cl *cluster) {
		cl.impair(health.NoQuorum, "a:1", "b:1")
		assert.Equal(t, "c:1", cl.serverOf(cl.connectByBalancer(cl.addrs...)))
	})
}

func TestNewConnectionByBalancerPassesSilentServer(t *testing.T) {
	onCluster(t, func(t *testing.T, cl *cluster) {
		cl.decide(func(addr string, _ *wire.Request) fate { return fate{ignored: addr == "a:1"} })
		assert.Equal(t, "b:1", cl.serverOf(cl.connectByBalancer(cl.addrs...)))
	})
}

// A node that has no data yet accepts a connection, and closes it at the first request.
func TestNewConnectionByBalancerPassesServerThatIsNotReady(t *testing.T) {
	onCluster(t, func(t *testing.T, cl *cluster) {
		cl.decide(func(addr string, _ *wire.Request) fate { return fate{hangUp: addr != "c:1"} })
		assert.Equal(t, "c:1", cl.serverOf(cl.connectByBalancer(cl.addrs...)))
	})
}

// A server may close the connection after its answer. The answer is still the result.
func TestServerThatAnswersAndClosesIsNotDialledAgain(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		n.serve("balancer:1", func(p *remote) {
			p.send(p.want(wire.Request_ACCESS), errorResponse(wire.Response_OTHER, "out of order"))
		})
		cfg := n.config("balancer:1")
		cfg.Secret = new("s")
		_, err := client.DialConfig(t.Context(), cfg)
		assert.T(t, strings.Contains(fmt.Sprint(err), "out of order"), err)
		assert.Equal(t, []string{"balancer:1"}, n.dialedAddrs())
	})
}

func TestErrorListsOneClosedConnectionOfABalancer(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		closes := func(p *remote) { p.read() }
		sendsGarbage := func(p *remote) { p.raw([]byte("HTTP/1.1 503 Service Unavailable")) }
		n.serve("balancer:1", closes, sendsGarbage, closes)
		_, err := client.DialConfig(t.Context(), n.config("balancer:1"))
		assert.Equal(t, 1, strings.Count(fmt.Sprint(err), "connection lost"), err)
	})
}

// With two servers in turn, the connection after the one that has found b leads to a again.
func TestIdleWatchBehindBalancerLeavesServerWithoutQuorum(t *testing.T) {
	onCluster(t, func(t *testing.T, cl *cluster) {
		c := cl.connectByBalancer("a:1", "b:1")
		cl.wg.Go(func() { c.Watch(t.Context(), "/a", client.Now)(func(client.Event, error) bool { return false }) })
		synctest.Wait()
		cl.impair(health.NoQuorum, "a:1")
		time.Sleep(2 * time.Second)
		watches := cl.requests(wire.Request_WATCH)
		assert.Equal(t, "b:1", watches[len(watches)-1].addr)
	})
}

// The balancer led the search to the silent server, and the watch waited for another second.
func TestWatchBehindBalancerLeavesSilentServerAtOnce(t *testing.T) {
	onCluster(t, func(t *testing.T, cl *cluster) {
		c := cl.connectByBalancer("a:1", "a:1", "b:1")
		cl.wg.Go(func() { c.Watch(t.Context(), "/a", client.Now)(func(client.Event, error) bool { return false }) })
		synctest.Wait()
		cl.decide(func(addr string, _ *wire.Request) fate { return fate{ignored: addr == "a:1"} })
		time.Sleep(1500 * time.Millisecond)
		watches := cl.requests(wire.Request_WATCH)
		assert.Equal(t, "b:1", watches[len(watches)-1].addr)
	})
}

// The search had found b. The connection that replaced the client's own then led to a silent server, and cost a second.
func TestClientBehindBalancerMovesPastSilentServer(t *testing.T) {
	onCluster(t, func(t *testing.T, cl *cluster) {
		c := cl.connectByBalancer("a:1", "b:1", "c:1", "b:1")
		cl.impair(health.NoQuorum, "a:1")
		cl.decide(func(addr string, _ *wire.Request) fate { return fate{ignored: addr == "c:1"} })
		ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
		defer cancel()
		assert.Equal(t, nil, set(client.Clobber)(ctx, c))
	})
}

func TestWriteBehindBalancerLeavesObserver(t *testing.T) {
	onCluster(t, func(t *testing.T, cl *cluster) {
		cl.decide(func(addr string, r *wire.Request) fate {
			if addr != "c:1" && r.GetVerb() == wire.Request_SET {
				return fate{response: errorResponse(wire.Response_READONLY, "")}
			}
			return fate{}
		})
		assert.Equal(t, nil, set(client.Clobber)(t.Context(), cl.connectByBalancer(cl.addrs...)))
	})
}

// A firewall has dropped its state: the connection is silent for good, and a new one works.
func TestWatchReplacesSilentConnectionToItsOnlyServer(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		n.serve("a:1", hangsAfter(wire.Request_WAIT), answering(wire.Request_WAIT, event(15, "/a", "")))
		assert.Equal(t, nil, wait(2)(t.Context(), n.client("a:1")))
		assert.Equal(t, time.Second, n.dials[1].at)
	})
}

// Of three hosts, two are dead.
func TestErrorsOfSessionsNameTheQuorum(t *testing.T) {
	onCluster(t, func(t *testing.T, cl *cluster) {
		c := cl.connect()
		s := cl.open(c)
		cl.impair(health.NoQuorum, "a:1")
		cl.decide(func(addr string, r *wire.Request) fate {
			return fate{hangUp: addr != "a:1", ignored: addr != "a:1" || r.Session != nil}
		})
		<-s.Context().Done()
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		_, err := c.OpenSession(ctx, client.SessionConfig{})
		wantErr(t, err, context.DeadlineExceeded)
		for _, err := range []error{err, context.Cause(s.Context())} {
			assert.T(t, strings.HasSuffix(fmt.Sprint(err), "a:1: the server has no contact with a quorum"), err)
		}
	})
}

// The balancer led the only spare connection to the silent server, too, and a session of 1 s had no time for another.
func TestShortSessionBehindBalancerSurvivesSilentServer(t *testing.T) {
	onCluster(t, func(t *testing.T, cl *cluster) {
		c := cl.connectByBalancer("a:1", "a:1", "a:1", "a:1", "b:1")
		s, err := c.OpenSession(t.Context(), client.SessionConfig{TTL: time.Second})
		assert.Equal(t, nil, err)
		cl.decide(func(addr string, _ *wire.Request) fate { return fate{ignored: addr == "a:1"} })
		time.Sleep(10 * time.Second)
		assert.Equal(t, nil, context.Cause(s.Context()))
	})
}
