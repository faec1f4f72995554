package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	etcd "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"golang.org/x/sync/errgroup"

	"github.com/ha/doozerd/internal/test/e2e"
	"github.com/ha/doozerd/internal/test/e2e/cluster"
	"github.com/ha/doozerd/internal/test/e2e/report"
)

const (
	manyKeys    = 100_000
	keysPrefix  = "/registry/pods/"
	pageSize    = 500
	manyWatches = 1000
	maxCPURatio = 1.2
)

var keyValue = strings.Repeat("v", cluster.BodySize)

func nthKey(i int) string { return fmt.Sprintf("%sspace-%d/pod-%d", keysPrefix, i%100, i) }

// A keyWork is a fixed amount of work for a store that has manyKeys.
type keyWork struct {
	what          string
	times, atOnce int
	prepare       func(*keyStore, context.Context) error // is not measured; may be nil
	do            func(s *keyStore, ctx context.Context, c *etcd.Client, i int) error
}

var keyWorks = []keyWork{
	{"a put, 64 clients", 3000, manyClients, nil, (*keyStore).putAnyKey},
	{"a put, 64 clients write one key", 3000, manyClients, nil, (*keyStore).putOneKey},
	{"a put that 1,000 watches see", 20, 1, (*keyStore).watch, (*keyStore).putWatched},
	{"a page of 500 keys", 30, 1, nil, (*keyStore).page},
	{"a count of 100,000 keys", 30, 1, nil, (*keyStore).count},
	{"a list of 100,000 keys, in pages", 1, 1, nil, (*keyStore).list},
	{"an atomic delete of 100,000 keys", 1, 1, (*keyStore).fill, (*keyStore).deleteAll},
}

// measureKeys compares the CPU time of all nodes for the same requests of etcd's client.
func measureKeys(r *report.Run) error {
	return withBothForEtcdClients(r, func(c, e *cluster.Cluster) error {
		ctx, cancel := context.WithCancel(context.Background())
		defer cancel()
		ours, err := openKeyStore(ctx, c)
		if err != nil {
			return err
		}
		theirs, err := openKeyStore(ctx, e)
		if err != nil {
			return err
		}
		for _, w := range keyWorks {
			ms, err := report.Interleave(rounds, func() (float64, error) { return w.cpu(ours) }, func() (float64, error) { return w.cpu(theirs) })
			if err != nil {
				return fmt.Errorf("%s: %w", w.what, err)
			}
			r.Add(report.Comparison{What: w.what, Unit: "ms", Ours: ms[0], Theirs: ms[1]}.AtMost(maxCPURatio))
		}
		return nil
	})
}

// cpu returns the milliseconds of CPU time for doing the work once.
func (w keyWork) cpu(s *keyStore) (float64, error) {
	ctx, cancel := context.WithTimeout(context.Background(), e2e.Patience)
	defer cancel()
	if w.prepare != nil {
		if err := w.prepare(s, ctx); err != nil {
			return 0, err
		}
	}
	before, err := s.settledCPU(ctx)
	if err != nil {
		return 0, err
	}
	if err := s.each(w.times, w.atOnce, func(c *etcd.Client, i int) error { return w.do(s, ctx, c, i) }); err != nil {
		return 0, err
	}
	after, err := s.settledCPU(ctx)
	return milliseconds(after-before) / float64(w.times), err
}

func milliseconds(d time.Duration) float64 { return d.Seconds() * 1000 }

// A keyStore is a cluster of either kind, with clients of etcd that are spread over its nodes.
type keyStore struct {
	*cluster.Cluster
	clients []*etcd.Client
	watches []etcd.WatchChan
}

// openKeyStore fills a cluster with keys. The clients last as long as ctx.
func openKeyStore(ctx context.Context, c *cluster.Cluster) (*keyStore, error) {
	s, addrs := &keyStore{Cluster: c}, c.EtcdAddrs(c.Founders)
	for k := range manyClients {
		client, err := etcd.New(etcd.Config{Endpoints: []string{addrs[k%len(addrs)]}, Logger: zap.NewNop()})
		if err != nil {
			return nil, err
		}
		context.AfterFunc(ctx, func() { client.Close() })
		s.clients = append(s.clients, client)
	}
	return s, s.fill(ctx)
}

// each calls do for the numbers below n.
func (s *keyStore) each(n, atOnce int, do func(c *etcd.Client, i int) error) error {
	var all errgroup.Group
	for first := range atOnce {
		all.Go(func() (err error) {
			for i := first; i < n && err == nil; i += atOnce {
				err = do(s.clients[i%len(s.clients)], i)
			}
			return err
		})
	}
	return all.Wait()
}

// settledCPU returns the CPU time of all nodes, once each has applied all writes.
func (s *keyStore) settledCPU(ctx context.Context) (sum time.Duration, err error) {
	for _, c := range s.clients[:s.Founders] {
		if _, err := c.Get(ctx, "nothing"); err != nil {
			return 0, err
		}
	}
	times, err := processorTimes(s.Cluster)
	for _, t := range times {
		sum += t
	}
	return sum, err
}

func (s *keyStore) fill(ctx context.Context) error {
	const ofTxn = 100 // etcd allows 128
	return s.each(manyKeys/ofTxn, 4, func(c *etcd.Client, i int) error {
		puts := make([]etcd.Op, ofTxn)
		for k := range puts {
			puts[k] = etcd.OpPut(nthKey(i*ofTxn+k), keyValue)
		}
		_, err := c.Txn(ctx).Then(puts...).Commit()
		return err
	})
}

