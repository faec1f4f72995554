package main

import (
	"context"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/bmizerany/assert"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.uber.org/zap"

	"github.com/ha/doozerd/internal/test/e2e"
	"github.com/ha/doozerd/internal/test/e2e/cluster"
)

// serve runs a cluster with ports for clients of etcd.
func serve(t *testing.T, hosts int, before string) *cluster.Cluster {
	t.Helper()
	c, err := cluster.New(bins, cluster.Options{Hosts: hosts})
	assert.Equal(t, nil, err)
	t.Cleanup(func() {
		if err := c.Complaints(); err != nil || t.Failed() {
			t.Errorf("%v\n%s", err, c.Logs())
		}
		c.Close()
	})
	_, err = c.Sh(cluster.EtcdFunctions + before + "\nserve $(seq $founders)")
	assert.Equal(t, nil, err)
	return c
}

// Clients of etcd count together, hold a lock and watch. One of three nodes is killed meanwhile. No acknowledged step is lost, the lock
// stays, and the watch misses nothing.
func TestClientsOfEtcdOutliveANode(t *testing.T) {
	t.Parallel()
	const writers, steps = 4, 60
	ctx, cancel := context.WithTimeout(t.Context(), e2e.Patience)
	defer cancel()
	nodes := serve(t, 3, "")
	endpoints := nodes.EtcdAddrs(3)
	connect := func(endpoints ...string) *clientv3.Client {
		c, err := clientv3.New(clientv3.Config{Endpoints: endpoints, Logger: zap.NewNop()})
		assert.Equal(t, nil, err)
		t.Cleanup(func() { c.Close() })
		return c
	}

	c := connect(endpoints[1], endpoints[0], endpoints[2])
	session, err := concurrency.NewSession(c, concurrency.WithTTL(10))
	assert.Equal(t, nil, err)
	lock := concurrency.NewMutex(session, "/lock")
	assert.Equal(t, nil, lock.Lock(ctx))
	watch := c.Watch(ctx, "/count", clientv3.WithCreatedNotify())
	assert.T(t, (<-watch).Created)

	var acknowledged, unknown atomic.Int64
	var all sync.WaitGroup
	for range writers {
		c := connect(endpoints...)
		all.Go(func() {
			for done := 0; done < steps && ctx.Err() == nil; {
				switch counted, err := count(ctx, c); {
				case err != nil:
					unknown.Add(1)
				case counted:
					done++
					if acknowledged.Add(1) == writers*steps/3 {
						if _, err := nodes.Sh("kill -9 $(pid 2)"); err != nil {
							t.Error(err)
						}
					}
				}
			}
		})
	}
	all.Wait()
	assert.Equal(t, int64(writers*steps), acknowledged.Load())

	r, err := c.Get(ctx, "/count")
	assert.Equal(t, nil, err)
	total, _ := strconv.ParseInt(string(r.Kvs[0].Value), 10, 64)
	assert.T(t, acknowledged.Load() <= total && total <= acknowledged.Load()+unknown.Load(), total, acknowledged.Load(), unknown.Load())
	assert.Equal(t, total, r.Kvs[0].Version)
	for next := int64(1); next <= total; {
		changes, ok := <-watch
		assert.T(t, ok && changes.Err() == nil, changes.Err())
		for _, e := range changes.Events {
			assert.Equal(t, strconv.FormatInt(next, 10), string(e.Kv.Value))
			next++
		}
	}
	select {
	case <-session.Done():
		t.Error("the session has ended")
	default:
	}
	assert.Equal(t, nil, lock.Unlock(ctx))
}

// count adds 1 to a number, unless somebody else does so at the same time.
func count(ctx context.Context, c *clientv3.Client) (bool, error) {
	r, err := c.Get(ctx, "/count")
	if err != nil {
		return false, nil // nothing was written
	}
	n, revision := 0, int64(0)
	if len(r.Kvs) > 0 {
		n, _ = strconv.Atoi(string(r.Kvs[0].Value))
		revision = r.Kvs[0].ModRevision
	}
	t, err := c.Txn(ctx).If(clientv3.Compare(clientv3.ModRevision("/count"), "=", revision)).Then(clientv3.OpPut("/count", strconv.Itoa(n+1))).Commit()
	return err == nil && t.Succeeded, err
}

// One port with TLS serves clients that use gRPC and clients that use JSON. Here, both offer HTTP/2. A client without TLS gets no answer.
func TestClientsOfEtcdWithTLS(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), e2e.Patience)
	defer cancel()
	node := serve(t, 1, "certify 30 1")
	addr, trust := node.EtcdAddrs(1)[0], node.Trust()

	c, err := clientv3.New(clientv3.Config{Endpoints: []string{"https://" + addr}, TLS: trust})
	assert.Equal(t, nil, err)
	defer c.Close()
	_, err = c.Put(ctx, "/a", "1")
	assert.Equal(t, nil, err)
	members, err := c.MemberList(ctx)
	assert.Equal(t, nil, err)
	assert.Equal(t, []string{"https://" + addr}, members.Members[0].ClientURLs)

	web := http.Client{Transport: &http.Transport{TLSClientConfig: trust, ForceAttemptHTTP2: true}}
	defer web.CloseIdleConnections()
	answer, err := web.Post("https://"+addr+"/v3/kv/range", "application/json", strings.NewReader(`{"key":"L2E="}`))
	assert.Equal(t, nil, err)
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	assert.Equal(t, nil, err)
	assert.T(t, strings.Contains(string(text), `"value":"MQ=="`), string(text))

	_, err = http.Get("http://" + addr + "/version")
	assert.T(t, err != nil, "it answers without TLS")
}
