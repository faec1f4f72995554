package client_test

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/wire"
)

// A journal beside a server knows only that one. When the server is restarted, the new process has no history, and others have it.
func TestFindMembers(t *testing.T) {
	for _, finds := range []bool{true, false} {
		onCluster(t, func(t *testing.T, cl *cluster) {
			cl.interfere(func(cl *cluster) {
				for _, addr := range cl.addrs {
					cl.set("/ctl/node/"+addr[:1]+"/addr", addr, "")
				}
			})
			cfg := cl.config(cl.addrs[0])
			cfg.FindMembers = finds
			c := cl.connectWith(cfg)
			synctest.Wait()
			cl.decide(func(addr string, r *wire.Request) fate {
				if addr == cl.addrs[0] && r.GetVerb() == wire.Request_WATCH {
					return fate{response: errorResponse(wire.Response_TOO_LATE, "")}
				}
				return fate{}
			})
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			for ev, err := range c.Watch(ctx, "/ctl/node/*/addr", cl.newestRev()) {
				assert.Equal(t, finds, err == nil, err)
				assert.Equal(t, !finds, errors.Is(err, client.ErrTooLate), err)
				assert.Equal(t, finds, ev.Path == "/ctl/node/c/addr", ev.Path)
				break
			}
		})
	}
}

// connectByAddress returns a client that was given the IP address of a member, and has looked up the member's name. Then
// the server closes each connection while isDown is set, and laterLookup answers the further lookups.
func (cl *cluster) connectByAddress(isDown *atomic.Bool, laterLookup func(context.Context) ([]string, error)) *client.Client {
	const given = "127.0.0.1:1"
	cl.serve(given, slices.Repeat([]func(*remote){func(p *remote) { cl.answer(given, p) }}, 1000)...)
	cl.decide(func(addr string, _ *wire.Request) fate { return fate{hangUp: addr == given && isDown.Load()} })
	cl.register("member.example:1")
	var isLater atomic.Bool
	cfg := cl.config(given)
	cfg.FindMembers = true
	cfg.LookupHost = func(ctx context.Context, _ string) ([]string, error) {
		if isLater.Load() {
			return laterLookup(ctx)
		}
		return []string{"127.0.0.1"}, nil
	}
	c := cl.connectWith(cfg)
	synctest.Wait()
	isLater.Store(true)
	return c
}

func TestClientOfAddressesFollowsTheNamesOfMembers(t *testing.T) {
	onCluster(t, func(t *testing.T, cl *cluster) {
		var isDown atomic.Bool
		c := cl.connectByAddress(&isDown, func(context.Context) ([]string, error) { return []string{"b"}, nil })
		isDown.Store(true)
		assert.Equal(t, "b:1", cl.serverOf(c))
	})
}

func TestClientOfAddressesNeitherAwaitsNorFloodsANameServer(t *testing.T) {
	onCluster(t, func(t *testing.T, cl *cluster) {
		var isDown atomic.Bool
		var lookups atomic.Int32
		c := cl.connectByAddress(&isDown, func(ctx context.Context) ([]string, error) {
			lookups.Add(1)
			<-ctx.Done()
			return nil, ctx.Err()
		})
		isDown.Store(true)
		time.AfterFunc(5*time.Second, func() { isDown.Store(false) })
		assert.Equal(t, "127.0.0.1:1", cl.serverOf(c))
		assert.Equal(t, int32(1), lookups.Load())
	})
}
