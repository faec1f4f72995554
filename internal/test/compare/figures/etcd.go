package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"time"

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

const manyClients = 64

// measureEtcd compares three nodes of doozerd with three of etcd. They are measured in turns, and each is used through its own
// client library.
func measureEtcd(r *report.Run) error {
	version, err := etcdVersion()
	if err != nil {
		fmt.Println(err) // the other parts do not need it
		return nil
	}
	fmt.Println("etcd", version)
	return withCluster(r, 3, noWeb, func(c *cluster.Cluster) error {
		// Their data is in memory, and they do not wait for a disk, because doozerd writes to none.
		e, remove, err := startEtcd(r, 3, "/dev/shm", "--unsafe-no-fsync")
		if err != nil {
			return err
		}
		defer remove()
		for _, clients := range []int{manyClients, 1, 256} {
			if err := compare(r, c, e, clients); err != nil {
				return fmt.Errorf("%w\n%s", err, e.Logs())
			}
		}
		ratio := func(what string, goal float64, size int, do func(*libraryClient) error) error {
			return compareRates(r, what, goal, manyClients, system{c, dialLibrary(openDoozer, size, do), c.Addrs(3)}, system{e, dialLibrary(openEtcd, size, do), e.EtcdAddrs(3)})
		}
		return errors.Join(
			ratio("writes per second, to etcd's, 3 nodes, 64 clients, 4096 bytes", 1, 4096, writes),
			ratio("linearizable reads per second, to etcd's, 3 nodes, 64 clients", 4, cluster.BodySize, linearizableReads),
			ratio("reads per second, to etcd's, 3 nodes, 64 clients", 1, cluster.BodySize, reads),
			compareWatches(r, "etcd's", watched{c, openDoozer, c.Addrs(3)}, watched{e, openEtcd, e.EtcdAddrs(3)}))
	})
}

// compare adds the ratios of doozerd's writes to etcd's.
func compare(r *report.Run, c, e *cluster.Cluster, clients int) error {
	results, err := inTurns(clients, system{c, dialLibrary(openDoozer, cluster.BodySize, writes), c.Addrs(3)}, system{e, dialLibrary(openEtcd, cluster.BodySize, writes), e.EtcdAddrs(3)})
	if err != nil {
		return err
	}
	ours, theirs := results[0], results[1]
	what := fmt.Sprintf(", to etcd's, 3 nodes, %s", counted(clients, "client"))
	ratio, detail := rateRatio(results)
	if clients == manyClients {
		r.Add(report.AtLeast("writes per second"+what, 4, ratio, "%.2f", detail))
	} else {
		r.Add(report.Plain("writes per second"+what, "%.2f%s", ratio, detail))
	}
	if clients == 1 {
		r.Add(report.AtMost("p50 of a write, 3 nodes, 1 client", 500*time.Microsecond, time.Duration(report.Median(ours.p50s)), "%v", ""))
	}
	for _, f := range []struct {
		what         string
		ours, theirs []float64
	}{
		{"p50", ours.p50s, theirs.p50s}, {"p99", ours.p99s, theirs.p99s},
		{"processor time of all nodes for a write", ours.processors, theirs.processors},
	} {
		r.Add(report.Plain(f.what+what, "%.2f (%v to %v)", report.Ratio(f.ours, f.theirs),
			round(time.Duration(report.Median(f.ours))), round(time.Duration(report.Median(f.theirs)))))
	}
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
