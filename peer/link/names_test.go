package link

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/test/need"
)

func ips(text string) []netip.Addr { return []netip.Addr{netip.MustParseAddr(text)} }

// The first name server is silent, so each lookup takes longer than the dial timeout.
func TestSlowLookupDelaysOnlyTheFirstConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const slow = 5 * time.Second
		var work sync.WaitGroup
		defer work.Wait()
		answer, failure := ips("192.0.2.1"), error(nil)
		c := &nameCache{life: t.Context(), work: &work, limit: 1, names: map[string]*name{}}
		c.lookUp = func(ctx context.Context, _, _ string) ([]netip.Addr, error) {
			select {
			case <-time.After(slow):
				return answer, failure
			case <-ctx.Done():
				return nil, ctx.Err()
			}
		}
		next := func() ([]string, error) {
			defer work.Wait()
			begin := time.Now()
			all, err := c.resolve(t.Context(), "db1.example:8046")
			assert.Equal(t, lookupPatience, time.Since(begin))
			return all, explain(err)
		}

		_, err := next()
		assert.T(t, errors.As(err, new(*net.DNSError)) && !errors.Is(err, ErrTimeout), err)
		answer, failure = nil, &net.DNSError{IsTimeout: true}
		all, _ := next()
		assert.Equal(t, []string{"192.0.2.1:8046"}, all)
		failure = &net.DNSError{IsNotFound: true}
		all, _ = next()
		assert.Equal(t, []string{"192.0.2.1:8046"}, all) // a timeout has not taken the address away
		_, err = next()
		assert.T(t, errors.Is(err, failure), err)
	})
}

// A name server that refuses is no host at which nobody listens.
func TestFailedLookupSaysNothingOfTheHost(t *testing.T) {
	a := start(t, "A")
	a.names.lookUp = func(context.Context, string, string) ([]netip.Addr, error) {
		return nil, &net.DNSError{Name: "b.example", Err: "refused", UnwrapErr: context.DeadlineExceeded}
	}
	a.Want([]Peer{{Addr: "b.example:8046"}})
	assert.T(t, !errors.Is(a.awaitFailure(errLookup), ErrTimeout))
	a.awaitLog("the name cannot be looked up: lookup b.example: refused")
}

func TestLinkToAnotherListedHostEndsWhenItsNameIsCorrected(t *testing.T) {
	if runtime.GOOS != "linux" {
		need.Missing(t, "several loopback addresses")
	}
	first := listenAlone(t)
	_, port, _ := net.SplitHostPort(first.Addr().String())
	named := func(host string) func(*Config) { return func(c *Config) { c.Addr = host + ":" + port } }
	b := startAt(t, "B", first, named("b.example"))
	c := startAt(t, "C", listenAt(t, "127.0.0.43:"+port), named("c.example"))
	a := start(t, "A", func(c *Config) { c.MaxBackoff = minBackoff })
	var isCorrected atomic.Bool
	var lookups atomic.Int64
	a.names.lookUp = func(_ context.Context, _, host string) ([]netip.Addr, error) {
		if host == "tunnel.example" {
			a.note(func() { lookups.Add(1) })
		}
		if host == "c.example" && isCorrected.Load() {
			return ips("127.0.0.43"), nil
		}
		return ips("127.0.0.42"), nil
	}
	tunnel := "tunnel.example:" + port
	a.Want([]Peer{{Addr: b.addr()}, {Addr: c.addr()}, {Addr: tunnel}})
	a.awaitIn(&a.met, c.addr()+" B/")
	isCorrected.Store(true)
	a.awaitIn(&a.met, c.addr()+" C/")

	a.await("looked up the tunnel again", func() bool { return lookups.Load() > 4 })
	a.note(func() {
		assert.Equal(t, 1, len(slices.DeleteFunc(a.met, func(met string) bool { return met != tunnel+" B/" })))
	})
}
