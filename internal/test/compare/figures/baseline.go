package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os/exec"
	"path/filepath"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/ha/doozerd/internal/test/e2e"
	"github.com/ha/doozerd/internal/test/e2e/cluster"
	"github.com/ha/doozerd/internal/test/e2e/report"
)

var baseline = flag.String("baseline", "", "directory with doozerd and doozer of another commit, for the parts that compare with one")

func baselinePrograms() (e2e.Binaries, error) {
	dir, err := filepath.Abs(*baseline)
	return e2e.Binaries{Doozerd: filepath.Join(dir, "doozerd"), Doozer: filepath.Join(dir, "doozer")}, err
}

// clientsOf returns a program of this module that has the same Go client as bins. make builds those of the baseline.
func clientsOf(bins e2e.Binaries, name string) string {
	return filepath.Join(filepath.Dir(bins.Doozer), name)
}

// buildClients builds such a program for this commit.
func buildClients(bins e2e.Binaries, name string) error {
	build := exec.Command("go", "build", "-o", clientsOf(bins, name), "github.com/ha/doozerd/internal/test/compare/"+name)
	if out, err := build.CombinedOutput(); err != nil {
		return fmt.Errorf("%w\n%s", err, out)
	}
	return nil
}

// haveControl prints what a part compares with: the baseline if there is one, or else etcd. It returns false if both
// are missing. The document has a column only for etcd.
func haveControl(r *report.Run) bool {
	if *baseline == "" {
		return haveEtcd()
	}
	r.PrintOnly("the baseline takes the place of etcd, so no document gets these figures")
	return true
}

// measureBaseline shows what a change costs native clients.
func measureBaseline(r *report.Run) error {
	if *baseline == "" {
		fmt.Println("no other commit to compare with: make figures BASELINE=COMMIT builds one")
		return nil
	}
	bins, err := baselinePrograms()
	if err != nil {
		return err
	}
	old := &report.Run{Bins: bins}
	return withCluster(r, 3, noWeb, func(ours *cluster.Cluster) error {
		return withCluster(old, 3, noWeb, func(theirs *cluster.Cluster) error {
			for _, load := range []struct {
				name string
				do   func(*libraryClient) error
			}{{"write", writes}, {"read", reads}, {"linearizable read", linearizableReads}} {
				dial := dialLibrary(openDoozer, cluster.BodySize, load.do)
				results, err := inTurns(manyClients, system{ours, dial, ours.Addrs(3)}, system{theirs, dial, theirs.Addrs(3)})
				if err != nil {
					return err
				}
				r.Add(results.rates(load.name + "s, 64 clients").AtLeast(0.9))
				r.Add(results.cpu("CPU time of a " + load.name).Figure())
			}
			return compareWatches(r, 0.9,
				watched{ours, openDoozer, ours.Addrs(3)}, watched{theirs, openDoozer, theirs.Addrs(3)})
		})
	})
}

// measureDurableBaseline shows what a change costs durable writes.
func measureDurableBaseline(r *report.Run) error {
	if *baseline == "" {
		return nil // the part baseline says why
	}
	old, err := baselinePrograms()
	if err != nil {
		return err
	}
	return withDurable(r.Bins, 0, func(c *cluster.Cluster) error {
		return withDurable(old, 0, func(former *cluster.Cluster) error {
			dial := dialLibrary(openDoozer, cluster.BodySize, writes)
			ours, theirs := system{c, dial, c.Addrs(3)}, system{former, dial, former.Addrs(3)}
			return errors.Join(
				compareRates(r, "durable writes, 1 client", 0.95, 1, ours, theirs),
				compareRates(r, "durable writes, 64 clients", 0.95, manyClients, ours, theirs),
				compareBesideExports(r, ours, theirs))
		})
	})
}

// compareBesideExports compares the writes of one client while its node serves one export after the other.
func compareBesideExports(r *report.Run, systems ...system) error {
	var measurements []func() (float64, error)
	for _, s := range systems {
		if err := s.FillWith(context.Background(), "/many", 30_000, make([]byte, cluster.BodySize)); err != nil {
			return err
		}
		measurements = append(measurements, func() (float64, error) { return p99BesideExports(r, s) })
	}
	p99s, err := report.Interleave(rounds, measurements...)
	if err == nil {
		r.Add(report.Comparison{What: "p99 of a write beside exports of 30,000 files", Unit: "ms", Ours: p99s[0], Theirs: p99s[1]}.Figure())
	}
	return err
}

func p99BesideExports(r *report.Run, s system) (float64, error) {
	l, err := cluster.BeginLoad(s.dial, 1, s.Addr(1))
	if err != nil {
		return 0, err
	}
	var isOver atomic.Bool
	var exports errgroup.Group
	exports.Go(func() (err error) {
		for err == nil && !isOver.Load() {
			export := exec.Command(r.Bins.Doozer, "-a", s.Addr(1), "export", "-json", "/many")
			export.Env = e2e.Environ()
			err = export.Run()
		}
		return err
	})
	result, err := measureLoad(s.Cluster, l, turnSpan)
	isOver.Store(true)
	return milliseconds(result.p99), errors.Join(err, exports.Wait())
}
