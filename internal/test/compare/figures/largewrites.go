package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ha/doozerd/internal/test/e2e/cluster"
	"github.com/ha/doozerd/internal/test/e2e/report"
)

const (
	largeTimeout    = 2 * time.Minute        // of a load
	smallWritePause = 150 * time.Millisecond // their messages take the links, too

	copiesFloor    = 1.25   // bytes on the links, divided by those that are needed
	othersFloor    = 1000   // ms for a small write at a host without the load
	importingFloor = 20_000 // the same at a host with the load
)

// A largeLoad has large writes on thin links, beside clients that only hold locks.
type largeLoad struct {
	name    string
	hosts   int
	shape   func(*cluster.Cluster) (carried func() int64)
	at      []int // the hosts that get the load
	holders []int // the host of each lock
	write   func(ctx context.Context, s *largeSystem, host int) (failed int)
	needed  float64 // bytes on the links: one copy for each voter at another site; 0 if that is unknown
}

func threeSites(c *cluster.Cluster) func() int64 {
	return c.SetSites(10e6, []int{1, 2}, []int{3, 4}, []int{5})
}

func threeUplinks(c *cluster.Cluster) func() int64 { return c.SetUplinks(100e6, 1, 2, 3) }

var largeLoads = []largeLoad{
	{"an import of 20 MB", 5, threeSites, []int{1}, []int{1, 3, 5}, importFiles(200), 3 * 20e6},
	{"imports of 10 MB at two sites", 5, threeSites, []int{1, 3}, []int{1, 3, 5}, importFiles(100), 3 * 20e6},
	{"240 clients write 500 kB", 3, threeUplinks, []int{1, 2, 3}, []int{1, 1, 2, 2, 3, 3}, writeBurst, 2 * 240 * 500e3},
	{"16 clients give up and retry", 3, threeUplinks, []int{1, 2}, []int{1, 1, 2, 2, 3, 3}, writeImpatiently, 0},
}

// A largeSystem is a cluster, and the library of its store.
type largeSystem struct {
	*etcdSystem
	open  opener
	addrs []string
}

// set writes one value on a connection of its own.
func (s *largeSystem) set(ctx context.Context, host int, key string, value []byte) error {
	conn, err := s.open(ctx, s.addrs[host-1])
	if err != nil {
		return err
	}
	defer conn.close()
	return conn.set(ctx, key, value)
}

// failures runs some calls, at most limit at a time, and counts those that fail.
func failures(calls, limit int, do func(k int) error) int {
	var failed atomic.Int64
	var all errgroup.Group
	all.SetLimit(limit)
	for k := range calls {
		all.Go(func() error {
			if do(k) != nil {
				failed.Add(1)
			}
			return nil
		})
	}
	_ = all.Wait() // no call returns an error
	return int(failed.Load())
}

// importFiles writes files of 100 kB on one connection, several at a time.
func importFiles(files int) func(context.Context, *largeSystem, int) int {
	return func(ctx context.Context, s *largeSystem, host int) int {
		conn, err := s.open(ctx, s.addrs[host-1])
		if err != nil {
			return files
		}
		defer conn.close()
		value := make([]byte, 100_000)
		return failures(files, 32, func(k int) error { return conn.set(ctx, fmt.Sprint("import", host, "-", k), value) })
	}
}

func writeBurst(ctx context.Context, s *largeSystem, host int) int {
	value := make([]byte, 500_000)
	return failures(80, 80, func(int) error { return s.set(ctx, host, "report", value) })
}

// writeImpatiently lets eight clients write for one and a half ttls. Each gives up after a second, which counts as no failure.
func writeImpatiently(ctx context.Context, s *largeSystem, host int) int {
	value, end := make([]byte, 900_000), time.Now().Add(ttl*3/2)
	return failures(8, 8, func(int) error {
		for time.Now().Before(end) {
			attempt, cancel := context.WithTimeout(ctx, time.Second)
			_ = s.set(attempt, host, "report", value)
			cancel()
		}
		return nil
	})
}

func measureLargeWrites(r *report.Run) error {
	if !cluster.HaveHosts() {
		return errors.New("thin links need network namespaces, which this process cannot make")
	}
	if !haveControl(r) {
		return nil
	}
	for _, l := range largeLoads {
		if !r.Wants(l.name) {
			continue
		}
		if err := l.compare(r); err != nil {
			return fmt.Errorf("%s: %w", l.name, err)
		}
	}
	return nil
}

// startLargeSystem starts doozerd, or else what it is compared with: the baseline if there is one, or etcd.
func startLargeSystem(r *report.Run, hosts int, isOurs bool) (s *largeSystem, err error) {
	bins, launch := r.Bins, "serve"
	switch {
	case isOurs:
	case *baseline == "":
		launch = "startEtcd"
	default:
		if bins, err = baselinePrograms(); err != nil {
			return nil, err
		}
	}
	system, err := startEtcdSystem(bins, hosts, launch)
	if err != nil {
		return nil, err
	}
	if system.hasLeader {
		return &largeSystem{system, openEtcd, system.EtcdAddrs(hosts)}, nil
	}
	return &largeSystem{system, openDoozer, system.Addrs(hosts)}, nil
}

