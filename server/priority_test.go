package server

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/test/overload"
	"github.com/ha/doozerd/internal/wire"
	"github.com/ha/doozerd/store"
)

// overloaded returns a client with the session S. Its first requests have not waited, but all later ones do.
func overloaded(r *rig, connect func() *testClient) (*testClient, overload.Slices) {
	waits := make(overload.Slices)
	r.srv.slices = waits
	c := connect()
	c.call(opening("S", 10_000, ""))
	for range firstRequests - 1 {
		c.call(req(GET, withPath("/a")))
	}
	return c, waits
}

var renewedAlone = &wire.Response{Tag: ptr[int32](1), Ttl: ptr[int32](9500)}

// 500 clients that listed a directory without a pause lost all their sessions.
func TestRenewalPassesTheRequestsThatWait(t *testing.T) {
	r := newRig(t)
	c, waits := overloaded(r, r.dial)
	c.roundTrip(session(wire.Request_RENEW, "S"), renewedAlone)
	const last = 1500
	for n := int32(2); n <= last; n++ {
		c.send(req(GET, withTag(n), withPath("/a/path/of/some/length")))
		if n%500 == 0 {
			c.roundTrip(session(wire.Request_RENEW, "S"), renewedAlone)
			c.expectRev(1)
		}
	}
	for n := int32(2); n <= last; n++ {
		waits.Next()()
		assert.Equal(t, n, c.receive().GetTag())
	}
	c.expectRev(1) // and no request was served twice
}

func TestRenewalKeepsItsPlace(t *testing.T) {
	get := req(GET, withTag(2), withPath("/a"))
	for name, before := range map[string][]*wire.Request{
		"after a change of rights": {get, req(ACCESS, withTag(3), withValue(""))},
		"with the same tag":        {req(GET, withPath("/a"))},
		"beyond the limit":         {get, req(REV, withTag(3), withValue(string(make([]byte, maxLookAhead))))},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t)
			c, waits := overloaded(r, r.pipe)
			go c.nc.Write(framesOf(t, append(slices.Clone(before), session(wire.Request_RENEW, "S"))...))
			time.AfterFunc(2*lookAheadDelay, waits.Next())
			for range before {
				assert.T(t, c.receive().Ttl == nil, name)
			}
			c.expect(renewedAlone, name)
		})
	}
}

// Otherwise the client's next write, on another connection, would pass the abandoned one.
func TestWriteStopsWaitingWhenItsClientLeaves(t *testing.T) {
	r := newRig(t)
	c, _ := overloaded(r, r.dial)
	c.send(req(GET, withTag(2), withPath("/a")), req(SET, withTag(3), withPath("/a"), withRev(store.Clobber)))
	c.expectRev(1)
	c.hangUp()
	rev, _ := r.node.store.Snapshot().Stat("/a")
	assert.Equal(t, int64(2), rev)
}

// A write that waited for its slice was passed by the next write of its client, on a new connection.
func TestWriteNeedsNoSlice(t *testing.T) {
	r := newRig(t)
	c, _ := overloaded(r, r.dial)
	assert.Equal(t, int64(2), c.call(req(SET, withPath("/a"), withRev(store.Clobber))).GetRev())
}

// 60 clients with 500 writes each filled the log for seconds, and locks were lost.
func TestPipelinesOfAllConnectionsShareALimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.node.hold = true
		writes := framesOf(t, slices.Repeat([]*wire.Request{req(SET, withPath("/a"), withRev(store.Clobber))}, DefaultMaxWrites)...)
		clients := []*testClient{r.pipe(), r.pipe(), r.pipe()}
		for _, c := range clients {
			go c.nc.Write(writes)
			synctest.Wait()
		}
		assert.Equal(t, manyWrites+fewWrites, r.node.heldCount())
		r.node.release()
		for _, c := range slices.Repeat(clients, DefaultMaxWrites) {
			assert.T(t, c.receive().GetRev() > 0)
		}
	})
}
