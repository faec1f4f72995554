package client_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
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

// impair gives some servers a condition. All others work.
func (cl *cluster) impair(condition health.Condition, addrs ...string) {
	cl.interfere(func(cl *cluster) {
		cl.conditions = map[string]health.Condition{}
		for _, addr := range addrs {
			cl.conditions[addr] = condition
		}
	})
}

// serverOf returns the address that answers a read.
func (cl *cluster) serverOf(c *client.Client) string {
	cl.t.Helper()
	assert.Equal(cl.t, nil, errorOf(c.Stat(cl.t.Context(), "/a", client.Now)))
	reads := cl.requests(wire.Request_STAT)
	return reads[len(reads)-1].addr
}

func (cl *cluster) register(addrs ...string) {
	cl.interfere(func(cl *cluster) {
		for _, addr := range addrs {
			cl.set("/ctl/node/"+addr[:1]+"/addr", addr, "")
		}
	})
}

func TestNewConnectionPrefersWorkingServer(t *testing.T) {
	for _, condition := range []health.Condition{health.NoQuorum, health.Lagging, 1024} {
		onCluster(t, func(t *testing.T, cl *cluster) {
			cl.impair(condition, "a:1", "b:1")
			assert.Equal(t, "c:1", cl.serverOf(cl.connect()))
			assert.Equal(t, 1, len(cl.requests(wire.Request_STAT)))
		})
	}
}

func TestReadsContinueIfNoServerWorks(t *testing.T) {
	onCluster(t, func(t *testing.T, cl *cluster) {
		cl.impair(health.NoQuorum, "a:1", "b:1")
		cl.decide(func(addr string, _ *wire.Request) fate { return fate{ignored: addr == "c:1"} })
		begun := time.Now()
		c := cl.connect()
		for range 10 {
			assert.Equal(t, "a:1", cl.serverOf(c))
		}
		assert.Equal(t, 500*time.Millisecond, time.Since(begun))

		cl.impair(health.NoQuorum, "a:1")
		time.Sleep(5 * time.Second)
		assert.Equal(t, "b:1", cl.serverOf(c))
	})
}

func TestRefusedWriteGoesToWorkingServerOnce(t *testing.T) {
	onCluster(t, func(t *testing.T, cl *cluster) {
		c, before := cl.connect(), cl.newestRev()
		cl.impair(health.NoQuorum, "a:1")
		assert.Equal(t, nil, set(client.Clobber)(t.Context(), c))
		assert.Equal(t, before+1, cl.newestRev())
		assert.Equal(t, "b:1", cl.serverOf(c))
	})
}

func TestWriteThatWasTakenIsNotRepeated(t *testing.T) {
	onCluster(t, func(t *testing.T, cl *cluster) {
		c := cl.connect()
		cl.decideFirst(wire.Request_SET, func() fate { return fate{ignored: true} })
		time.AfterFunc(time.Millisecond, func() { cl.impair(health.NoQuorum, "a:1") })
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		wantErr(t, set(client.Clobber)(ctx, c), client.ErrUnknownOutcome)
		assert.Equal(t, nil, ctx.Err())
		assert.Equal(t, 1, len(cl.requests(wire.Request_SET)))
		assert.Equal(t, "b:1", cl.serverOf(c))
	})
}

// A server that lags is never silent.
func TestBusyWatchLeavesServerThatLags(t *testing.T) {
	onCluster(t, func(t *testing.T, cl *cluster) {
		c, from := cl.connect(), cl.newestRev()+1
		cl.wg.Go(func() {
			for i := range 50 {
				time.Sleep(100 * time.Millisecond)
				cl.interfere(func(cl *cluster) { cl.set("/a", fmt.Sprint(i), "") })
			}
		})
		next := 0
		for ev, err := range c.Watch(t.Context(), "/a", from) {
			assert.Equal(t, results(fmt.Sprint(next), nil), results(string(ev.Body), err))
			cl.impair(health.Lagging, "a:1")
			if next++; next == 50 {
				break
			}
		}
		watches := cl.requests(wire.Request_WATCH)
		assert.Equal(t, "b:1", watches[len(watches)-1].addr)
	})
}

