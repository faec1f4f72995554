package server

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/memory"
	"github.com/ha/doozerd/internal/wire"
)

func pageRequest(limit int32) *wire.Request {
	r := req(WALK, withPath("/d/*"), withOffset(0))
	r.Limit = &limit
	return r
}

func TestPageHasALimitInBytes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rig := newRig(t)
		for i := range 100 {
			rig.node.set(fmt.Sprint("/d/", i), strings.Repeat("v", 10_000))
		}
		client := rig.pipe()
		client.send(pageRequest(1 << 30))
		page := client.receive()
		assert.Equal(t, wire.FlagPage|wire.FlagMore, page.GetFlags())
		assert.T(t, maxPageBytes-20_000 < len(page.Value) && len(page.Value) <= maxPageBytes, len(page.Value))

		bare := pageRequest(100)
		bare.Bare = new(true)
		client.send(bare)
		page = client.receive()
		assert.Equal(t, wire.FlagPage, page.GetFlags())
		assert.T(t, len(page.Value) < 10_000, len(page.Value))
	})
}

func TestStalledReadersOfPagesStayWithinTheirShare(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const total = 128 << 20
		rig := newRig(t, func(c *Config) { c.Memory = total })
		for i := range 100 {
			rig.node.set(fmt.Sprint("/d/", i), strings.Repeat("v", 10_000))
		}
		flagsOfListing := func() int32 {
			client := rig.pipe()
			client.send(pageRequest(100))
			return client.receive().GetFlags()
		}
		var stalled []*testClient
		for range 100 {
			client := rig.pipe()
			client.send(pageRequest(100))
			stalled = append(stalled, client)
		}
		synctest.Wait()
		assert.Equal(t, wire.FlagSet, flagsOfListing(), "a single entry")

		held := 0
		for i, client := range stalled {
			if resp := client.receive(); resp.GetFlags()&wire.FlagPage != 0 {
				held += len(resp.Value)
			}
			if i == 0 { // this one leaves a page unread for ever
				client.send(pageRequest(100))
				synctest.Wait()
				client.nc.Close()
			}
		}
		share := int(memory.Total(total).Pages())
		assert.T(t, share-maxPageBytes < held && held <= share, held)
		synctest.Wait()
		assert.T(t, rig.srv.pageMemory.Take(int64(share)), "all memory is back")
	})
}
