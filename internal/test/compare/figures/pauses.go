package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/ha/doozerd/internal/test/e2e/cluster"
	"github.com/ha/doozerd/internal/test/e2e/cluster/faults"
	"github.com/ha/doozerd/internal/test/e2e/report"
)

// This file measures how long writes pause at the surviving hosts when one of three durable hosts dies.

const (
	pauseInterval = 10 * time.Millisecond // between the starts of two writes of one client
	pauseWarmUp   = time.Second
	pauseSpan     = 4 * time.Second // is observed after the fault: twice etcd's longest election timeout
)

// A deadHost says which host dies. doozerd has no leader for writes, so its session leader takes that place.
type deadHost struct {
	name     string
	isLeader bool
}

var deadHosts = []deadHost{{"the leader's host dies", true}, {"a follower's host dies", false}}

func measurePauses(r *report.Run) error {
	if !haveControl(r) {
		return nil
	}
	if !cluster.HaveHosts() {
		return errors.New("dead hosts need network namespaces, which this process cannot make")
	}
	kinds := electors
	if *baseline != "" {
		kinds[1] = kinds[0]
		kinds[1].name = baselineName
	}
	for _, dead := range deadHosts {
		var pauses [2][]float64
		for round := range rounds {
			for which, kind := range kinds {
				err := kind.withSite(r, faults.Spec{Size: servers}, func(s *faults.Site) error {
					pause, err := dead.measure(s, kind, round)
					pauses[which] = append(pauses[which], milliseconds(pause))
					return err
				})
				if err != nil {
					return fmt.Errorf("%s: %w", dead.name, err)
				}
			}
		}
		r.Add(report.Comparison{What: dead.name, Unit: "ms", Ours: pauses[0], Theirs: pauses[1]}.Figure())
		r.Add(report.Plain(dead.name+": each round", "%.0f ms against %.0f ms", pauses[0], pauses[1]))
	}
	return nil
}

// measure returns the longest pause at either surviving host. The host that dies has a writer, too, because an idle
// voter of doozerd has skipped its instances in advance, and would delay nobody.
func (d deadHost) measure(s *faults.Site, kind elector, round int) (longest time.Duration, err error) {
	writers := map[int]*steadyWriter{}
	for _, n := range s.Members() {
		w, err := startSteadyWriter(kind.open, kind.addr(s, n))
		if err != nil {
			return 0, err
		}
		defer w.stop()
		writers[n] = w
	}
	time.Sleep(pauseWarmUp)
	host, err := kind.leader(s)
	if err != nil {
		return 0, err
	}
	if !d.isLeader {
		host = (host+round%2)%servers + 1
	}
	began := time.Now()
	// The network goes first, because a dead host closes no connection.
	if err := faults.CutOff(faults.Host(host)).Inject(s, nil); err != nil {
		return 0, err
	}
	s.Kill(host)
	time.Sleep(pauseSpan)
	delete(writers, host)
	for _, w := range writers {
		longest = max(longest, w.longestPauseSince(began))
	}
	return longest, nil
}

// A steadyWriter starts writes at one node without waiting for earlier ones. A write that etcd has forwarded to a dead
// leader hangs until its timeout, which must not count as a pause of the cluster.
type steadyWriter struct {
	stop func()

	mu           sync.Mutex
	acknowledged []time.Time
}

func startSteadyWriter(open opener, addr string) (*steadyWriter, error) {
	ctx, cancel := context.WithCancel(context.Background())
	c, err := open(ctx, addr)
	if err != nil {
		cancel()
		return nil, err
	}
	var all sync.WaitGroup
	w := &steadyWriter{stop: func() {
		cancel()
		all.Wait()
		c.close()
	}}
	all.Go(func() {
		for faults.Pause(ctx, pauseInterval) {
			all.Go(func() { w.write(ctx, c) })
		}
	})
	return w, nil
}

func (w *steadyWriter) write(ctx context.Context, c connection) {
	if err := c.set(ctx, "pause", make([]byte, cluster.BodySize)); err != nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.acknowledged = append(w.acknowledged, time.Now())
}

// longestPauseSince returns the longest time without an acknowledged write between began and now.
func (w *steadyWriter) longestPauseSince(began time.Time) (longest time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	last := began
	for _, at := range w.acknowledged {
		if at.After(began) {
			longest = max(longest, at.Sub(last))
			last = at
		}
	}
	return max(longest, time.Since(last))
}
