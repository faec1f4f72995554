package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/ha/doozerd/internal/test/e2e"
	"github.com/ha/doozerd/internal/test/e2e/cluster"
	"github.com/ha/doozerd/internal/test/e2e/report"
)

// natsFunctions has a function that starts NATS on hosts 1 to N, and returns when all of them know the leader of JetStream. It
// needs the directory $data.
const natsFunctions = `
startNATS() {
	local n routes=
	for n in $(seq "$1"); do routes=$routes,nats://$net.$n:6222; done
	for n in $(seq "$1"); do
		touch "$dir/log.$n"
		echo 0 >"$dir/from.$n"
		$(host $n) nats-server --name $n --addr $net.$n --port 4222 --jetstream --store_dir "$data/$n" \
			--cluster_name figures --cluster nats://$net.$n:6222 --routes "${routes#,}" >>"$dir/log.$n" 2>&1 </dev/null &
		echo $! >"$dir/pid.$n"
	done
	for n in $(seq "$1"); do logs $n 'new .*metadata leader'; done
}
`

// measureNATS compares doozerd with a key-value bucket of NATS JetStream. Each has as many replicas as nodes, all in memory, and is
// used through its own client library.
func measureNATS(r *report.Run) error {
	version, err := exec.Command("nats-server", "--version").Output()
	if err != nil {
		fmt.Println("no nats-server here (make nats builds it):", err) // the other parts do not need it
		return nil
	}
	fmt.Print(string(version))
	for _, nodes := range []int{3, 5} {
		err := withCluster(r, nodes, noWeb, func(c *cluster.Cluster) error {
			n, remove, err := startNATS(r, nodes)
			if err != nil {
				return err
			}
			defer remove()
			for _, l := range natsLoads {
				if l.nodes == nodes {
					err = errors.Join(err, l.compare(r, c, n))
				}
			}
			if nodes == 3 {
				err = errors.Join(err, compareRates(r, "local reads beside NATS, 3 nodes, 64 clients", 1, manyClients,
					system{c, dialLibrary(openDoozer, cluster.BodySize, reads), c.Addrs(3)},
					system{n, dialLibrary(openNATS, cluster.BodySize, reads), natsAddrs(n, 3)}))
				err = errors.Join(err, compareWatches(r, watched{c, openDoozer, c.Addrs(3)}, watched{n, openNATS, natsAddrs(n, 3)}))
			}
			if err != nil {
				err = fmt.Errorf("%w\n%s", err, n.Logs())
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// natsLoad is a load in which doozerd is compared with NATS.
type natsLoad struct {
	nodes, clients, size int
	goal                 float64 // 0: none
}

var natsLoads = []natsLoad{
	{nodes: 3, clients: manyClients, size: cluster.BodySize, goal: 2},
	{nodes: 3, clients: 1, size: cluster.BodySize},
	{nodes: 3, clients: 256, size: cluster.BodySize},
	{nodes: 3, clients: manyClients, size: 4096, goal: 1.5},
	{nodes: 5, clients: manyClients, size: cluster.BodySize, goal: 1.5},
	{nodes: 5, clients: 1, size: cluster.BodySize},
}

func (l natsLoad) compare(r *report.Run, c, n *cluster.Cluster) error {
	what := fmt.Sprintf("writes in memory beside NATS, %d nodes, %s", l.nodes, counted(l.clients, "client"))
	if l.size != cluster.BodySize {
		what += fmt.Sprintf(", %d bytes", l.size)
	}
	return compareRates(r, what, l.goal, l.clients,
		system{c, dialLibrary(openDoozer, l.size, writes), c.Addrs(l.nodes)},
		system{n, dialLibrary(openNATS, l.size, writes), natsAddrs(n, l.nodes)})
}

const natsBucket = "load"

// startNATS starts a cluster of NATS with a bucket that has a replica on each node. It also returns a function that removes it.
func startNATS(r *report.Run, nodes int) (c *cluster.Cluster, remove func(), err error) {
	data, err := os.MkdirTemp("/dev/shm", "doozer-figures-")
	if err != nil {
		return nil, nil, err
	}
	c, err = cluster.New(r.Bins, cluster.Options{Hosts: nodes, Env: []string{"data=" + data}})
	if err != nil {
		return nil, nil, errors.Join(err, os.RemoveAll(data))
	}
	remove = func() {
		c.Close()
		os.RemoveAll(data)
	}
	if _, err = c.Sh(natsFunctions + fmt.Sprint("startNATS ", nodes)); err == nil {
		err = createBucket(natsAddrs(c, 1)[0], nodes)
	}
	if err != nil {
		err = fmt.Errorf("%w\n%s", err, c.Logs())
		remove()
		return nil, nil, err
	}
	return c, remove, nil
}

func natsAddrs(c *cluster.Cluster, nodes int) (addrs []string) {
	for _, addr := range c.Addrs(nodes) {
		host, _, _ := strings.Cut(addr, ":")
		addrs = append(addrs, net.JoinHostPort(host, "4222"))
	}
	return addrs
}

// createBucket repeats the request until the leader knows enough nodes for all replicas.
func createBucket(addr string, replicas int) error {
	conn, js, err := connectNATS(addr)
	if err != nil {
		return err
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(context.Background(), e2e.Patience)
	defer cancel()
	again := time.NewTicker(50 * time.Millisecond)
	defer again.Stop()
	for {
		_, err := js.CreateKeyValue(ctx, jetstream.KeyValueConfig{Bucket: natsBucket, Storage: jetstream.MemoryStorage, Replicas: replicas})
		if err == nil {
			return nil
		}
		select {
		case <-again.C:
		case <-ctx.Done():
			return fmt.Errorf("NATS makes no bucket: %w", err)
		}
	}
}
