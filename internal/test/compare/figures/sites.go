package main

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ha/doozerd/internal/test/e2e/cluster"
	"github.com/ha/doozerd/internal/test/e2e/report"
)

const (
	siteRoundTrip = 20 * time.Millisecond
	siteRequests  = 21 // at each node, in each round
)

// A siteLoad is what a client beside each node does. The clients take turns, unless they work together.
type siteLoad struct {
	name     string
	do       func(*libraryClient) error
	together bool
}

var siteLoads = []siteLoad{
	{"a write", writes, false},
	{"a write while all nodes write", writes, true},
	{"a linearizable read", linearizableReads, false},
}

// measureSites measures the latency of durable clusters whose hosts are far from each other.
func measureSites(r *report.Run) error {
	if !haveEtcd() {
		return nil
	}
	if !cluster.HaveHosts() {
		return errors.New("delays need network namespaces, which this process cannot make")
	}
	return errors.Join(compareSites(r, 3), compareSites(r, 5))
}

func compareSites(r *report.Run, hosts int) error {
	var clients [2][]cluster.Client
	for which, launch := range []string{"serve", "startEtcd"} {
		c, err := cluster.New(r.Bins, cluster.Options{Hosts: hosts, Flags: noWeb, Lines: true, Env: []string{"durable=1", "fsync="}})
		if err != nil {
			return err
		}
		defer c.Close()
		c.SetDistance(siteRoundTrip)
		if _, err := c.Sh(cluster.EtcdFunctions + launch + " $(seq $founders)"); err != nil {
			return fmt.Errorf("%w\n%s", err, c.Logs())
		}
		for k, addr := range c.EtcdAddrs(hosts) {
			client, err := dialLibrary(openEtcd, cluster.BodySize, nil)(k, addr)
			if err != nil {
				return fmt.Errorf("%w\n%s", err, c.Logs())
			}
			defer client.Close()
			clients[which] = append(clients[which], client)
		}
	}
	for _, load := range siteLoads {
		if !r.Wants(load.name + ",") {
			continue
		}
		if err := load.compare(r, clients); err != nil {
			return err
		}
	}
	return nil
}

// compare adds the medians of the fastest and of the slowest node. With etcd, the fastest one is the leader.
func (l siteLoad) compare(r *report.Run, clients [2][]cluster.Client) error {
	var fastest, slowest [2][]float64
	for range fewRounds() {
		for which := range clients {
			medians, err := l.measure(clients[which])
			if err != nil {
				return err
			}
			fastest[which], slowest[which] = append(fastest[which], slices.Min(medians)), append(slowest[which], slices.Max(medians))
		}
	}
	what := fmt.Sprintf("%s, %d hosts, ", l.name, len(clients[0]))
	r.Add(report.Comparison{What: what + "fastest node", Unit: "ms", Ours: fastest[0], Theirs: fastest[1]}.Figure())
	r.Add(report.Comparison{What: what + "slowest node", Unit: "ms", Ours: slowest[0], Theirs: slowest[1]}.Figure())
	return nil
}

// measure returns the median latency of each client, in milliseconds.
func (l siteLoad) measure(clients []cluster.Client) ([]float64, error) {
	medians := make([]float64, len(clients))
	var all errgroup.Group
	if !l.together {
		all.SetLimit(1)
	}
	for k, client := range clients {
		all.Go(func() error {
			var took []float64
			for range siteRequests {
				time.Sleep(rand.N(siteRoundTrip)) // otherwise the requests fall into step with the messages of the last one
				began := time.Now()
				if err := l.do(client.(*libraryClient)); err != nil {
					return err
				}
				took = append(took, milliseconds(time.Since(began)))
			}
			medians[k] = report.Median(took)
			return nil
		})
	}
	return medians, all.Wait()
}
