// Package rolling restarts the hosts of a cluster one at a time, and reports what etcd's Go client notices.
//
// It must use only etcd's protocol and probes, so that etcd itself can be measured in the same way.
package rolling

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/ha/doozerd/internal/test/e2e/cluster/faults"
)

const (
	writers       = 6
	writeInterval = 10 * time.Millisecond
	prefix        = "/rolling/"

	// restartInterval is above the first backoff of gRPC. So the client uses a restarted node again before the next one stops.
	restartInterval = 1500 * time.Millisecond
)

// Connect returns a client that knows all hosts.
func Connect(s *faults.Site) (*clientv3.Client, error) { return clientv3.New(clientConfig(s)) }

func clientConfig(s *faults.Site) clientv3.Config {
	config := clientv3.Config{Logger: zap.NewNop(), TLS: s.Cluster.Trust(), DialTimeout: s.Patience}
	for _, n := range s.Members() {
		config.Endpoints = append(config.Endpoints, s.EtcdAddr(n))
	}
	if s.Secrets {
		config.Username, config.Password = "root", s.Cluster.Secret
	}
	return config
}

// Writes are the outcomes of the writes during a rolling restart.
type Writes struct {
	Acknowledged []string // the keys
	Failed       []error
}

// Restart performs a number of restarts while the client writes. Like most applications, the client repeats no write. A write
// that was lost or applied twice is an error.
func Restart(s *faults.Site, c *clientv3.Client, restarts int) (Writes, error) {
	stop := startWriters(s, c)
	err := restartHosts(s, restarts)
	writes := stop()
	if err != nil {
		return writes, err
	}
	return writes, checkAppliedOnce(s, c, writes.Acknowledged)
}

func startWriters(s *faults.Site, c *clientv3.Client) (stop func() Writes) {
	running, cancel := context.WithCancel(context.Background())
	var all sync.WaitGroup
	var mu sync.Mutex
	var writes Writes
	write := func(key string) {
		ctx, cancel := context.WithTimeout(context.Background(), s.Patience)
		defer cancel()
		_, err := c.Put(ctx, key, "")
		mu.Lock()
		defer mu.Unlock()
		if err != nil {
			writes.Failed = append(writes.Failed, fmt.Errorf("%s: %w", time.Now().Format(time.StampMilli), err))
			return
		}
		writes.Acknowledged = append(writes.Acknowledged, key)
	}
	for range writers {
		all.Go(func() {
			for faults.Pause(running, writeInterval) {
				write(s.NewName(prefix))
			}
		})
	}
	return func() Writes {
		cancel()
		all.Wait()
		return writes
	}
}

func restartHosts(s *faults.Site, restarts int) error {
	hosts := s.Members()
	for k := range restarts {
		s.Pause(restartInterval)
		n := hosts[k%len(hosts)]
		if err := s.Stop(true, n); err != nil {
			return err
		}
		if err := AwaitReady(s, n); err != nil {
			return err
		}
	}
	return nil
}

// AwaitReady waits until /readyz of host n succeeds.
func AwaitReady(s *faults.Site, n int) error {
	transport := &http.Transport{TLSClientConfig: s.Cluster.Trust(), DisableKeepAlives: true}
	scheme := "http://"
	if s.TLS {
		scheme = "https://"
	}
	return s.Await("the restarted node is ready", func(ctx context.Context) error {
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, scheme+s.EtcdAddr(n)+"/readyz", nil)
		if err != nil {
			return err
		}
		resp, err := transport.RoundTrip(req)
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		if resp.StatusCode != http.StatusOK {
			return errors.New(resp.Status)
		}
		return nil
	})
}

func checkAppliedOnce(s *faults.Site, c *clientv3.Client, keys []string) error {
	ctx, cancel := context.WithTimeout(context.Background(), s.Patience)
	defer cancel()
	stored, err := c.Get(ctx, prefix, clientv3.WithPrefix())
	if err != nil {
		return fmt.Errorf("reading the written keys: %w", err)
	}
	versions := map[string]int64{}
	for _, kv := range stored.Kvs {
		versions[string(kv.Key)] = kv.Version
	}
	for _, key := range keys {
		if versions[key] != 1 {
			return fmt.Errorf("the write of %s was applied %d times", key, versions[key])
		}
	}
	return nil
}