func (*keyStore) putAnyKey(ctx context.Context, c *etcd.Client, i int) error {
	_, err := c.Put(ctx, nthKey(i*7919%manyKeys), keyValue) // neighbours in time are no neighbours in the index
	return err
}

func (s *keyStore) putOneKey(ctx context.Context, c *etcd.Client, _ int) error {
	return s.putAnyKey(ctx, c, 0)
}

func (s *keyStore) watch(ctx context.Context) error {
	s.watches = make([]etcd.WatchChan, manyWatches)
	return s.each(manyWatches, manyClients, func(c *etcd.Client, i int) error {
		s.watches[i] = c.Watch(ctx, "/watched/", etcd.WithPrefix(), etcd.WithCreatedNotify())
		if first := <-s.watches[i]; !first.Created {
			return errors.Join(errors.New("a watch was not created"), first.Err())
		}
		return nil
	})
}

func (s *keyStore) putWatched(ctx context.Context, c *etcd.Client, _ int) error {
	if _, err := c.Put(ctx, "/watched/key", keyValue); err != nil {
		return err
	}
	if slices.ContainsFunc(s.watches, func(w etcd.WatchChan) bool { return len((<-w).Events) != 1 }) {
		return errors.New("a watch did not get exactly one event")
	}
	return nil
}

func expectKeys(want int, got int64) error {
	if int64(want) != got {
		return fmt.Errorf("%d keys instead of %d", got, want)
	}
	return nil
}

func (*keyStore) page(ctx context.Context, c *etcd.Client, _ int) error {
	r, err := c.Get(ctx, keysPrefix, etcd.WithPrefix(), etcd.WithLimit(pageSize))
	if err != nil {
		return err
	}
	return expectKeys(pageSize, int64(len(r.Kvs)))
}

func (*keyStore) count(ctx context.Context, c *etcd.Client, _ int) error {
	r, err := c.Get(ctx, keysPrefix, etcd.WithPrefix(), etcd.WithCountOnly())
	if err != nil {
		return err
	}
	return expectKeys(manyKeys, r.Count)
}

// list reads all pages at one revision, as Kubernetes does. In a cluster that is in use, this is not the newest one.
func (s *keyStore) list(ctx context.Context, c *etcd.Client, _ int) error {
	put, err := c.Put(ctx, "other", "")
	if err != nil {
		return err
	}
	for from, keys := keysPrefix, 0; ; {
		r, err := c.Get(ctx, from, etcd.WithRange(etcd.GetPrefixRangeEnd(keysPrefix)), etcd.WithLimit(pageSize), etcd.WithRev(put.Header.Revision-1))
		if err != nil {
			return err
		}
		if keys += len(r.Kvs); !r.More {
			return expectKeys(manyKeys, int64(keys))
		}
		from = string(r.Kvs[len(r.Kvs)-1].Key) + "\x00"
	}
}

func (*keyStore) deleteAll(ctx context.Context, c *etcd.Client, _ int) error {
	r, err := c.Delete(ctx, keysPrefix, etcd.WithPrefix())
	if err != nil {
		return err
	}
	return expectKeys(manyKeys, r.Deleted)
}

// measureRetained measures how the live heap of a node grows with the history of its keys.
func measureRetained(r *report.Run) error {
	const changes = 10_000 // in a round; the first one also fills the history of files
	c, err := cluster.StartForEtcdClients(r.Bins, cluster.Options{Hosts: 1, MustRun: true, Flags: "-w true -web-pprof"}, false)
	if err != nil {
		return err
	}
	defer c.Close()
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	s, err := openKeyStore(ctx, c)
	if err != nil {
		return err
	}
	first, err := s.clients[0].Get(ctx, nthKey(0))
	if err != nil {
		return err
	}
	var bytes []float64
	for round, before := 0, 0.0; round <= rounds; round++ {
		if err := s.each(changes, manyClients, func(c *etcd.Client, i int) error { return s.putAnyKey(ctx, c, round*changes+i) }); err != nil {
			return err
		}
		after, err := liveHeap(c)
		if err != nil {
			return err
		}
		bytes, before = append(bytes, (after-before)/changes-cluster.BodySize), after
	}
	if _, err := s.clients[0].Get(ctx, nthKey(0), etcd.WithRev(first.Header.Revision)); err != nil {
		return fmt.Errorf("not all changes were retained: %w", err)
	}
	r.Add(report.Plain("heap for a retained change of a key, beyond its value", "%s", report.Spread(bytes[1:], "bytes")).EachAtMost(1000, "bytes", bytes[1:]))
	return nil
}

// liveHeap returns the bytes in the heap of the first node after a garbage collection.
func liveHeap(c *cluster.Cluster) (bytes float64, err error) {
	host, _, _ := strings.Cut(c.Addr(1), ":")
	direct := http.Client{Timeout: e2e.Patience, Transport: &http.Transport{DisableKeepAlives: true}}
	answer, err := direct.Get("http://" + host + ":8000/debug/pprof/heap?gc=1&debug=1")
	if err != nil {
		return 0, err
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	_, number, _ := strings.Cut(string(text), "# HeapAlloc = ")
	if _, scanErr := fmt.Sscan(number, &bytes); err != nil || scanErr != nil {
		return 0, fmt.Errorf("the heap profile (%s): %w", answer.Status, errors.Join(err, scanErr))
	}
	return bytes, nil
}
