package rolling

import (
	"context"
	"errors"
	"os"
	"testing"

	"github.com/bmizerany/assert"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"

	"github.com/ha/doozerd/internal/test/e2e"
	"github.com/ha/doozerd/internal/test/e2e/cluster"
	"github.com/ha/doozerd/internal/test/e2e/cluster/faults"
	"github.com/ha/doozerd/internal/test/need"
)

var bins e2e.Binaries

func TestMain(m *testing.M) {
	if !need.SlowTestsRun() {
		return
	}
	os.Exit(cluster.RunTests(m, 1, &bins))
}

// A stopping node gave up its vote while clients still sent it writes, and a starting node took writes before it had a vote.
func TestRollingRestartFailsNoWrite(t *testing.T) {
	need.Programs(t, "openssl")
	for _, storage := range []faults.Storage{faults.Durable, faults.Memory} {
		t.Run(string(storage), func(t *testing.T) {
			s, err := faults.StartSite(bins, faults.Spec{Size: 3, Storage: storage, TLS: true, Secrets: true})
			assert.Equal(t, nil, err)
			t.Cleanup(func() {
				if t.Failed() {
					t.Log(s.Cluster.Logs())
				}
				s.Close()
			})
			c, err := Connect(s)
			assert.Equal(t, nil, err)
			defer c.Close()
			handOver := contendForLock(t, c)

			writes, err := Restart(s, c, 9)
			assert.Equal(t, nil, err)
			assert.T(t, len(writes.Failed) == 0, errors.Join(writes.Failed...))
			assert.T(t, len(writes.Acknowledged) > 0)
			handOver()
			assert.Equal(t, nil, s.Cluster.Complaints())
		})
	}
}

// contendForLock lets one lease hold a lock, and another lease wait for it. The returned function checks that both still do,
// and that the waiter gets the lock when the holder releases it.
func contendForLock(t *testing.T, c *clientv3.Client) (handOver func()) {
	const name, ttl = "/lock", 10 // the restarts take longer, so the leases need renewals
	ctx, cancel := context.WithTimeout(t.Context(), 2*e2e.Patience)
	t.Cleanup(cancel)
	newMutex := func() *concurrency.Mutex {
		session, err := concurrency.NewSession(c, concurrency.WithTTL(ttl))
		assert.Equal(t, nil, err)
		return concurrency.NewMutex(session, name)
	}
	holder, waiter := newMutex(), newMutex()
	assert.Equal(t, nil, holder.Lock(ctx))
	locked := make(chan error, 1)
	go func() { locked <- waiter.Lock(ctx) }()
	queued := <-c.Watch(ctx, name, clientv3.WithPrefix(), clientv3.WithRev(holder.Header().Revision+1))
	assert.Equal(t, 1, len(queued.Events))

	return func() {
		keys, err := c.Get(ctx, name, clientv3.WithPrefix())
		assert.Equal(t, nil, err)
		assert.Equal(t, 2, len(keys.Kvs), "a lease has expired")
		assert.Equal(t, 0, len(locked), "the waiter no longer waits")
		assert.Equal(t, nil, holder.Unlock(ctx))
		assert.Equal(t, nil, <-locked)
	}
}
