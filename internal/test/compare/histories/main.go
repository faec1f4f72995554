// Command histories checks what clients of etcd see while the nodes of a cluster are killed, stopped and cut off.
//
//	go run ./histories                   100,000 operations
//	go run ./histories -operations 5000  fewer
//	go run ./histories -durable          with journals; two or all nodes are killed at once, too
//
// The clients read, write and delete two keys at a time, alone and in transactions, with and without leases. Some know all nodes, and
// some only one, also while that is cut off. Every answer must fit into one order of all operations, and a watch must see each write.
// After an interrupt, it checks what was answered until then.
package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"time"

	"github.com/ha/doozerd/internal/test/e2e"
	"github.com/ha/doozerd/internal/test/e2e/cluster"
)

func main() {
	o := options{}
	flag.IntVar(&o.operations, "operations", 100_000, "how many must be answered")
	flag.Uint64Var(&o.seed, "seed", uint64(time.Now().UnixNano()), "of the random choices")
	flag.BoolVar(&o.durable, "durable", false, "run the nodes with -durable, and also kill a quorum")
	flag.Parse()
	o.faults = len(faultsFor(o.durable))
	err := cluster.EnterNamespaces()
	if err == nil {
		err = e2e.WithPrograms(func(bins e2e.Binaries) error {
			fmt.Println("seed", o.seed)
			r, err := run(bins, o)
			fmt.Println(r)
			return err
		})
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "histories:", err)
		os.Exit(1)
	}
}

// options of a run.
type options struct {
	operations int
	faults     int // clients continue until so many have ended
	seed       uint64
	durable    bool
}

const hosts = 3

// run lets clients work at a new cluster until enough operations are answered, and checks the answers.
func run(bins e2e.Binaries, o options) (r report, err error) {
	c, err := cluster.StartForEtcdClients(bins, cluster.Options{Hosts: hosts}, o.durable)
	if err != nil {
		return r, err
	}
	defer c.Close()
	f := &faults{c: c, kinds: faultsFor(o.durable), done: map[string]int{}}
	history, events, err := work(c, f, o)
	r = summarize(history, events, f)
	if err == nil {
		err = check(history, events)
	}
	if err = errors.Join(err, c.Complaints()); err != nil {
		err = fmt.Errorf("%w\n%s", err, c.Logs())
	}
	return r, err
}

// A report counts what a run has done.
type report struct {
	answered, unknown, events int
	faults                    map[string]int
}

func summarize(history []*operation, events []event, f *faults) report {
	r := report{events: len(events), faults: f.done}
	for _, o := range history {
		if o.unknown {
			r.unknown++
		} else {
			r.answered++
		}
	}
	return r
}

func (r report) String() string {
	return fmt.Sprintf("%d operations were answered, %d were not; the watch saw %d changes; faults: %v", r.answered, r.unknown, r.events, r.faults)
}
