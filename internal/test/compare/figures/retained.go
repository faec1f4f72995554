package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	etcd "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"golang.org/x/sync/errgroup"

	"github.com/ha/doozerd/internal/test/e2e"
	"github.com/ha/doozerd/internal/test/e2e/cluster"
	"github.com/ha/doozerd/internal/test/e2e/report"
)

const (
	manyKeys   = 100_000
	keysPrefix = "/registry/pods/"
)

var keyValue = strings.Repeat("v", cluster.BodySize)

func nthKey(i int) string { return fmt.Sprintf("%sspace-%d/pod-%d", keysPrefix, i%100, i) }

// A keyStore is a cluster with clients of etcd that are spread over its nodes.
type keyStore struct {
	*cluster.Cluster
	clients []*etcd.Client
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
