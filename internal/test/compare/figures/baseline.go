package main

import (
	"flag"
	"fmt"
	"path/filepath"

	"github.com/ha/doozerd/internal/test/e2e"
	"github.com/ha/doozerd/internal/test/e2e/cluster"
	"github.com/ha/doozerd/internal/test/e2e/report"
)

var baseline = flag.String("baseline", "", "directory with doozerd and doozer of another commit, for the parts that compare with one")

func baselinePrograms() (e2e.Binaries, error) {
	dir, err := filepath.Abs(*baseline)
	return e2e.Binaries{Doozerd: filepath.Join(dir, "doozerd"), Doozer: filepath.Join(dir, "doozer")}, err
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
