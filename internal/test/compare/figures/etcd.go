package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"

	"github.com/ha/doozerd/internal/test/e2e/cluster"
	"github.com/ha/doozerd/internal/test/e2e/report"
)

func etcdVersion() (string, error) {
	out, err := exec.Command("etcd", "--version").Output()
	if err != nil {
		return "", fmt.Errorf("no etcd here (make etcd builds it into bin/etcd): %w", err)
	}
	first, _, _ := strings.Cut(string(out), "\n")
	return strings.TrimPrefix(first, "etcd Version: "), nil
}

// haveEtcd prints the version of etcd, or that there is none. The other parts do not need it.
func haveEtcd() bool {
	version, err := etcdVersion()
	if err != nil {
		fmt.Println(err)
		return false
	}
	fmt.Println("etcd", version)
	return true
}

const manyClients = 64

// measureEtcd compares three nodes of doozerd with three of etcd. They are measured in turns, and each is used through its own
// client library.
func measureEtcd(r *report.Run) error {
	if !haveEtcd() {
		return nil
	}
	return withCluster(r, 3, noWeb, func(c *cluster.Cluster) error {
		// Their data is in memory, and they do not wait for a disk, because doozerd writes to none.
		e, remove, err := startEtcd(r, 3, "/dev/shm", "--unsafe-no-fsync")
		if err != nil {
			return err
		}
		defer remove()
		for _, clients := range []int{manyClients, 1} {
			if !r.Wants("in memory, " + counted(clients, "client")) {
				continue
			}
			if err := compare(r, c, e, clients); err != nil {
				return fmt.Errorf("%w\n%s", err, e.Logs())
			}
		}
		ratio := func(what string, goal float64, size int, do func(*libraryClient) error) error {
			return compareRates(r, what, goal, manyClients, system{c, dialLibrary(openDoozer, size, do), c.Addrs(3)}, system{e, dialLibrary(openEtcd, size, do), e.EtcdAddrs(3)})
		}
		return errors.Join(
			ratio("writes of 4096 bytes, 64 clients", 1, 4096, writes),
			ratio("linearizable reads, 64 clients", 4, cluster.BodySize, linearizableReads),
			ratio("local reads, 64 clients", 1, cluster.BodySize, reads),
			compareWatches(r, 1, watched{c, openDoozer, c.Addrs(3)}, watched{e, openEtcd, e.EtcdAddrs(3)}))
	})
}

// compare adds the ratios of doozerd's writes to etcd's.
func compare(r *report.Run, c, e *cluster.Cluster, clients int) error {
	results, err := inTurns(clients, system{c, dialLibrary(openDoozer, cluster.BodySize, writes), c.Addrs(3)}, system{e, dialLibrary(openEtcd, cluster.BodySize, writes), e.EtcdAddrs(3)})
	if err != nil {
		return err
	}
	by, goal := ", "+counted(clients, "client"), 0.0
	if clients == manyClients {
		goal = 4
	}
	r.Add(results.rates("writes in memory" + by).AtLeast(goal))
	r.Add(report.Comparison{What: "median of a write in memory" + by, Unit: "ms", Ours: results[0].p50s, Theirs: results[1].p50s}.Figure())
	r.Add(report.Comparison{What: "99th percentile of a write in memory" + by, Unit: "ms", Ours: results[0].p99s, Theirs: results[1].p99s}.Figure())
	r.Add(results.cpu("CPU time of a write" + by).Figure())
	return nil
}

// startEtcd starts a cluster of etcd on the first three hosts, with its data below a directory. It also returns a function that
// removes it. Each of env sets a variable of cluster.EtcdFunctions.
func startEtcd(r *report.Run, hosts int, below, fsync string, env ...string) (c *cluster.Cluster, remove func(), err error) {
	data, err := os.MkdirTemp(below, "doozer-figures-")
	if err != nil {
		return nil, nil, err
	}
	c, err = cluster.New(r.Bins, cluster.Options{Hosts: hosts, Founders: 3, Env: append(env, "data="+data, "fsync="+fsync)})
	if err != nil {
		return nil, nil, errors.Join(err, os.RemoveAll(data))
	}
	remove = func() {
		c.Close()
		os.RemoveAll(data)
	}
	if _, err := c.Sh(cluster.EtcdFunctions + "startEtcd 1 2 3"); err != nil {
		err = fmt.Errorf("%w\n%s", err, c.Logs())
		remove()
		return nil, nil, err
	}
	return c, remove, nil
}