func TestServerWithoutQuorumMayNotKnowTheToken(t *testing.T) {
	onCluster(t, func(t *testing.T, cl *cluster) {
		cl.impair(health.NoQuorum, "a:1")
		cl.decide(func(addr string, r *wire.Request) fate {
			if addr == "a:1" && r.GetVerb() == wire.Request_ACCESS {
				return fate{response: errorResponse(wire.Response_OTHER, wire.DetailPermission)}
			}
			return fate{}
		})
		cfg := cl.config(cl.addrs...)
		cfg.Secret = ptr("new")
		assert.Equal(t, "b:1", cl.serverOf(cl.connectWith(cfg)))
	})
}

func TestEveryAddressOfANameIsAServer(t *testing.T) {
	onCluster(t, func(t *testing.T, cl *cluster) {
		cfg, lookups := cl.config("store:1"), 0
		cfg.LookupHost = func(context.Context, string) ([]string, error) {
			if lookups++; lookups > 1 {
				return nil, errors.New("DNS is down")
			}
			return []string{"a", "b", "c"}, nil
		}
		c := cl.connectWith(cfg)
		s := cl.open(c)
		cl.decide(func(addr string, _ *wire.Request) fate { return fate{ignored: addr == "a:1"} })
		time.Sleep(time.Minute)
		assert.Equal(t, nil, s.Context().Err())
		assert.Equal(t, "b:1", cl.serverOf(c))
	})
}

// The first name server is silent.
func TestDialTimeoutDoesNotLimitALookup(t *testing.T) {
	onCluster(t, func(t *testing.T, cl *cluster) {
		cfg, takes := cl.config("store:1"), 5*time.Second
		cfg.LookupHost = func(ctx context.Context, _ string) ([]string, error) {
			select {
			case <-time.After(takes):
				return []string{"a"}, nil
			case <-ctx.Done():
				return nil, ctx.Err()
			}
		}
		assert.Equal(t, "a:1", cl.serverOf(cl.connectWith(cfg)))
		takes = time.Hour
		_, err := client.DialConfig(t.Context(), cfg)
		assert.T(t, strings.Contains(fmt.Sprint(err), "the name cannot be looked up"), err)
	})
}

func TestClientFollowsTheMembership(t *testing.T) {
	onCluster(t, func(t *testing.T, cl *cluster) {
		cl.register("a:1")
		cfg := cl.config("a:1")
		cfg.FindMembers = true
		c := cl.connectWith(cfg)
		for i, next := range cl.addrs[1:] {
			synctest.Wait()
			cl.register(next)
			cl.interfere(func(cl *cluster) { cl.del("/ctl/node/" + cl.addrs[i][:1] + "/addr") })
			synctest.Wait()
			cl.decide(func(addr string, _ *wire.Request) fate { return fate{ignored: addr != next} })
			assert.Equal(t, next, cl.serverOf(c))
		}
	})
}

func TestGivenAddressesComeBeforeLearnedOnes(t *testing.T) {
	onCluster(t, func(t *testing.T, cl *cluster) {
		cl.register(cl.addrs...)
		cfg := cl.config("a:1", "c:1")
		cfg.FindMembers = true
		c := cl.connectWith(cfg)
		synctest.Wait()
		for _, step := range [][2]string{{"a:1", "c:1"}, {"c:1", "a:1"}} {
			cl.impair(health.NoQuorum, step[0])
			assert.Equal(t, step[1], cl.serverOf(c))
		}
	})
}

