package etcdclient

import (
	"fmt"
	"net/http"
	"sync/atomic"
	"testing"

	"github.com/bmizerany/assert"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/ha/doozerd/server/etcd"
)

func TestRequireLeader(t *testing.T) {
	t.Parallel() // it waits for the timeout
	const noLeader = "Unavailable: etcdserver: no leader"
	var cutOff atomic.Bool
	r := newRig(t, func(c *etcd.Config) { c.HasQuorum = func() bool { return !cutOff.Load() } })
	ctx := clientv3.WithRequireLeader(r.Context())
	patient := r.watch("a")
	watch := r.client.Watch(ctx, "a", clientv3.WithCreatedNotify())
	assert.T(t, (<-watch).Created)
	renewals, err := pb.NewLeaseClient(r.client.ActiveConnection()).LeaseKeepAlive(ctx)
	r.must(err)
	r.must(renewals.Send(&pb.LeaseKeepAliveRequest{ID: int64(r.lease())}))
	_, err = renewals.Recv()
	r.must(err)

	cutOff.Store(true)
	_, err = pb.NewKVClient(r.client.ActiveConnection()).Put(ctx, &pb.PutRequest{Key: []byte("a")})
	assert.Equal(t, noLeader, said(err))
	code, answer := r.postWith("/v3/kv/put", `{"key":"YQ=="}`, "Grpc-Metadata-hasleader", "true")
	assert.Equal(t, http.StatusServiceUnavailable, code)
	r.contains(answer, "etcdserver: no leader")
	resp := <-watch
	assert.Equal(t, "etcdserver: no leader", fmt.Sprint(resp.Err()))
	_, err = renewals.Recv()
	assert.Equal(t, noLeader, said(err))

	cutOff.Store(false)
	_, err = r.client.Put(ctx, "a", "1")
	r.must(err)
	assert.Equal(t, "put a=1", r.next(patient))
}

// Probes need no secret. A node without a quorum is alive, but not ready.
func TestProbes(t *testing.T) {
	var cutOff, stuck atomic.Bool
	r := newRig(t, func(c *etcd.Config) {
		c.RWSecret, c.ROSecret = "write", "read"
		c.HasQuorum = func() bool { return !cutOff.Load() }
		c.Live = func() error {
			if stuck.Load() {
				return http.ErrHandlerTimeout
			}
			return nil
		}
	})
	codes := func() (codes []int) {
		for _, path := range []string{"/livez", "/health?serializable=true", "/readyz", "/health"} {
			resp, err := http.Get("http://" + r.addr + path)
			r.must(err)
			resp.Body.Close()
			codes = append(codes, resp.StatusCode)
		}
		return codes
	}
	assert.Equal(t, []int{200, 200, 200, 200}, codes())
	health, err := healthpb.NewHealthClient(r.client.ActiveConnection()).Check(r.Context(), &healthpb.HealthCheckRequest{})
	r.must(err)
	assert.Equal(t, healthpb.HealthCheckResponse_SERVING, health.Status)
	cutOff.Store(true)
	assert.Equal(t, []int{200, 200, 503, 503}, codes())
	stuck.Store(true)
	assert.Equal(t, []int{503, 503, 503, 503}, codes())
}
