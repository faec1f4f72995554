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

// timedCommands have the same words for doozer and etcdctl. floor limits the ratio of their times.
var timedCommands = []struct {
	words string
	floor float64
}{{"put /limit 1", 0.7}, {"get /limit", 0.6}, {"lock /job true", 1.35}}

// measureCommands times commands from the start of their process to its exit. Each knows all three nodes.
func measureCommands(r *report.Run) error {
	if !haveEtcd() {
		return nil
	}
	old, err := baselinePrograms()
	if err != nil {
		return err
	}
	err = withBothLANs(r, equalDisks(3, time.Millisecond), func(ours, theirs lan) (err error) {
		for _, command := range timedCommands {
			timeOf := func(program, option string, addrs []string) func() (float64, error) {
				return timeOfCommand(program, append([]string{option, strings.Join(addrs, ",")}, strings.Fields(command.words)...)...)
			}
			what := "`" + command.words + "`"
			doozer := timeOf(r.Bins.Doozer, "-a", ours.Addrs(3))
			err = errors.Join(err, compareCommands(r, what, command.floor, doozer, timeOf("etcdctl", "--endpoints", theirs.EtcdAddrs(3))))
			if *baseline != "" {
				err = errors.Join(err, compareCommands(r, what+", beside the baseline", 1.25, doozer, timeOf(old.Doozer, "-a", ours.Addrs(3))))
			}
		}
		return err
	})
	if err != nil || !r.Wants("cost of the barrier") {
		return err
	}
	return measureDistantGet(r)
}

func compareCommands(r *report.Run, what string, floor float64, ours, theirs func() (float64, error)) error {
	times, err := report.Interleave(2*rounds+1, ours, theirs)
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
	return withDurable(r.Bins, siteRoundTrip, func(c *cluster.Cluster) error {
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

// withDurable runs three durable hosts while do runs.
func withDurable(bins e2e.Binaries, distance time.Duration, do func(*cluster.Cluster) error) error {
	c, err := cluster.New(bins, cluster.Options{Hosts: 3, Flags: noWeb, Lines: distance > 0, Env: []string{"durable=1"}})
	if err != nil {
		return err
	}
	defer c.Close()
	if distance > 0 {
		c.SetDistance(distance)
	}
	if _, err = c.Sh(cluster.EtcdFunctions + "serve $(seq $founders)"); err == nil {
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
	return percentileOfCommand(50, 20, func() *exec.Cmd { return exec.Command(program, args...) })
}

// percentileOfCommand measures a percentile of the times of some runs, in milliseconds.
func percentileOfCommand(percentile, runs int, command func() *exec.Cmd) func() (float64, error) {
	return func() (float64, error) {
		var times []time.Duration
		for range runs {
			began := time.Now()
			cmd := command()
			cmd.Env = append(e2e.Environ(), "no_proxy=*", "NO_PROXY=*")
			if err := cmd.Run(); err != nil {
				return 0, err
			}
			times = append(times, time.Since(began))
		}
		slices.Sort(times)
		return milliseconds(times[runs*percentile/100]), nil
	}
}
