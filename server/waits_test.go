package server

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/wire"
	"github.com/ha/doozerd/store"
)

// A read at a future rev blocks no other request, and returns the state at exactly that rev.
func TestReadsAtFutureRevs(t *testing.T) {
	rig := newRig(t)
	client := rig.dial()
	client.send(
		req(GET, withTag(1), withPath("/a"), withRev(2)),
		req(STAT, withTag(2), withPath("/d"), withRev(3)),
		req(GETDIR, withTag(3), withPath("/"), withOffset(0), withRev(4)),
		req(WALK, withTag(4), withPath("/**"), withOffset(0), withRev(5)),
		req(GET, withTag(5), withPath("/d"), withRev(6)),
		req(WALK, withTag(6), withPath("/*"), withOffset(9), withRev(7)),
		req(REV, withTag(7)),
	)
	client.expect(&wire.Response{Tag: ptr[int32](7), Rev: ptr[int64](0)})
	rig.node.set("/a", "1")
	rig.node.set("/a", "2")
	rig.node.set("/d/x", "3")
	rig.node.set("/a", "4")
	rig.node.del("/a")
	rig.node.set("/a", "6")
	rig.node.set("/a", "7")
	for _, want := range []*wire.Response{
		{Tag: ptr[int32](1), Rev: ptr[int64](2), Value: []byte("2")},
		{Tag: ptr[int32](2), Rev: ptr[int64](-2), Len: ptr[int32](1)},
		{Tag: ptr[int32](3), Path: ptr("a")},
		{Tag: ptr[int32](4), Flags: ptr[int32](4), Rev: ptr[int64](3), Path: ptr("/d/x"), Value: []byte("3")},
		{Tag: ptr[int32](5), ErrCode: wire.Response_ISDIR.Enum()},
		{Tag: ptr[int32](6), ErrCode: wire.Response_RANGE.Enum()},
	} {
		client.expect(want)
	}
}

func TestWaits(t *testing.T) {
	rig := newRig(t)
	client := rig.dial()
	client.send(
		req(WAIT, withTag(1), withPath("/a"), withRev(1)),
		req(WAIT, withTag(2), withPath("/b"), withRev(1)),
		req(WAIT, withTag(3), withPath("/*"), withRev(2)),
		req(SET, withTag(4), withPath("/a"), withRev(0), withValue("v")),
	)
	got := map[int32]string{}
	for range 2 {
		m := client.receive()
		got[m.GetTag()] = m.String()
	}
	fired := &wire.Response{Tag: ptr[int32](1), Flags: ptr[int32](4), Rev: ptr[int64](1), Path: ptr("/a"), Value: []byte("v")}
	assert.Equal(t, map[int32]string{1: fired.String(), 4: (&wire.Response{Tag: ptr[int32](4), Rev: ptr[int64](1)}).String()}, got)
	rig.node.del("/c")
	client.expect(&wire.Response{Tag: ptr[int32](3), Flags: ptr[int32](8), Rev: ptr[int64](2), Path: ptr("/c"), Value: []byte{}})
	assert.Equal(t, 1, rig.node.store.Waits())
}

// A node that is far behind installs another node's snapshot. Requests that wait for a rev that
// this skips get TOO_LATE, the others go on.
func TestWaitsWhenSnapshotIsInstalled(t *testing.T) {
	rig := newRig(t)
	client := rig.dial()
	client.send(
		req(WAIT, withTag(1), withPath("/a"), withRev(1)),
		req(GET, withTag(2), withPath("/a"), withRev(8)),
		req(GET, withTag(3), withPath("/a"), withRev(9)),
		req(GET, withTag(4), withPath("/a"), withRev(10)),
		req(WAIT, withTag(5), withPath("/a"), withRev(10)),
		req(REV, withTag(6)),
	)
	client.expect(&wire.Response{Tag: ptr[int32](6), Rev: ptr[int64](0)})
	assert.Equal(t, nil, rig.node.install(9, "/a", "9"))
	got := map[int32]string{}
	for range 3 {
		m := client.receive()
		got[m.GetTag()] = m.String()
	}
	assert.Equal(t, map[int32]string{
		1: (&wire.Response{Tag: ptr[int32](1), ErrCode: wire.Response_TOO_LATE.Enum()}).String(),
		2: (&wire.Response{Tag: ptr[int32](2), ErrCode: wire.Response_TOO_LATE.Enum()}).String(),
		3: (&wire.Response{Tag: ptr[int32](3), Rev: ptr[int64](9), Value: []byte("9")}).String(),
	}, got)
	rig.node.set("/a", "10")
	for range 2 {
		m := client.receive()
		got[m.GetTag()] = string(m.GetValue())
	}
	assert.Equal(t, []string{"10", "10"}, []string{got[4], got[5]})
}

