package peer

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/keyspace"
	"github.com/ha/doozerd/internal/memory"
	"github.com/ha/doozerd/peer/codec"
	"github.com/ha/doozerd/store"
)

func TestJoinedNodeHasTheHistoryOfKeys(t *testing.T) {
	r := founded(t, 2, 2)
	for k := range 9 {
		assert.Equal(t, nil, r.set("A", fmt.Sprint("/etcd/kv/", k%2), strings.Repeat(fmt.Sprint(k), codec.MaxPartBytes/3)))
	}
	r.run(time.Second)
	r.join("C", "10.0.0.3:1", "A")
	r.until("C has joined", 5*time.Second, r.cores["C"].Joined)
	history := func(id string) []keyspace.Change {
		changes, err := r.cores[id].Store().Snapshot().Keys().Changes(1)
		assert.Equal(t, nil, err)
		return slices.Collect(changes)
	}
	assert.Equal(t, 9, len(history("C")))
	assert.Equal(t, history("A"), history("C"))
}

// All members would run out of memory at the same moment.
func TestRaiseNeedsRoomForTheKeys(t *testing.T) {
	r := upgraded(t, 2, 2)
	assert.Equal(t, nil, r.set("A", "/etcd/kv/k", ""))
	c := r.cores["A"]
	c.Config().Memory = memory.For(c.Store().Snapshot().Size() / 2)
	var refused error
	c.RaiseLevel(func(err error) { refused = err })
	assert.T(t, strings.Contains(fmt.Sprint(refused), "of memory"), refused)
	assert.T(t, strings.Contains(fmt.Sprint(c.Status().Trouble), "serves no client of etcd"), c.Status().Trouble)
	assert.Equal(t, nil, r.write("A", store.Mutation{Op: store.Del, Path: "/etcd/kv/k", Guard: store.Clobber}))
	c.RaiseLevel(func(error) {})
	r.until("level 3", 5*time.Second, c.HasLevel3)
}

func TestFullQuotaDoesNotPreventTheRaise(t *testing.T) {
	r := upgraded(t, 2, 2)
	assert.Equal(t, nil, r.set("A", "/etcd/kv/k", ""))
	c := r.cores["A"]
	c.Config().Quota = c.Store().Snapshot().Size()
	c.Config().Memory = memory.For(c.Config().Quota)
	c.Config().KeepLevel = false
	r.until("level 3", 5*time.Second, c.HasLevel3)
	assert.T(t, c.Store().Snapshot().Size() > c.Config().Quota)
}
