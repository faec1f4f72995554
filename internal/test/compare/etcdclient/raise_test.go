package etcdclient

import (
	"fmt"
	"strings"
	"testing"

	"github.com/bmizerany/assert"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/ha/doozerd/store"
)

func (r *rig) hasLevel3() bool { return r.node.Store().Snapshot().HasLevel3() }

func (r *rig) raise() { r.node.Request(store.RaiseLevel()) }

// fill puts n keys that begin with k.
func (r *rig) fill(n int, lease ...clientv3.LeaseID) {
	for i := range n {
		r.put(fmt.Sprint("k", i, "="), lease...)
	}
}

func failure[T any](_ T, err error) error { return err }

func TestOnlyRequestsThatNeedItRaiseTheLevel(t *testing.T) {
	isEmpty := clientv3.Compare(clientv3.Version("k"), "=", 0).WithPrefix()
	deleteAll := clientv3.OpDelete("k", clientv3.WithPrefix())
	for name, c := range map[string]struct {
		raises bool
		do     func(*rig)
	}{
		"short lease":         {false, func(r *rig) { r.must(failure(r.client.Grant(r.ctx, 60))) }},
		"long lease":          {true, func(r *rig) { r.must(failure(r.client.Grant(r.ctx, 61))) }},
		"large lease":         {true, func(r *rig) { r.fill(300, r.lease()) }},
		"large value":         {false, func(r *rig) { r.put("a=" + strings.Repeat("x", 1400<<10)) }},
		"long key":            {true, func(r *rig) { r.put(strings.Repeat("%", 2000) + "=") }},
		"large delete":        {false, func(r *rig) { r.fill(300); r.must(failure(r.client.Do(r.ctx, deleteAll))) }},
		"large atomic delete": {true, func(r *rig) { r.fill(300); r.must(failure(r.client.Txn(r.ctx).Then(deleteAll).Commit())) }},
		"range compare":       {false, func(r *rig) { r.must(failure(r.client.Txn(r.ctx).If(isEmpty).Commit())) }},
		"range guard":         {true, func(r *rig) { r.must(failure(r.client.Txn(r.ctx).If(isEmpty).Then(clientv3.OpPut("a", "")).Commit())) }},
	} {
		t.Run(name, func(t *testing.T) {
			r := newLevel2Rig(t)
			c.do(r)
			assert.Equal(t, c.raises, r.hasLevel3())
		})
	}
}

// The raise is decided between the proposal of a request and its decision.
func TestRequestsThatTheRaiseOvertakes(t *testing.T) {
	for name, do := range map[string]func(*rig, clientv3.LeaseID) (want string){
		"put":    func(r *rig, l clientv3.LeaseID) string { r.put("a=2", l); return "a=2" },
		"create": func(r *rig, l clientv3.LeaseID) string { r.put("b=1", l); return "a=1 b=1" },
		"grant":  func(r *rig, _ clientv3.LeaseID) string { r.put("a=2", r.lease()); return "a=2" },
		"revoke": func(r *rig, l clientv3.LeaseID) string { r.must(failure(r.client.Revoke(r.ctx, l))); return "" },
	} {
		t.Run(name, func(t *testing.T) {
			r := newLevel2Rig(t)
			lease := r.lease()
			r.put("a=1", lease)
			r.node.OnTransact = r.raise
			want := do(r, lease)
			assert.T(t, r.hasLevel3())
			assert.Equal(t, want, r.get(""))
			assert.Equal(t, r.files(keyFiles), r.files(allFiles))
		})
	}
}

func TestWatchesAndLeasesLiveThroughTheRaise(t *testing.T) {
	r := newLevel2Rig(t)
	lease, open := r.lease(), r.watch("a")
	first := r.put("a=1", lease)
	r.put("a=2") // it gets its second name
	r.put("a=3", lease)
	r.raise()
	r.must(failure(r.client.KeepAliveOnce(r.ctx, lease)))
	r.must(failure(r.client.Revoke(r.ctx, lease)))
	for _, watch := range []clientv3.WatchChan{open, r.watch("a", clientv3.WithRev(first))} {
		for _, want := range []string{"put a=1", "put a=2", "put a=3", "delete a="} {
			assert.Equal(t, want, r.next(watch))
		}
	}
}
