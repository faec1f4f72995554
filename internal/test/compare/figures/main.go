// Command figures measures whole clusters, each node on a host of its own, and prints tables in Markdown.
//
//	go run ./figures                                  all parts, in about two hours
//	go run ./figures -only faults,survey              some parts
//	go run ./figures -o ../../../doc/dev/performance.md  measures the rows of the document, and writes them into it
//	go run ./figures -profile DIR                     CPU profiles of three nodes under load
//
// All hosts are on one machine, so the nodes and the clients share its processors. Hosts are network namespaces if this
// process may make some. Otherwise they are addresses of the loopback interface, and no node can be cut off.
package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/ha/doozerd/internal/test/e2e/cluster"
	"github.com/ha/doozerd/internal/test/e2e/cluster/faults"
	"github.com/ha/doozerd/internal/test/e2e/report"
)

var parts = []report.Part{
	{Name: "zookeeper", Title: "Clusters: durable writes beside ZooKeeper", Measure: measureZooKeeper},
	{Name: "etcd", Title: "Clusters: three nodes beside three of etcd", Measure: measureEtcd},
	{Name: "etcdclients", Title: "Clusters: clients of etcd, at three nodes and at three of etcd", Measure: measureEtcdClients},
	{Name: "survey", Title: "Clusters: CPU time of three durable nodes through each interface, beside etcd", Measure: measureSurvey},
	{Name: "filling", Title: "Clusters: three durable nodes get 500,000 keys, beside etcd", Measure: measureFilling},
	{Name: "retained", Title: "The history of keys", Measure: measureRetained},
	{Name: "pauses", Title: "Clusters: the pause of writes when a host dies, beside etcd", Measure: measurePauses},
	{Name: "outages", Title: "Clusters: time until a write and a lock after an outage, beside etcd", Measure: measureOutages},
	{Name: "rolling", Title: "Clusters: writes of etcd's client during a rolling restart, beside etcd", Measure: measureRolling},
	{Name: "late", Title: "Clusters: writes while messages arrive late, beside etcd", Measure: measureLate},
	{Name: "restarts", Title: "Clusters: what a restart costs with much data, beside etcd", Measure: measureRestarts},
	{Name: "reloads", Title: "Clusters: what a restart costs with many keys, beside etcd", Measure: measureReloads},
	{Name: "baseline", Title: "Clusters: beside another commit", Measure: measureBaseline},
	{Name: "durable", Title: "Clusters: durable writes beside another commit", Measure: measureDurableBaseline},
	{Name: "commands", Title: "Clusters: time of commands at three durable nodes, beside etcdctl", Measure: measureCommands},
	{Name: "disks", Title: "Clusters: writes that wait for disks, beside etcd", Measure: measureDurable},
	{Name: "fsync", Title: "Clusters: writes on slow disks, beside etcd", Measure: measureSlowDisks},
	{Name: "idle", Title: "Clusters: traffic without clients, beside etcd", Measure: measureIdle},
	{Name: "bursts", Title: "Clusters: many clients write large values at once", Measure: measureBursts},
	{Name: "seven", Title: "Clusters: durable writes at seven hosts, beside etcd", Measure: measureSeven},
	{Name: "sites", Title: "Clusters: latency with 20 ms between the hosts, beside etcd", Measure: measureSites},
	{Name: "regions", Title: "Clusters: commands and occasional writes in three regions, beside etcd", Measure: measureRegions},
	{Name: "zones", Title: "Clusters: commands in three zones, also while a host is off, beside etcdctl", Measure: measureZones},
	{Name: "far", Title: "Clusters: what a distant voter costs the others, beside etcd", Measure: measureFarVoters},
	{Name: "thin", Title: "Clusters: what a voter behind a thin link costs the others, beside etcd", Measure: measureThinVoters},
	{Name: "third", Title: "Clusters: two near hosts and a slow third one, beside etcd", Measure: measureThirdHost},
	{Name: "large", Title: "Clusters: locks beside large writes on thin links, beside etcd", Measure: measureLargeWrites},
	{Name: "segment", Title: "Clusters: a new segment on slow volumes, beside etcd", Measure: measureSegment},
	{Name: "syncs", Title: "Clusters: a new segment on a disk with slow syncs", Measure: measureSlowSyncs},
	{Name: "healthy", Title: "Clusters: small and large writes beside another commit", Measure: measureHealthy},
	{Name: "faults", Title: "Clusters: what clients of the other nodes notice of a fault", Measure: measureFaults},
	{Name: "watchers", Title: "Clusters: what watchers at a node notice of its fault", Measure: measureWatchers},
	{Name: "failover", Title: "Clusters: what becomes of writes when their node fails, beside etcd", Measure: measureFailover},
	{Name: "fleet", Title: "Clusters: many clients with TLS at small nodes, beside etcd", Measure: measureFleet},
	{Name: "lines", Title: "Clusters: an empty host joins over a slow line", Measure: measureLines},
	{Name: "holders", Title: "Clusters: a program has a lock, and another one waits", Measure: measureHolders},
	{Name: "masters", Title: "Clusters: time from a fault of a master until the next one runs, beside etcdctl", Measure: measureMasters},
	{Name: "ttls", Title: "Clusters: masters with a short ttl while nodes fail, beside etcd", Measure: measureTTLs},
}

