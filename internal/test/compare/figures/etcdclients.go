package main

import (
	"fmt"

	"github.com/ha/doozerd/internal/test/e2e/cluster"
	"github.com/ha/doozerd/internal/test/e2e/report"
)

// withBothForEtcdClients runs three nodes of doozerd -etcd and three of etcd while do runs. Both keep their data in memory.
func withBothForEtcdClients(r *report.Run, do func(ours, theirs *cluster.Cluster) error) error {
	if !haveEtcd() {
		return nil
	}
	c, err := cluster.StartForEtcdClients(r.Bins, cluster.Options{Hosts: 3, Flags: noWeb}, false)
	if err != nil {
		return err
	}
	defer c.Close()
	e, remove, err := startEtcd(r, 3, "/dev/shm", "--unsafe-no-fsync")
	if err != nil {
		return err
	}
	defer remove()
	if err := do(c, e); err != nil {
		return fmt.Errorf("%w\n%s\n%s", err, c.Logs(), e.Logs())
	}
	return nil
}

// measureEtcdClients compares the rates of both through etcd's client library.
func measureEtcdClients(r *report.Run) error {
	return withBothForEtcdClients(r, func(c, e *cluster.Cluster) error {
		for _, load := range []struct {
			name    string
			clients int
			do      func(*libraryClient) error
		}{{"writes in memory", manyClients, writes}, {"writes in memory", 1, writes}, {"linearizable reads", manyClients, linearizableReads}} {
			what := load.name + ", " + counted(load.clients, "client") + " of etcd"
			if !r.Wants(what) {
				continue
			}
			dial := dialLibrary(openEtcd, cluster.BodySize, load.do)
			results, err := inTurns(load.clients, system{c, dial, c.EtcdAddrs(3)}, system{e, dial, e.EtcdAddrs(3)})
			if err != nil {
				return err
			}
			r.Add(results.rates(what).AtLeast(1))
			r.Add(results.cpu("CPU time of " + what).Figure())
		}
		return nil
	})
}