// largeResults have an element for each round.
type largeResults struct {
	lost, failed         int // in all rounds
	took, carried        []float64
	atOthers, atImporter []float64 // the longest small write
}

func (l largeLoad) compare(r *report.Run) error {
	var ours, theirs largeResults
	for range fewRounds() {
		if err := errors.Join(l.measure(r, true, &ours), l.measure(r, false, &theirs)); err != nil {
			return err
		}
	}
	compared := func(what, unit string, a, b []float64) report.Figure {
		return report.Comparison{What: l.name + ": " + what, Unit: unit, Ours: a, Theirs: b}.Figure()
	}
	locks := len(l.holders) * len(ours.took)
	r.Add(report.AtMost(l.name+": locks lost", 0, ours.lost, "%d", fmt.Sprintf(" of %d, against %d", locks, theirs.lost)))
	if l.needed == 0 {
		return nil
	}
	r.Add(report.AtMost(l.name+": failed writes", 0, ours.failed, "%d", fmt.Sprintf(" against %d", theirs.failed)))
	r.Add(compared("time", "s", ours.took, theirs.took))
	r.Add(compared("bytes on the links", "MB", ours.carried, theirs.carried).MedianAtMost(copiesFloor*l.needed/1e6, "MB", ours.carried))
	r.Add(report.Plain(l.name+": these bytes ÷ those needed", "%.2f", report.Median(ours.carried)*1e6/l.needed))
	if len(l.at) < l.hosts {
		r.Add(compared("longest small write at another host", "ms", ours.atOthers, theirs.atOthers).MedianAtMost(othersFloor, "ms", ours.atOthers))
		r.Add(compared("the same at an importing host", "ms", ours.atImporter, theirs.atImporter).MedianAtMost(importingFloor, "ms", ours.atImporter))
	}
	return nil
}

// measure runs one round at a new cluster.
func (l largeLoad) measure(r *report.Run, isOurs bool, results *largeResults) error {
	s, err := startLargeSystem(r, l.hosts, isOurs)
	if err != nil {
		return err
	}
	defer s.close()
	if err := s.prepare(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), largeTimeout)
	defer cancel()
	conns := make([]connection, l.hosts+len(l.holders))
	for k, host := range slices.Concat(cluster.UpTo(l.hosts), l.holders) {
		if conns[k], err = s.open(ctx, s.addrs[host-1]); err != nil {
			return err
		}
		defer conns[k].close()
	}
	var locks []<-chan struct{}
	for k, conn := range conns[l.hosts:] {
		lost, err := conn.hold(ctx, fmt.Sprint("/lock/", k))
		if err != nil {
			return err
		}
		locks = append(locks, lost)
	}

	carried, began := l.shape(s.Cluster), time.Now()
	var isOver atomic.Bool
	var probes sync.WaitGroup
	longest := make([]time.Duration, l.hosts)
	for k := 0; k < l.hosts; k += 2 { // one host of each site
		probes.Go(func() { longest[k] = longestSmallWrite(ctx, conns[k], &isOver) })
	}
	var failed atomic.Int64
	failures(len(l.at), len(l.at), func(k int) error {
		failed.Add(int64(l.write(ctx, s, l.at[k])))
		return nil
	})
	results.took = append(results.took, time.Since(began).Seconds())
	isOver.Store(true)
	probes.Wait()
	results.carried = append(results.carried, float64(carried())/1e6)
	time.Sleep(ttl / 2) // a renewal may still be late

	results.failed += int(failed.Load())
	for _, lost := range locks {
		select {
		case <-lost:
			results.lost++
		default:
		}
	}
	var atOthers, atImporter time.Duration
	for k, took := range longest {
		if slices.Contains(l.at, k+1) {
			atImporter = max(atImporter, took)
		} else {
			atOthers = max(atOthers, took)
		}
	}
	results.atOthers = append(results.atOthers, milliseconds(atOthers))
	results.atImporter = append(results.atImporter, milliseconds(atImporter))
	return nil
}

// longestSmallWrite writes small values until the load is over, and returns the longest time between two successes, less its pause.
func longestSmallWrite(ctx context.Context, conn connection, isOver *atomic.Bool) (longest time.Duration) {
	value, began := make([]byte, cluster.BodySize), time.Now()
	for !isOver.Load() && ctx.Err() == nil {
		err := conn.set(ctx, "probe", value)
		longest = max(longest, time.Since(began))
		time.Sleep(smallWritePause)
		if err == nil {
			began = time.Now()
		}
	}
	return longest
}
