package main

import (
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ha/doozerd/internal/test/e2e/cluster"
	"github.com/ha/doozerd/internal/test/e2e/report"
)

// A burst has at least this many operations, and at least two of each client.
const burstOperations = 32

// compareBursts is compareRates for operations that may take longer than a turn. It times a fixed number of them.
func compareBursts(r *report.Run, what string, goal float64, clients int, ours, theirs system) error {
	var results turns
	for k := range rounds {
		for which, of := range []system{ours, theirs} {
			rate, err := burstRate(of, clients, k)
			if err != nil {
				return fmt.Errorf("%s: %w\n%s", what, err, of.Logs())
			}
			results[which].rates = append(results[which].rates, rate)
		}
	}
	r.Add(results.rates(what).AtLeast(goal))
	return nil
}

// burstRate returns the operations per second of one burst. The first client uses the node with the index first.
func burstRate(of system, clients, first int) (float64, error) {
	var connected []cluster.Client
	for k := range clients {
		c, err := of.dial(k, of.addrs[(first+k)%len(of.addrs)])
		if err != nil {
			return 0, err
		}
		defer c.Close()
		connected = append(connected, c)
	}
	each := max(2, burstOperations/clients)
	began := time.Now()
	var group errgroup.Group
	for _, c := range connected {
		group.Go(func() error {
			for range each {
				if err := c.Do(); err != nil {
					return err
				}
			}
			return nil
		})
	}
	err := group.Wait()
	return float64(clients*each) / time.Since(began).Seconds(), err
}