func TestMembersBehindATunnelAreNotDialled(t *testing.T) {
	onCluster(t, func(t *testing.T, cl *cluster) {
		cl.register("b:1", "c:1")
		cfg := cl.config("a:1")
		cfg.FindMembers = true
		c := cl.connectWith(cfg)
		synctest.Wait()
		cl.decide(func(addr string, _ *wire.Request) fate { return fate{ignored: addr == "a:1"} })
		assert.NotEqual(t, nil, get(client.Now)(t.Context(), c))
		assert.Equal(t, []string{"a:1"}, slices.Compact(cl.dialedAddrs()))
	})
}

func TestTroubleIsReportedOnce(t *testing.T) {
	onCluster(t, func(t *testing.T, cl *cluster) {
		var mu sync.Mutex
		var told []string
		cfg := cl.config(cl.addrs...)
		cfg.OnTrouble = func(cause error) {
			mu.Lock()
			defer mu.Unlock()
			told = append(told, fmt.Sprint(cause))
		}
		c := cl.connectWith(cfg)
		cl.wg.Go(func() { c.Watch(t.Context(), "/a", client.Now)(func(client.Event, error) bool { return false }) })
		for _, impaired := range [][]string{{"a:1"}, cl.addrs, nil} {
			synctest.Wait()
			cl.impair(health.NoQuorum, impaired...)
			time.Sleep(time.Minute)
		}
		mu.Lock()
		defer mu.Unlock()
		assert.Equal(t, []string{"b:1: the server has no contact with a quorum", "<nil>"}, told)
	})
}

// A host fails together with the name server.
func TestSessionMovesWithoutANameServer(t *testing.T) {
	onCluster(t, func(t *testing.T, cl *cluster) {
		var isSilent atomic.Bool
		cfg := cl.config("a.example:1", "b.example:1", "c.example:1")
		cfg.LookupHost = func(ctx context.Context, host string) ([]string, error) {
			if isSilent.Load() {
				<-ctx.Done()
			}
			return []string{host[:1]}, ctx.Err()
		}
		c := cl.connectWith(cfg)
		s, failed := cl.open(c), cl.serverOf(c)
		synctest.Wait()
		isSilent.Store(true)
		cl.decide(func(addr string, _ *wire.Request) fate { return fate{ignored: addr == failed} })
		time.Sleep(time.Minute)
		assert.Equal(t, nil, s.Context().Err())
	})
}

func TestSessionsShareTheLookupsInAdvance(t *testing.T) {
	onCluster(t, func(t *testing.T, cl *cluster) {
		var lookups atomic.Int32
		cfg := cl.config("a.example:1", "b.example:1", "c.example:1")
		cfg.LookupHost = func(_ context.Context, host string) ([]string, error) {
			if lookups.Add(1) > 1 {
				return nil, errors.New("DNS is down")
			}
			return []string{host[:1]}, nil
		}
		c := cl.connectWith(cfg)
		for range 10 {
			cl.open(c)
			synctest.Wait()
		}
		assert.Equal(t, int32(3), lookups.Load())
	})
}

// The resolver of Go notices the end of a context only after its timeout.
func TestMoveDoesNotWaitForASilentNameServer(t *testing.T) {
	onCluster(t, func(t *testing.T, cl *cluster) {
		var isSilent atomic.Bool
		timedOut := make(chan struct{})
		defer close(timedOut)
		cfg := cl.config("a.example:1", "b.example:1", "c.example:1")
		cfg.FindMembers = true
		cfg.LookupHost = func(_ context.Context, host string) ([]string, error) {
			if isSilent.Load() {
				<-timedOut
			}
			return []string{host[:1]}, nil
		}
		c := cl.connectWith(cfg)
		failed := cl.serverOf(c)
		synctest.Wait()
		isSilent.Store(true)
		cl.decide(func(addr string, _ *wire.Request) fate { return fate{ignored: addr == failed} })
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		_, err := c.Rev(ctx)
		assert.Equal(t, nil, err)
	})
}