func TestReadsAfterSnapshotIsInstalled(t *testing.T) {
	rig := newRig(t)
	client := rig.dial()
	assert.Equal(t, nil, rig.node.install(9, "/a", "9"))
	client.roundTrip(req(GET, withPath("/a"), withRev(8)), fails(wire.Response_TOO_LATE))
	client.roundTrip(req(GET, withPath("/a"), withRev(0)), fails(wire.Response_TOO_LATE))
	client.roundTrip(req(WAIT, withPath("/a"), withRev(8)), fails(wire.Response_TOO_LATE))
	client.roundTrip(req(WAIT, withPath("/a"), withRev(9)),
		&wire.Response{Tag: ptr[int32](1), Flags: ptr[int32](wire.FlagSet), Rev: ptr[int64](9), Path: ptr("/a"), Value: []byte("9")})
	client.roundTrip(req(GET, withPath("/a"), withRev(9)),
		&wire.Response{Tag: ptr[int32](1), Rev: ptr[int64](9), Value: []byte("9")})
}

func TestTooManyWaits(t *testing.T) {
	rig := newRig(t, func(c *Config) { c.MaxWaits = 3 })
	client := rig.dial()
	wait := req(WAIT, withPath("/a"), withRev(1))
	client.send(wait, wait, req(GET, withPath("/a"), withRev(9)))
	for _, r := range []*wire.Request{wait, req(GET, withPath("/a"), withRev(9))} {
		client.roundTrip(r, failsOther("too many waiting requests: the limit is 3 on one connection"))
	}
	rig.node.set("/a", "")
	client.receive()
	client.receive()
	client.send(wait, wait)
	client.receive() // from history
	client.receive()
	assert.Equal(t, 1, rig.node.store.Waits())
}

func TestTooLongPathsOfWaits(t *testing.T) {
	rig := newRig(t)
	client := rig.dial()
	wait := req(WAIT, withPath("/"+strings.Repeat("a", store.MaxPath-1)), withRev(1))
	for range maxPendingPaths / store.MaxPath {
		client.send(wait)
	}
	client.roundTrip(req(WAIT, withPath("/a"), withRev(1)),
		failsOther("too many waiting requests: the limit is 4194304 bytes of paths on one connection"))
	client.roundTrip(req(CANCEL, withTag(2), withOther(9)), &wire.Response{Tag: ptr[int32](2)})
	client.hangUp()
	assert.Equal(t, 0, rig.node.store.Waits())
}

func TestManyWaits(t *testing.T) {
	rig := newRig(t)
	client := rig.dial()
	var waits []*wire.Request
	for i := range 10000 {
		waits = append(waits, req(WAIT, withTag(0), withPath(fmt.Sprintf("/w/%d", i)), withRev(1)))
	}
	client.send(waits...)
	client.expectRev(0)
	assert.Equal(t, 10000, rig.node.store.Waits())
	client.hangUp()
	assert.Equal(t, 0, rig.node.store.Waits())
}

func TestCancel(t *testing.T) {
	rig := newRig(t)
	client := rig.dial()
	rig.node.hold = true
	cancelled := &wire.Response{Tag: ptr[int32](7), ErrCode: wire.Response_OTHER.Enum(), ErrDetail: ptr("cancelled")}
	client.send(
		req(WAIT, withTag(7), withPath("/a"), withRev(1)),
		req(GET, withTag(7), withPath("/a"), withRev(9)),
		req(WAIT, withTag(7), withPath("/a"), withRev(1)),
		req(WAIT, withTag(0), withPath("/b"), withRev(1)),
		req(WAIT, noTag, withPath("/b"), withRev(1)),
		req(SET, withTag(7), withPath("/b"), withRev(0)),
		req(CANCEL, withTag(1), withOther(7)),
	)
	for range 3 {
		client.expect(cancelled)
	}
	client.expect(&wire.Response{Tag: ptr[int32](1)})
	assert.Equal(t, 2, rig.node.store.Waits())

	client.roundTrip(req(CANCEL, withTag(2), withOther(7)), &wire.Response{Tag: ptr[int32](2)}, "nothing waits any more")
	client.roundTrip(req(CANCEL, withTag(3), withOther(1)), &wire.Response{Tag: ptr[int32](3)}, "nothing ever waited")
	client.send(req(CANCEL, noTag, withOther(0)))
	client.expect(&wire.Response{Tag: ptr[int32](0), ErrCode: wire.Response_OTHER.Enum(), ErrDetail: ptr("cancelled")})
	client.expect(&wire.Response{})
	assert.Equal(t, 1, rig.node.store.Waits(), "absent is not 0")

	rig.node.release()
	got := []string{client.receive().String(), client.receive().String()}
	want := []string{
		(&wire.Response{Flags: ptr[int32](4), Rev: ptr[int64](1), Path: ptr("/b"), Value: []byte{}}).String(),
		(&wire.Response{Tag: ptr[int32](7), Rev: ptr[int64](1)}).String(),
	}
	assert.Equal(t, want, got)
}

