package main

import (
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/ha/doozerd/internal/test/e2e"
	"github.com/ha/doozerd/internal/test/e2e/cluster"
	"github.com/ha/doozerd/internal/test/e2e/report"
)

// measureCommands shows what the barrier costs a command, from the start of its process to its exit.
func measureCommands(r *report.Run) error {
	return withDurable(r.Bins, "serve", 0, func(c *cluster.Cluster) error {
		ours := timeOfGet(r.Bins, c)
		return errors.Join(compareGetWithBaseline(r, ours), compareGetWithEtcdctl(r, ours), measureDistantGet(r))
	})
}

func compareGetWithBaseline(r *report.Run, ours func() (float64, error)) error {
	if *baseline == "" {
		return nil
	}
	old, err := baselinePrograms()
	if err != nil {
		return err
	}
	return withDurable(old, "serve", 0, func(c *cluster.Cluster) error {
		return compareCommands(r, "doozer get, beside the baseline", 1.25, ours, timeOfGet(old, c))
	})
}

func compareGetWithEtcdctl(r *report.Run, ours func() (float64, error)) error {
	if !haveEtcd() {
		return nil
	}
	return withDurable(r.Bins, "startEtcd", 0, func(c *cluster.Cluster) error {
		theirs := timeOfCommand("etcdctl", "--endpoints", strings.Join(c.EtcdAddrs(3), ","), "get", "name")
		return compareCommands(r, "doozer get, beside etcdctl get", 1, ours, theirs)
	})
}

func compareCommands(r *report.Run, what string, floor float64, ours, theirs func() (float64, error)) error {
	times, err := report.Interleave(6*rounds, ours, theirs)
	if err == nil {
		r.Add(report.Comparison{What: what, Unit: "ms", Ours: times[0], Theirs: times[1]}.AtMost(floor))
	}
	return err
}

// measureDistantGet counts the round trips among the voters that a get takes longer than a local read.
func measureDistantGet(r *report.Run) error {
	if !cluster.HaveHosts() {
		return errors.New("delays need network namespaces, which this process cannot make")
	}
	return withDurable(r.Bins, "serve", siteRoundTrip, func(c *cluster.Cluster) error {
		times, err := report.Interleave(2*rounds, timeOfGet(r.Bins, c), timeOfGet(r.Bins, c, "-stale"))
		if err != nil {
			return err
		}
		var trips []float64
		for k := range times[0] {
			trips = append(trips, (times[0][k]-times[1][k])/milliseconds(siteRoundTrip))
		}
		r.Add(report.Plain("cost of the barrier of doozer get, 20 ms between the hosts", "%s", report.Spread(trips, "round trips")))
		return nil
	})
}

// withDurable runs three durable hosts while do runs. launch is the shell function that starts them.
func withDurable(bins e2e.Binaries, launch string, distance time.Duration, do func(*cluster.Cluster) error) error {
	c, err := cluster.New(bins, cluster.Options{Hosts: 3, Flags: noWeb, Lines: distance > 0, Env: []string{"durable=1", "fsync="}})
	if err != nil {
		return err
	}
	defer c.Close()
	if distance > 0 {
		c.SetDistance(distance)
	}
	if _, err = c.Sh(cluster.EtcdFunctions + launch + " $(seq $founders)"); err == nil {
		err = do(c)
	}
	if err != nil {
		return fmt.Errorf("%w\n%s", err, c.Logs())
	}
	return nil
}

// timeOfGet measures a doozer get that knows three nodes.
func timeOfGet(bins e2e.Binaries, c *cluster.Cluster, options ...string) func() (float64, error) {
	return timeOfCommand(bins.Doozer, append(options, "-a", strings.Join(c.Addrs(3), ","), "get", "/ctl/name")...)
}

// timeOfCommand measures the median time of a command, in milliseconds.
func timeOfCommand(program string, args ...string) func() (float64, error) {
	const runs = 20
	return func() (float64, error) {
		var times []time.Duration
		for range runs {
			began := time.Now()
			cmd := exec.Command(program, args...)
			cmd.Env = append(e2e.Environ(), "no_proxy=*", "NO_PROXY=*")
			if err := cmd.Run(); err != nil {
				return 0, err
			}
			times = append(times, time.Since(began))
		}
		slices.Sort(times)
		return milliseconds(times[runs/2]), nil
	}
}
