package rolling

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/bmizerany/assert"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"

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
			s := startSite(t, storage)
			checkRestarts(t, s, connect(t, clientConfig(s)), 9)
		})
	}
}

// The observer takes the vote of each stopping host. The restarted host found no free slot, and served as an observer until it
// had taken its slot back.
func TestRollingRestartBesideAnObserverFailsNoWrite(t *testing.T) {
	need.Programs(t, "openssl")
	s := startSite(t, faults.Durable)
	s.Start(spareHost)
	atObserver := clientConfig(s)
	atObserver.Endpoints = []string{s.EtcdAddr(spareHost)}
	connect(t, atObserver) // the client can sign in only when the observer has joined
	config := clientConfig(s)
	// A short backoff stands for many clients, of which some always connect while a node starts.
	soon := backoff.Config{BaseDelay: writeInterval, Multiplier: 1, MaxDelay: writeInterval}
	config.DialOptions = []grpc.DialOption{grpc.WithConnectParams(grpc.ConnectParams{Backoff: soon, MinConnectTimeout: s.Patience})}
	checkRestarts(t, s, connect(t, config), 3)
}

func TestRollingRestartFailsNoWriteWithTheDefaultPolicy(t *testing.T) {
	need.Programs(t, "openssl")
	s := startSite(t, faults.Durable)
	checkRestarts(t, s, connectWithDefaults(t, clientConfig(s)), 3)
}

// The stopping node accepted connections from the balancer, and closed them without an answer when it exited.
func TestRollingRestartFailsNoWriteBehindHAProxy(t *testing.T) {
	need.Programs(t, "openssl", "haproxy")
	s := startSite(t, faults.Durable)
	config := clientConfig(s)
	config.Endpoints = []string{startHAProxy(t, config.Endpoints)}
	checkRestarts(t, s, connectWithDefaults(t, config), 3)
}

// spareHost is not in the list of hosts, so its node is an observer.
const spareHost = 4

func startSite(t *testing.T, storage faults.Storage) *faults.Site {
	s, err := faults.StartSite(bins, faults.Spec{Size: 3, Spares: 1, Observer: spareHost, Storage: storage, TLS: true, Secrets: true})
	assert.Equal(t, nil, err)
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(s.Cluster.Logs())
		}
		s.Close()
	})
	return s
}

func connect(t *testing.T, config clientv3.Config) *clientv3.Client {
	c, err := clientv3.New(config)
	assert.Equal(t, nil, err)
	t.Cleanup(func() { c.Close() })
	return c
}

// connectWithDefaults returns a client with the defaults of gRPC, which etcd's client normally overrides. The client uses the first
// address that connects, and a write fails if the attempt to connect fails.
func connectWithDefaults(t *testing.T, config clientv3.Config) *clientv3.Client {
	config.DialOptions = []grpc.DialOption{grpc.WithDisableServiceConfig()}
	c := connect(t, config)
	c.KV = clientv3.NewKVFromKVClient(pb.NewKVClient(c.ActiveConnection()), nil)
	return c
}

// startHAProxy returns the address of a TCP load balancer that tries another server if one refuses the connection. It prefers the
// first server, so a client that the first server has sent away is led back there.
func startHAProxy(t *testing.T, servers []string) string {
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	assert.Equal(t, nil, err)
	defer l.Close()
	socket, err := l.File()
	assert.Equal(t, nil, err)
	defer socket.Close()
	config := `global
	maxconn 100
listen etcd
	bind fd@3
	mode tcp
	balance first
	option redispatch 1
	timeout connect 1m
	timeout client 1h
	timeout server 1h
`
	for k, addr := range servers {
		config += fmt.Sprintf("\tserver host%d %s\n", k, addr)
	}
	file := filepath.Join(t.TempDir(), "haproxy.cfg")
	assert.Equal(t, nil, os.WriteFile(file, []byte(config), 0o600))
	proxy := exec.CommandContext(t.Context(), "haproxy", "-db", "-f", file)
	proxy.ExtraFiles, proxy.Stderr = []*os.File{socket}, t.Output()
	assert.Equal(t, nil, proxy.Start())
	t.Cleanup(func() { _ = proxy.Wait() }) // the end of the test has killed it
	return l.Addr().String()
}

func checkRestarts(t *testing.T, s *faults.Site, c *clientv3.Client, restarts int) {
	handOver := contendForLock(t, c)
	writes, err := Restart(s, c, restarts)
	assert.Equal(t, nil, err)
	assert.T(t, len(writes.Failed) == 0, errors.Join(writes.Failed...))
	assert.T(t, len(writes.Acknowledged) > 0)
	handOver()
	assert.Equal(t, nil, s.Cluster.Complaints())
}

// contendForLock lets one lease hold a lock, and another lease wait for it. The returned function checks that both still do,
// and that the waiter gets the lock when the holder releases it.
func contendForLock(t *testing.T, c *clientv3.Client) (handOver func()) {
	const name, ttl = "/lock", 10 // nine restarts take longer, so the leases need renewals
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