func TestCancelOfAnotherConnection(t *testing.T) {
	rig := newRig(t)
	a, b := rig.dial(), rig.dial()
	a.send(req(WAIT, withTag(7), withPath("/a"), withRev(1)))
	a.expectRev(0)
	b.roundTrip(req(CANCEL, withOther(7)), &wire.Response{Tag: ptr[int32](1)})
	rig.node.set("/a", "")
	assert.Equal(t, int32(7), a.receive().GetTag())
}

// synctest also fails if a goroutine of the connection is left.
func TestDisconnectReleasesPendingRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rig := newRig(t)
		rig.node.hold = true
		client := rig.pipe()
		client.send(
			req(WAIT, withTag(0), withPath("/a"), withRev(1)),
			req(WAIT, withTag(0), withPath("/**"), withRev(7)),
			req(GET, noTag, withPath("/a"), withRev(3)),
			req(SET, withPath("/a"), withRev(0)),
		)
		synctest.Wait()
		assert.Equal(t, 3, rig.node.store.Waits())
		client.hangUp()
		assert.Equal(t, 0, rig.node.store.Waits())
		assert.Equal(t, 0, rig.srv.Stats().Conns)
		rig.node.release()
		assert.Equal(t, int64(1), rig.node.store.Snapshot().Rev(), "what was proposed is decided")
	})
}

func TestPendingRequestsReleaseTheirValue(t *testing.T) {
	const n, size = 64, 1 << 20
	rig := newRig(t)
	client := rig.dial()
	before := heap()
	for range n {
		client.send(req(GET, withPath("/a"), withRev(1), withValue(strings.Repeat("v", size))))
	}
	client.expectRev(0)
	assert.Equal(t, n, rig.node.store.Waits())
	kept := int64(heap()) - int64(before)
	assert.T(t, kept < n*size/2, kept)
}

// CANCEL may arrive while the server answers the requests that it cancels. Each of them gets
// exactly one response, before that to the CANCEL.
func TestCancelRacesWithResponses(t *testing.T) {
	const rounds, n = 20, 1000
	rig := newRig(t)
	client := rig.dial()
	for range rounds {
		next := withRev(rig.node.store.Snapshot().Rev() + 1)
		for range n {
			client.send(req(WAIT, withTag(7), withPath("/a"), next), req(WALK, withTag(7), withPath("/?"), withOffset(0), next))
		}
		client.call(req(REV))
		var set sync.WaitGroup
		set.Go(func() { rig.node.set("/a", "") })
		client.send(req(CANCEL, withOther(7)))
		for range 2 * n {
			assert.Equal(t, int32(7), client.receive().GetTag())
		}
		client.expect(&wire.Response{Tag: ptr[int32](1)})
		set.Wait()
		client.roundTrip(req(NOP, withTag(2)), &wire.Response{Tag: ptr[int32](2)}, "nothing in between")
	}
}

// Only a request that says that it resumes is refused, and only if the whole cluster lacks its rev.
func TestResumeAtUnknownRev(t *testing.T) {
	for _, verb := range []wire.Request_Verb{wire.Request_WAIT, wire.Request_WATCH} {
		synctest.Test(t, func(t *testing.T) {
			rig := newRig(t)
			rig.node.set("/a", "1")
			rig.node.hold = true
			client := rig.pipe()
			resume := func(r *wire.Request) { r.Resume = ptr(true) }
			client.send(req(verb, withTag(1), withPath("/a"), withRev(4), resume))
			synctest.Wait()
			rig.node.set("/a", "2") // the node was behind
			rig.node.set("/a", "3")
			rig.node.release()
			client.send(req(verb, withTag(2), withPath("/a"), withRev(500)), req(verb, withTag(3), withPath("/a"), withRev(5), resume))
			client.expect(&wire.Response{Tag: ptr[int32](3), ErrCode: wire.Response_OTHER.Enum(),
				ErrDetail: ptr("unknown rev: this cluster is at rev 3, and has never had rev 4")})
			synctest.Wait()
			assert.Equal(t, 2, rig.node.store.Waits())
			rig.node.set("/a", "4")
			got := client.receive()
			assert.Equal(t, "1 4", fmt.Sprint(got.GetTag(), got.GetRev()))
		})
	}
}