var chosenRows = flag.String("rows", "", "of the parts fleet, failover, survey and ttls, measure only the rows that match this regular expression")

// rounds is how often each figure is measured.
var rounds = 5

// fewRounds is for figures that take long.
func fewRounds() int { return (rounds + 1) / 2 }

func main() {
	flag.IntVar(&rounds, "rounds", rounds, "how often to measure each figure")
	if err := cluster.EnterNamespaces(); err != nil {
		fmt.Fprintln(os.Stderr, "figures:", err)
		os.Exit(1)
	}
	report.Main("figures", parts, profile)
}

// noWeb are the flags of nodes without a WebView.
const noWeb = "-w false"

// withCluster runs a cluster of voters while do runs. There is one more host.
func withCluster(r *report.Run, voters int, flags string, do func(*cluster.Cluster) error) error {
	c, err := cluster.New(r.Bins, cluster.Options{Hosts: voters + 1, Founders: voters, Flags: flags})
	if err != nil {
		return err
	}
	defer c.Close()
	if _, err = c.Sh("start $(seq $founders)\nvoting $(seq $founders)"); err == nil {
		err = do(c)
	}
	if err != nil {
		return fmt.Errorf("%w\n%s", err, c.Logs())
	}
	return nil
}

// counted returns a number with its noun.
func counted(n int, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprint(n, " ", noun)
}

func milliseconds(d time.Duration) float64 { return d.Seconds() * 1000 }

// stats are what was measured of a load.
type stats struct {
	rate      float64 // operations per second
	p50, p99  time.Duration
	processor time.Duration // of all nodes, for an operation
}

// measureLoad measures a load for a time, and ends it.
func measureLoad(c *cluster.Cluster, l *cluster.Load, span time.Duration) (s stats, err error) {
	time.Sleep(500 * time.Millisecond) // the first writes take longer
	before, err := processorTimes(c)
	if err != nil {
		return s, err
	}
	began := time.Now()
	time.Sleep(span)
	ended := time.Now()
	after, err := processorTimes(c)
	if err != nil {
		return s, err
	}
	var took []time.Duration
	for _, a := range l.End() {
		if a.At.After(began) && a.At.Before(ended) {
			took = append(took, a.Took)
		}
	}
	if len(took) == 0 {
		return s, errors.New("no answers")
	}
	slices.Sort(took)
	s = stats{rate: float64(len(took)) / ended.Sub(began).Seconds(), p50: took[len(took)/2], p99: took[len(took)*99/100]}
	for k := range after {
		s.processor += after[k] - before[k]
	}
	s.processor /= time.Duration(len(took))
	return s, nil
}

// withSite runs three voters, which can have faults, while do runs.
func withSite(r *report.Run, do func(*faults.Site) error) error {
	s, err := faults.StartSite(r.Bins, faults.Spec{Size: 3})
	if err != nil {
		return err
	}
	defer s.Close()
	if err := do(s); err != nil {
		return fmt.Errorf("%w\n%s", err, s.Cluster.Logs())
	}
	return nil
}

// A voterFault has a limit for the longest time without a write at the other voters. If a voter is silent, they wait for the
// fill delay.
type voterFault struct {
	faults.Fault
	limit  time.Duration
	settle time.Duration // until the next one
}

