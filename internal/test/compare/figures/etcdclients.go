package main

import (
	"errors"
	"fmt"
	"time"

	"github.com/ha/doozerd/internal/test/e2e/cluster"
	"github.com/ha/doozerd/internal/test/e2e/report"
)

// measureEtcdClients compares three nodes of doozerd with three of etcd. Both are used through etcd's client library.
func measureEtcdClients(r *report.Run) error {
	if _, err := etcdVersion(); err != nil {
		fmt.Println(err)
		return nil
	}
	c, err := cluster.New(r.Bins, cluster.Options{Hosts: 3, Flags: noWeb})
	if err != nil {
		return err
	}
	defer c.Close()
	if _, err := c.Sh(cluster.EtcdFunctions + "serve 1 2 3"); err != nil {
		return fmt.Errorf("%w\n%s", err, c.Logs())
	}
	e, remove, err := startEtcd(r, 3, "/dev/shm", "--unsafe-no-fsync")
	if err != nil {
		return err
	}
	defer remove()
	var errs []error
	for _, load := range []struct {
		name    string
		clients int
		do      func(*libraryClient) error
	}{{"write", 1, writes}, {"write", manyClients, writes}, {"write", 256, writes}, {"linearizable read", manyClients, linearizableReads}} {
		errs = append(errs, compareServers(r, c, e, load.name, load.clients, load.do))
	}
	return errors.Join(errs...)
}

// compareServers adds the ratios of doozerd's figures to etcd's for one load.
func compareServers(r *report.Run, c, e *cluster.Cluster, name string, clients int, do func(*libraryClient) error) error {
	dial := dialLibrary(openEtcd, cluster.BodySize, do)
	results, err := inTurns(clients, system{c, dial, c.EtcdAddrs(3)}, system{e, dial, e.EtcdAddrs(3)})
	if err != nil {
		return fmt.Errorf("%w\n%s\n%s", err, c.Logs(), e.Logs())
	}
	by := ", to etcd's, by etcd's client library, " + counted(clients, "client")
	ratio, detail := rateRatio(results)
	r.Add(report.AtLeast(name+"s per second"+by, 1, ratio, "%.2f", detail))
	ours, theirs := results[0].processors, results[1].processors
	r.Add(report.Plain("processor time of all nodes for a "+name+by, "%.2f (%v to %v)", report.Ratio(ours, theirs),
		round(time.Duration(report.Median(ours))), round(time.Duration(report.Median(theirs)))))
	return nil
}
