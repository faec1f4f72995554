package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"os"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/ha/doozerd/internal/test/e2e"
	"github.com/ha/doozerd/internal/test/e2e/cluster"
	"github.com/ha/doozerd/internal/test/e2e/report"
)

// This file compares durable writes with those of ZooKeeper.

// zooKeeperJar belongs to Debian's package zookeeper.
const zooKeeperJar = "/usr/share/java/zookeeper.jar"

// zooKeeperWarmUp is for Java's compiler. After a few seconds, ZooKeeper has only half of its speed.
const zooKeeperWarmUp = 150 * time.Second

// launchZooKeeper starts a server on a host. ZooKeeper limits the connections of each client address, and all clients have one.
const launchZooKeeper = `
launchZooKeeper() {
	local k home=$dir/zookeeper.$1
	mkdir "$home"
	echo "$1" >"$home/myid"
	printf '%s\n' tickTime=2000 initLimit=10 syncLimit=5 maxClientCnxns=0 admin.enableServer=false "dataDir=$home" \
		"clientPortAddress=$net.$1" clientPort=2181 >"$home/zoo.cfg"
	for k in $(seq "$founders"); do echo "server.$k=$net.$k:2888:3888"; done >>"$home/zoo.cfg"
	$(host $1) java -cp ` + zooKeeperJar + ` org.apache.zookeeper.server.quorum.QuorumPeerMain "$home/zoo.cfg" \
		>>"$dir/log.$1" 2>&1 </dev/null &
	echo $! >"$dir/pid.$1"
}
`

// A disk starts servers so that their syncs have its latency.
type disk struct {
	name  string
	start func(launch func() error) error
}

var comparedDisks = []disk{
	{"a fast disk", func(launch func() error) error { return launch() }},
	{"fsync 5 ms", func(launch func() error) error { return cluster.WithSlowSyncs(5*time.Millisecond, launch) }},
}

func measureZooKeeper(r *report.Run) error {
	if _, err := os.Stat(zooKeeperJar); err != nil {
		fmt.Println("no ZooKeeper here (Debian's package zookeeper has it):", err)
		return nil
	}
	for _, d := range comparedDisks {
		err := d.withServers(r, "launchDoozerd", func(ours *cluster.Cluster) error {
			return d.withServers(r, "launchZooKeeper", func(theirs *cluster.Cluster) error {
				return d.compare(r,
					system{ours, dialLibrary(openDoozer, cluster.BodySize, writes), ours.Addrs(servers)},
					system{theirs, dialLibrary(openZooKeeper, cluster.BodySize, writes), zooKeeperAddrs(theirs)})
			})
		})
		if err != nil {
			return fmt.Errorf("%s: %w", d.name, err)
		}
	}
	return nil
}

// withServers runs a durable cluster while do runs. launch is the shell function that starts a host.
func (d disk) withServers(r *report.Run, launch string, do func(*cluster.Cluster) error) error {
	c, err := cluster.New(r.Bins, cluster.Options{Hosts: servers, Flags: noWeb, Env: []string{"durable=1"}})
	if err != nil {
		return err
	}
	defer c.Close()
	for _, n := range cluster.UpTo(servers) {
		err := d.start(func() error {
			_, err := c.Sh(fmt.Sprintln(cluster.EtcdFunctions+launchZooKeeper+launch, n))
			return err
		})
		if err != nil {
			return err
		}
	}
	if err := do(c); err != nil {
		return fmt.Errorf("%w\n%s", err, c.Logs())
	}
	return nil
}

func (d disk) compare(r *report.Run, ours, theirs system) error {
	if err := warmUp(theirs, zooKeeperWarmUp); err != nil {
		return err
	}
	if err := warmUp(ours, zooKeeperWarmUp/10); err != nil { // it fills the history, which takes memory
		return err
	}
	for _, clients := range []int{1, manyClients} {
		if err := compareRates(r, "writes, "+d.name+", "+counted(clients, "client"), 0, clients, ours, theirs); err != nil {
			return err
		}
	}
	oursResident, oursErr := residentMegabytes(ours.Cluster)
	theirsResident, theirsErr := residentMegabytes(theirs.Cluster)
	if err := errors.Join(oursErr, theirsErr); err != nil {
		return err
	}
	r.Add(report.Comparison{What: "resident memory of a node, " + d.name, Unit: "MB", Ours: oursResident, Theirs: theirsResident}.Figure())
	return nil
}

// warmUp waits until each server takes writes, and then lets many clients write for a time.
func warmUp(s system, span time.Duration) error {
	giveUp := time.Now().Add(e2e.Patience)
	l, err := cluster.BeginLoad(s.dial, manyClients, s.addrs...)
	for err != nil && time.Now().Before(giveUp) {
		time.Sleep(time.Second)
		l, err = cluster.BeginLoad(s.dial, manyClients, s.addrs...)
	}
	if err == nil {
		_, err = measureLoad(s.Cluster, l, span)
	}
	return err
}

// residentMegabytes returns the resident memory of each node.
func residentMegabytes(c *cluster.Cluster) (all []float64, err error) {
	for _, n := range cluster.UpTo(servers) {
		u, err := c.Usage(n)
		if err != nil {
			return nil, err
		}
		all = append(all, float64(u.Resident)/1e6)
	}
	return all, nil
}

func zooKeeperAddrs(c *cluster.Cluster) (addrs []string) {
	for _, addr := range c.Addrs(servers) {
		host, _, _ := net.SplitHostPort(addr) // it is one of ours
		addrs = append(addrs, net.JoinHostPort(host, "2181"))
	}
	return addrs
}

// openZooKeeper returns a connection that can only write.
func openZooKeeper(_ context.Context, addr string) (connection, error) {
	c, _, err := zk.Connect([]string{addr}, ttl, zk.WithLogger(log.New(io.Discard, "", 0)))
	if err != nil {
		return connection{}, err
	}
	return connection{
		set: func(ctx context.Context, key string, value []byte) error {
			if err := ctx.Err(); err != nil {
				return err
			}
			const anyVersion = -1
			_, err := c.Set("/"+key, value, anyVersion)
			if errors.Is(err, zk.ErrNoNode) {
				_, err = c.Create("/"+key, value, 0, zk.WorldACL(zk.PermAll))
			}
			return err
		},
		close: c.Close,
	}, nil
}
