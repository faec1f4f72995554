package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/ha/doozerd/internal/test/compare/rolling"
	"github.com/ha/doozerd/internal/test/e2e/cluster"
	"github.com/ha/doozerd/internal/test/e2e/cluster/faults"
	"github.com/ha/doozerd/internal/test/e2e/report"
)

// This file measures how often etcd's client can write although no node has failed.

const rollingRestarts = 30

// measureRolling counts the writes that fail while the hosts are restarted one at a time.
func measureRolling(r *report.Run) error {
	if !haveControl(r) {
		return nil
	}
	var writes [2]rolling.Writes
	for which, kind := range comparedKinds() {
		err := kind.withSite(r, faults.Spec{Size: 3}, func(s *faults.Site) error {
			c, err := rolling.Connect(s)
			if err != nil {
				return err
			}
			defer c.Close()
			writes[which], err = rolling.Restart(s, c, rollingRestarts)
			return err
		})
		if err != nil {
			return err
		}
	}
	total := func(w rolling.Writes) int { return len(w.Acknowledged) + len(w.Failed) }
	ours, theirs := writes[0], writes[1]
	detail := fmt.Sprintf(" of %d (%s: %d of %d)", total(ours), comparedKinds()[1].name, len(theirs.Failed), total(theirs))
	r.Add(report.AtMost(fmt.Sprintf("failed writes in a rolling restart of all hosts, %d restarts", rollingRestarts), 0, len(ours.Failed), "%d", detail))
	return nil
}

const (
	lateSeconds  = 60              // of one round
	longestDelay = time.Second     // that one host adds to the packets that it sends or receives
	delaySpell   = 2 * time.Second // after which each host draws a new delay
	lateInterval = 250 * time.Millisecond
	lateTimeout  = 15 * time.Second // of a write
)

// measureLate measures the progress of a cluster whose members hear each other late, as they do if the hosts lack CPU time.
func measureLate(r *report.Run) error {
	if !haveControl(r) {
		return nil
	}
	if !cluster.HaveHosts() {
		return errors.New("delays need network namespaces, which this process cannot make")
	}
	var shares [2][]float64
	for round := range fewRounds() {
		for which, kind := range comparedKinds() {
			err := kind.withSite(r, faults.Spec{Size: 3, Delays: true}, func(s *faults.Site) error {
				share, err := shareWithWrites(s, uint64(round))
				shares[which] = append(shares[which], 100*share)
				return err
			})
			if err != nil {
				return err
			}
		}
	}
	r.Add(report.Comparison{What: "seconds with a write, messages up to 2 s late", Unit: "%", Ours: shares[0], Theirs: shares[1]}.Figure())
	return nil
}

// shareWithWrites returns the share of the seconds in which a write was acknowledged. The seed decides the delays.
func shareWithWrites(s *faults.Site, seed uint64) (float64, error) {
	c, err := rolling.Connect(s)
	if err != nil {
		return 0, err
	}
	defer c.Close()
	began := time.Now()
	ctx, cancel := context.WithTimeout(context.Background(), lateSeconds*time.Second)
	defer cancel()
	var all sync.WaitGroup
	all.Go(func() { varyDelays(ctx, s, rand.New(rand.NewPCG(seed, 0))) })
	var mu sync.Mutex
	seconds := map[time.Duration]bool{}
	for faults.Pause(ctx, lateInterval) {
		all.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, lateTimeout)
			defer cancel()
			if _, err := c.Put(ctx, "late", ""); err != nil {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			seconds[time.Since(began).Truncate(time.Second)] = true
		})
	}
	all.Wait()
	return float64(len(seconds)) / lateSeconds, nil
}

func varyDelays(ctx context.Context, s *faults.Site, r *rand.Rand) {
	for ctx.Err() == nil {
		delays := map[int]time.Duration{}
		for _, n := range s.Members() {
			own := time.Duration(r.Int64N(int64(longestDelay)))
			for other, theirs := range delays {
				s.Cluster.SetRoundTrip(n, other, 2*(own+theirs))
			}
			delays[n] = own
		}
		faults.Pause(ctx, delaySpell)
	}
}
