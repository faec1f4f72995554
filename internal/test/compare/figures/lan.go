package main

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/ha/doozerd/internal/test/e2e"
	"github.com/ha/doozerd/internal/test/e2e/cluster"
	"github.com/ha/doozerd/internal/test/e2e/report"
)

// lanRoundTrip is between any two hosts of a LAN, and between a client and a host.
const lanRoundTrip = 500 * time.Microsecond

// A lan is a durable cluster with the latencies of a real network and of real disks.
type lan struct {
	*cluster.Cluster
	lines []*cluster.Line
}

// equalDisks returns the latencies of some disks of one kind.
func equalDisks(hosts int, fsync time.Duration) []time.Duration {
	return slices.Repeat([]time.Duration{fsync}, hosts)
}

// withLAN runs a host for each disk while do runs. launch is launchDoozerd or launchEtcd of [cluster.EtcdFunctions].
func withLAN(bins e2e.Binaries, launch string, disks []time.Duration, do func(lan) error) error {
	if !cluster.HaveHosts() {
		return errors.New("delays need network namespaces, which this process cannot make")
	}
	c, err := cluster.New(bins, cluster.Options{Hosts: len(disks), Flags: noWeb, Lines: true, Env: []string{"durable=1", "fsync="}})
	if err != nil {
		return err
	}
	defer c.Close()
	l := lan{Cluster: c}
	for k, fsync := range disks {
		l.lines = append(l.lines, c.SetLine(k+1, math.Inf(1), lanRoundTrip))
		err := cluster.WithSlowSyncs(fsync, func() error {
			_, err := c.Sh(fmt.Sprintln(cluster.EtcdFunctions+launch, k+1))
			return err
		})
		if err != nil {
			return err
		}
	}
	for _, addr := range c.EtcdAddrs(len(disks)) {
		if _, _, err := probe(openEtcd, addr); err != nil {
			return fmt.Errorf("%w\n%s", err, c.Logs())
		}
	}
	return do(l)
}

// withBothLANs is withLAN for doozerd and etcd.
func withBothLANs(r *report.Run, disks []time.Duration, do func(ours, theirs lan) error) error {
	return withLAN(r.Bins, "launchDoozerd", disks, func(ours lan) error {
		return withLAN(r.Bins, "launchEtcd", disks, func(theirs lan) error { return do(ours, theirs) })
	})
}

// withBaselineLAN is withBothLANs with another commit in place of etcd.
func withBaselineLAN(r *report.Run, disks []time.Duration, do func(ours, theirs lan) error) error {
	old, err := baselinePrograms()
	if err != nil {
		return err
	}
	return withLAN(r.Bins, "launchDoozerd", disks, func(ours lan) error {
		return withLAN(old, "launchDoozerd", disks, func(theirs lan) error { return do(ours, theirs) })
	})
}

// measureSlowDisks compares the latency of writes on disks whose fsync takes milliseconds.
func measureSlowDisks(r *report.Run) error {
	if !haveEtcd() {
		return nil
	}
	return errors.Join(
		withBothLANs(r, equalDisks(3, 5*time.Millisecond), func(ours, theirs lan) error {
			for _, clients := range []int{1, 16} {
				results, err := writeInTurns(clients, ours, theirs)
				if err != nil {
					return err
				}
				what := "median of a write, fsync 5 ms, " + counted(clients, "client")
				r.Add(report.Comparison{What: what, Unit: "ms", Ours: results[0].p50s, Theirs: results[1].p50s}.Figure())
			}
			return nil
		}),
		withBothLANs(r, append(equalDisks(2, 10*time.Millisecond), 100*time.Millisecond), func(ours, theirs lan) error {
			p90s, err := report.Interleave(fewRounds(), p90AtAll(openDoozer, ours.Addrs(3)), p90AtAll(openEtcd, theirs.EtcdAddrs(3)))
			if err != nil {
				return err
			}
			r.Add(report.Comparison{What: "p90 of a write, fsync 10, 10 and 100 ms", Unit: "ms", Ours: p90s[0], Theirs: p90s[1]}.Figure())
			return nil
		}))
}

func writeInTurns(clients int, ours, theirs lan) (turns, error) {
	return inTurns(clients,
		system{ours.Cluster, dialLibrary(openDoozer, cluster.BodySize, writes), ours.Addrs(3)},
		system{theirs.Cluster, dialLibrary(openEtcd, cluster.BodySize, writes), theirs.EtcdAddrs(3)})
}

// p90AtAll measures one write after the other, with the same number at each node. Clients that write as fast as they can
// would leave few samples of a slow node.
func p90AtAll(open opener, addrs []string) func() (float64, error) {
	const writesAtNode = 20
	return func() (float64, error) {
		var took []time.Duration
		for k, addr := range addrs {
			client, err := dialLibrary(open, cluster.BodySize, writes)(k, addr)
			if err != nil {
				return 0, err
			}
			defer client.Close()
			for range writesAtNode {
				began := time.Now()
				if err := client.Do(); err != nil {
					return 0, err
				}
				took = append(took, time.Since(began))
			}
		}
		slices.Sort(took)
		return milliseconds(took[len(took)*9/10]), nil
	}
}

// idleSpan is the time of a round. etcd's probes of its peers repeat within that time.
const idleSpan = 5 * time.Second

// measureIdle counts the bytes of all IP packets that the hosts of an idle cluster send.
func measureIdle(r *report.Run) error {
	if !haveControl(r) {
		return nil
	}
	withBoth := withBothLANs
	if *baseline != "" {
		withBoth = withBaselineLAN
	}
	for _, hosts := range []int{3, sevenHosts} {
		err := withBoth(r, equalDisks(hosts, time.Millisecond), func(ours, theirs lan) error {
			const gigabytesADay = float64(24*time.Hour/idleSpan) / 1e9
			traffic := report.Comparison{What: "idle traffic a day, " + counted(hosts, "host"), Unit: "GB"}
			time.Sleep(settleTime)
			for range fewRounds() {
				oursBefore, theirsBefore := sentOn(ours.lines), sentOn(theirs.lines)
				time.Sleep(idleSpan)
				traffic.Ours = append(traffic.Ours, gigabytesADay*float64(sentOn(ours.lines)-oursBefore))
				traffic.Theirs = append(traffic.Theirs, gigabytesADay*float64(sentOn(theirs.lines)-theirsBefore))
			}
			r.Add(traffic.Figure())
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}
