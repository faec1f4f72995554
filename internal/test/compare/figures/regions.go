package main

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ha/doozerd/internal/test/e2e/cluster"
	"github.com/ha/doozerd/internal/test/e2e/report"
)

// roundTrips are those between the hosts 1 and 2, 1 and 3, and 2 and 3.
type roundTrips [3]time.Duration

var (
	regions = roundTrips{65 * time.Millisecond, 75 * time.Millisecond, 135 * time.Millisecond}
	zones   = roundTrips{time.Millisecond, time.Millisecond, time.Millisecond}
)

// These are the requests of one round at one host.
const (
	regionCommands   = 11
	zoneCommands     = 20
	occasionalWrites = 8
)

var siteCommands = []string{"put /limit 1", "get /limit"}

// twoStores are three durable hosts of each store. etcd's leader is on host 1, which is nearest to the others.
type twoStores struct {
	*report.Run
	ours, theirs *cluster.Cluster
}

// measureRegions measures what scripts and mostly idle programs meet beside each of three distant hosts.
func measureRegions(r *report.Run) error {
	return withTwoStores(r, regions, func(s twoStores) error {
		for _, words := range siteCommands {
			for host := 1; host <= 3; host++ {
				what := fmt.Sprintf("`%s` in region %d", words, host)
				timing := commandTiming{host: host, words: words, runs: regionCommands, percentile: 50}
				if err := s.compareCommand(what, timing, fewRounds(), 0); err != nil {
					return err
				}
			}
		}
		return s.compareOccasionalWrites()
	})
}

// measureZones measures commands at three near hosts, of which one is then powered off.
func measureZones(r *report.Run) error {
	return withTwoStores(r, zones, func(s twoStores) error {
		for _, words := range siteCommands {
			timing := commandTiming{host: 1, words: words, runs: zoneCommands, percentile: 50}
			if err := s.compareCommand("`"+words+"` in healthy zones", timing, 2*rounds+1, 0); err != nil {
				return err
			}
		}
		for _, c := range []*cluster.Cluster{s.ours, s.theirs} {
			if _, err := c.Sh("cut 3; kill -9 $(pid 3)"); err != nil {
				return err
			}
		}
		timing := commandTiming{host: 1, words: "get /limit", runs: zoneCommands, percentile: 90}
		return s.compareCommand("p90 of `get /limit` while a host is off", timing, rounds, 1.2)
	})
}

func withTwoStores(r *report.Run, trips roundTrips, do func(twoStores) error) error {
	if !haveEtcd() {
		return nil
	}
	if !cluster.HaveHosts() {
		return errors.New("delays need network namespaces, which this process cannot make")
	}
	var both [2]*cluster.Cluster
	for which, launch := range []string{"serve", "startEtcd"} {
		s, err := startEtcdSystem(r.Bins, 3, launch)
		if err != nil {
			return err
		}
		defer s.close()
		s.SetRoundTrip(1, 2, trips[0])
		s.SetRoundTrip(1, 3, trips[1])
		s.SetRoundTrip(2, 3, trips[2])
		if err := s.prepare(); err != nil {
			return fmt.Errorf("%w\n%s", err, s.Logs())
		}
		both[which] = s.Cluster
	}
	time.Sleep(settleTime) // the voters measure their new distances
	return do(twoStores{r, both[0], both[1]})
}

// A commandTiming says which command runs how often on which host, and which of its times counts.
type commandTiming struct {
	host             int
	words            string
	runs, percentile int
}

// of returns the measurement for a program, whose option gets the addresses of all servers.
func (t commandTiming) of(c *cluster.Cluster, program, option string, addrs []string) func() (float64, error) {
	args := append([]string{option, strings.Join(addrs, ",")}, strings.Fields(t.words)...)
	return percentileOfCommand(t.percentile, t.runs, func() *exec.Cmd { return c.Command(t.host, program, args...) })
}

// compareCommand adds the ratio to etcdctl, with a floor unless that is 0, and the ratio to the doozer of a baseline.
func (s twoStores) compareCommand(what string, t commandTiming, rounds int, floor float64) error {
	old, err := baselinePrograms()
	if err != nil {
		return err
	}
	measurements := []func() (float64, error){
		t.of(s.ours, s.Bins.Doozer, "-a", s.ours.Addrs(3)),
		t.of(s.theirs, "etcdctl", "--endpoints", s.theirs.EtcdAddrs(3)),
	}
	if *baseline != "" {
		measurements = append(measurements, t.of(s.ours, old.Doozer, "-a", s.ours.Addrs(3)))
	}
	times, err := report.Interleave(rounds, measurements...)
	if err != nil {
		return fmt.Errorf("%s: %w", what, err)
	}
	s.Add(report.Comparison{What: what, Unit: "ms", Ours: times[0], Theirs: times[1]}.AtMost(floor))
	if *baseline != "" {
		s.Add(report.Comparison{What: what + ", beside the baseline", Unit: "ms", Ours: times[0], Theirs: times[2]}.AtMost(1.1))
	}
	return nil
}

// compareOccasionalWrites measures both stores at once, because they are idle nearly all the time.
func (s twoStores) compareOccasionalWrites() error {
	for host := 1; host <= 3; host++ {
		var means [2][]float64
		var both errgroup.Group
		for which, c := range []*cluster.Cluster{s.ours, s.theirs} {
			both.Go(func() (err error) {
				means[which], err = meansOfOccasionalWrites(c.EtcdAddrs(3)[host-1])
				return err
			})
		}
		if err := both.Wait(); err != nil {
			return err
		}
		what := fmt.Sprint("mean of an occasional write in region ", host)
		s.Add(report.Comparison{What: what, Unit: "ms", Ours: means[0], Theirs: means[1]}.Figure())
	}
	return nil
}

// meansOfOccasionalWrites returns milliseconds for each round. Such a write has two typical times, and a median would hide one.
func meansOfOccasionalWrites(addr string) ([]float64, error) {
	client, err := dialLibrary(openEtcd, cluster.BodySize, writes)(0, addr)
	if err != nil {
		return nil, err
	}
	defer client.Close()
	if err := client.Do(); err != nil { // opens the connection
		return nil, err
	}
	means := make([]float64, fewRounds())
	for round := range means {
		for range occasionalWrites {
			time.Sleep(time.Second + rand.N(time.Second))
			began := time.Now()
			if err := client.Do(); err != nil {
				return nil, err
			}
			means[round] += milliseconds(time.Since(began)) / occasionalWrites
		}
	}
	return means, nil
}
