package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ha/doozerd/internal/test/e2e/cluster"
	"github.com/ha/doozerd/internal/test/e2e/report"
)

// watchWriters is how many clients write while others watch.
const watchWriters = 8

// watched is a cluster whose changes clients watch.
type watched struct {
	*cluster.Cluster
	open  opener
	addrs []string
}

// compareWatches adds the ratio of the changes that watching clients get. They all watch the same files.
func compareWatches(r *report.Run, goal float64, systems ...watched) error {
	var rates [2][]float64
	for range rounds {
		for which, s := range systems {
			rate, err := s.measure(turnSpan)
			if err != nil {
				return fmt.Errorf("%w\n%s", err, s.Logs())
			}
			rates[which] = append(rates[which], rate)
		}
	}
	r.Add(report.Comparison{What: "events at 64 watching clients", Unit: "/s", Ours: rates[0], Theirs: rates[1]}.AtLeast(goal))
	return nil
}

// measure returns how many changes per second all watching clients together get.
func (s watched) measure(span time.Duration) (rate float64, err error) {
	ctx, cancel := context.WithCancel(context.Background())
	var watches sync.WaitGroup
	defer watches.Wait()
	defer cancel()
	var events atomic.Int64
	failed := make(chan error, manyClients)
	for k := range manyClients {
		c, err := s.open(ctx, s.addrs[k%len(s.addrs)])
		if err != nil {
			return 0, err
		}
		defer c.close()
		watches.Go(func() {
			if err := c.watch(ctx, func() { events.Add(1) }); err != nil && ctx.Err() == nil {
				failed <- err
			}
		})
	}
	l, err := cluster.BeginLoad(dialLibrary(s.open, cluster.BodySize, writes), watchWriters, s.addrs...)
	if err != nil {
		return 0, err
	}
	time.Sleep(500 * time.Millisecond) // the first writes take longer
	before, began := events.Load(), time.Now()
	time.Sleep(span)
	rate = float64(events.Load()-before) / time.Since(began).Seconds()
	l.End()
	cancel()
	watches.Wait()
	select {
	case err := <-failed:
		return 0, err
	default:
	}
	if rate == 0 {
		return 0, errors.New("no watching client got a change")
	}
	return rate, nil
}
