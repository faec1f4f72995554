package main

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ha/doozerd/internal/test/e2e/cluster"
	"github.com/ha/doozerd/internal/test/e2e/report"
)

// A burst has at least this many operations, and at least two of each client.
const burstOperations = 32

// measureBursts counts the large writes that fail in a healthy cluster without journals.
func measureBursts(r *report.Run) error {
	return withCluster(r, 3, noWeb, func(c *cluster.Cluster) error {
		value := make([]byte, largeValue)
		dial := dialLibrary(openDoozer, cluster.BodySize, func(c *libraryClient) error { return c.set(c.ctx, c.key, value) })
		var shares []float64
		for k := range rounds {
			_, failed, err := burstRate(system{c, dial, c.Addrs(3)}, manyClients, k)
			if err != nil {
				return err
			}
			shares = append(shares, 100*float64(failed)/float64(manyClients*operationsOfEach(manyClients)))
		}
		r.Add(report.Plain("failed writes if 64 clients write 1 MB at once", "%s", report.Spread(shares, "%")))
		return nil
	})
}

func operationsOfEach(clients int) int { return max(2, burstOperations/clients) }

// compareBursts is compareRates for operations that may take longer than a turn. It times a fixed number of them.
func compareBursts(r *report.Run, what string, goal float64, clients int, ours, theirs system) error {
	var results turns
	var failed [2]int64
	for k := range rounds {
		for which, of := range []system{ours, theirs} {
			rate, failures, err := burstRate(of, clients, k)
			if err != nil {
				return fmt.Errorf("%s: %w\n%s", what, err, of.Logs())
			}
			results[which].rates = append(results[which].rates, rate)
			failed[which] += failures
		}
	}
	r.Add(results.rates(what).AtLeast(goal))
	r.Add(report.Plain(what+": failed", "%d against %d", failed[0], failed[1]))
	return nil
}

// burstRate returns the successful operations per second of one burst, and the number of the others. A node that falls
// far behind takes a snapshot, and its writes fail. The first client uses the node with the index first.
func burstRate(of system, clients, first int) (rate float64, failed int64, err error) {
	var connected []cluster.Client
	for k := range clients {
		c, err := of.dial(k, of.addrs[(first+k)%len(of.addrs)])
		if err != nil {
			return 0, 0, err
		}
		defer c.Close()
		connected = append(connected, c)
	}
	each := operationsOfEach(clients)
	began := time.Now()
	var group sync.WaitGroup
	var failures atomic.Int64
	for _, c := range connected {
		group.Go(func() {
			for range each {
				if c.Do() != nil {
					failures.Add(1)
				}
			}
		})
	}
	group.Wait()
	failed = failures.Load()
	return float64(int64(clients*each)-failed) / time.Since(began).Seconds(), failed, nil
}