var voterFaults = []voterFault{
	{faults.Killed(faults.One).Named("killed"), 250 * time.Millisecond, 0},
	{faults.Frozen(faults.One).Named("stopped"), 150 * time.Millisecond, 0},
	// TCP sends less and less often to the host that was cut off, and continues only when it sends again.
	{faults.CutOff(faults.One).Named("cut off"), 150 * time.Millisecond, 4 * time.Second},
}

// measureFaults measures for how long clients of the other voters cannot write. Each voter is the target in turn, and a
// third of the clients use it.
func measureFaults(r *report.Run) error {
	return withSite(r, func(s *faults.Site) error {
		for _, f := range voterFaults {
			if !f.IsPossible(s) {
				continue
			}
			for _, clients := range []int{1, 64} {
				when := fmt.Sprintf(", a voter is %s, %s", f.Name, counted(clients, "client"))
				if !r.Wants(when) {
					continue
				}
				var gaps, slowest []float64
				for k := range rounds {
					gap, slow, err := f.measure(s, clients, k%3+1)
					if err != nil {
						return fmt.Errorf("%s: %w", f.Name, err)
					}
					gaps, slowest = append(gaps, milliseconds(gap)), append(slowest, milliseconds(slow))
				}
				r.Add(report.Plain("longest time without a write"+when, "%s", report.Spread(gaps, "ms")).EachAtMost(milliseconds(f.limit), "ms", gaps))
				r.Add(report.Plain("slowest write"+when, "%s", report.Spread(slowest, "ms")))
			}
		}
		return nil
	})
}

// measure lets the fault happen to a target. It returns the longest time without a write at the others, and the slowest
// write.
func (f voterFault) measure(s *faults.Site, clients, target int) (gap, slowest time.Duration, err error) {
	c := s.Cluster
	others := slices.DeleteFunc(cluster.UpTo(3), func(n int) bool { return n == target })
	l, err := c.NewLoad(max(1, clients*2/3), others...)
	if err != nil {
		return 0, 0, err
	}
	atTarget, err := c.NewLoad(clients/3, target)
	if err != nil {
		return 0, 0, err
	}
	time.Sleep(time.Second)
	began := time.Now()
	if err := f.Inject(s, []int{target}); err != nil {
		return 0, 0, err
	}
	time.Sleep(2 * time.Second)
	last, ended := began, time.Now()
	for _, a := range l.End() {
		if a.At.After(began) {
			gap, last = max(gap, a.At.Sub(last)), a.At
			slowest = max(slowest, a.Took)
		}
	}
	gap = max(gap, ended.Sub(last))
	err = faults.Steps(f.Heal, faults.Healthy, faults.Wait(f.settle))(s, []int{target})
	atTarget.End()
	return gap, slowest, err
}

// loggedAt returns when the last process on host n logged a line with that text.
func loggedAt(c *cluster.Cluster, n int, text string) (time.Time, error) {
	for _, line := range slices.Backward(strings.Split(c.Log(n), "\n")) {
		if strings.Contains(line, text) {
			at, _, _ := strings.Cut(strings.TrimPrefix(line, "time="), " ")
			return time.Parse(time.RFC3339Nano, at)
		}
	}
	return time.Time{}, fmt.Errorf("host %d has not logged %s", n, text)
}

func processorTimes(c *cluster.Cluster) (all []time.Duration, err error) {
	for _, n := range c.Running() {
		u, err := c.Usage(n)
		if err != nil {
			return nil, err
		}
		all = append(all, u.Processor)
	}
	return all, nil
}

// profile writes a CPU profile of each of three nodes under load.
func profile(r *report.Run, dir string) error {
	if !cluster.HaveHosts() {
		return errors.New("profiles need network namespaces, which this process cannot make")
	}
	return withCluster(r, 3, "-w :8080 -web-pprof", func(c *cluster.Cluster) error {
		l, err := c.NewLoad(manyClients, cluster.UpTo(3)...)
		if err != nil {
			return err
		}
		failed := make(chan error)
		for n, addr := range c.Addrs(3) {
			host, _, _ := strings.Cut(addr, ":")
			go func() {
				failed <- report.Profile("http://"+host+":8080/", filepath.Join(dir, fmt.Sprintf("node%d.prof", n+1)), 10*time.Second)
			}()
		}
		err = errors.Join(<-failed, <-failed, <-failed)
		fmt.Printf("%d writes\n", len(l.End()))
		return err
	})
}
