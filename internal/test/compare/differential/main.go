// Command differential sends the same random requests to etcd and to doozerd, and compares all answers.
//
//	go run ./differential                        100,000 requests, to one new etcd and three new nodes of doozerd
//	go run ./differential -seed 7 -requests 500  repeats the beginning of a run; -v prints each request
//
// The requests are ranges, puts, deletes, nested transactions, leases, watches and compactions, valid or not. Errors must have the same
// code and text. Revisions are counted from the start of the run. normal.go lists what is not compared.
// headers.go then compares what the headers of the JSON interface do.
//
// It knows only etcd's protocol, and must not share code with the server. It needs the etcd of make etcd in PATH.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/ha/doozerd/internal/test/e2e"
	"github.com/ha/doozerd/internal/test/e2e/cluster"
)

type options struct {
	requests int
	seed     uint64
	nodes    int
	durable  bool
	twin     bool // a second etcd takes the place of doozerd
	trace    io.Writer
}

func main() {
	var o options
	flag.IntVar(&o.requests, "requests", 100_000, "how many to compare")
	flag.Uint64Var(&o.seed, "seed", uint64(time.Now().UnixNano()), "of the random choices")
	flag.IntVar(&o.nodes, "nodes", 3, "of doozerd")
	flag.BoolVar(&o.durable, "durable", false, "run doozerd with -journal and -durable")
	flag.BoolVar(&o.twin, "twin", false, "compare etcd with a second etcd, to see whether a difference is one of timing")
	verbose := flag.Bool("v", false, "print each request")
	flag.Parse()
	if *verbose {
		o.trace = os.Stdout
	}
	cluster.Main("differential", func(bins e2e.Binaries) error {
		fmt.Println("seed", o.seed)
		counts, err := run(context.Background(), bins, o)
		fmt.Print(counts)
		return err
	})
}

// run starts both stores and compares them.
func run(ctx context.Context, bins e2e.Binaries, o options) (tally, error) {
	reference, err := cluster.StartEtcd(bins, 1)
	if err != nil {
		return nil, err
	}
	defer reference.Close()
	subject, err := startSubject(bins, o)
	if err != nil {
		return nil, err
	}
	defer subject.Close()
	counts, err := compare(ctx, reference.EtcdAddrs(1), subject.EtcdAddrs(subject.Hosts), o)
	err = errors.Join(err, subject.Complaints())
	if err != nil || o.twin {
		return counts, err
	}
	return counts, compareHeaders(ctx, bins, counts)
}

func startSubject(bins e2e.Binaries, o options) (*cluster.Cluster, error) {
	if o.twin {
		return cluster.StartEtcd(bins, 1)
	}
	return cluster.StartForEtcdClients(bins, cluster.Options{Hosts: o.nodes, MustRun: true, Flags: "-w false"}, o.durable)
}
