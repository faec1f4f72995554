package server

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/wire"
	"github.com/ha/doozerd/store"
)

// fillHistory writes until no earlier rev is in history.
func (n *fakeNode) fillHistory() {
	for range 101 {
		n.set("/busy", "x")
	}
}

func TestListingFinishesAfterRevLeftHistory(t *testing.T) {
	for _, verb := range []wire.Request_Verb{GETDIR, WALK} {
		rig := newRig(t)
		rig.node.set("/d/a", "one")
		rev := rig.node.set("/d/b", "two")
		path, names := "/d", []string{"a", "b"}
		if verb == WALK {
			path, names = "/d/*", []string{"/d/a", "/d/b"}
		}
		client := rig.dial()
		for i, name := range names {
			got := client.call(req(verb, withPath(path), withOffset(int32(i)), withRev(rev)))
			assert.Equal(t, name, got.GetPath(), got)
			rig.node.del("/d/b")
			rig.node.fillHistory()
		}
		client.roundTrip(req(verb, withPath(path), withOffset(2), withRev(rev)), fails(wire.Response_RANGE))
		got := client.call(req(STAT, withPath("/d/b"), withRev(rev)))
		assert.Equal(t, rev, got.GetRev())
		client.roundTrip(req(GETDIR, withPath("/d"), withOffset(0), withRev(rev-1)), fails(wire.Response_TOO_LATE))
	}
}

// A pinned snapshot expires when no client reads it for a while, and after maxPinAge even if one
// does.
func TestPinnedSnapshotsExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := newFakeNode()
		h := pinnedSnapshots{store: node.Store()}
		has := func(rev int64) bool {
			_, err := h.at(rev, false)
			return err == nil
		}
		rev := node.set("/a", "")
		_, err := h.at(rev, true)
		assert.Equal(t, nil, err)
		node.fillHistory()
		for range 10 {
			time.Sleep(pinIdleTimeout - pinCheckInterval) // on the fake clock
			assert.T(t, has(rev))
		}
		time.Sleep(pinIdleTimeout + pinCheckInterval) // on the fake clock
		assert.T(t, !has(rev))
		assert.Equal(t, 0, len(h.pins))

		rev = node.set("/a", "")
		begun := time.Now()
		_, err = h.at(rev, true)
		assert.Equal(t, nil, err)
		node.fillHistory()
		for has(rev) {
			time.Sleep(pinCheckInterval) // on the fake clock
		}
		assert.Equal(t, maxPinAge, time.Since(begun).Truncate(2*pinCheckInterval))
	})
}

// When all places are taken by listings that are being read, a later listing gets no pinned
// snapshot.
func TestPinnedSnapshotsAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := newFakeNode()
		h := pinnedSnapshots{store: node.Store()}
		list := func() int64 {
			rev := node.set("/a", "")
			_, err := h.at(rev, true)
			assert.Equal(t, nil, err)
			return rev
		}
		var revs []int64
		for range maxPinned {
			revs = append(revs, list())
		}
		node.fillHistory()
		late := list()
		node.fillHistory()
		for _, rev := range revs {
			_, err := h.at(rev, true)
			assert.Equal(t, nil, err)
		}
		_, err := h.at(late, true)
		assert.Equal(t, store.ErrTooLate, err)

		time.Sleep(pinInUse + 1) // on the fake clock
		for _, rev := range revs[1:] {
			_, err := h.at(rev, true)
			assert.Equal(t, nil, err)
		}
		late = list() // replaces the one that was not read
		node.fillHistory()
		_, err = h.at(late, true)
		assert.Equal(t, nil, err)
		_, err = h.at(revs[0], true)
		assert.Equal(t, store.ErrTooLate, err)
	})
}
