// Outages checks that applications do not notice restarts of a durable cluster. Elections, locks, watches and, on request,
// Patroni with PostgreSQL run while hosts are killed, restarted and cut off. No program may exit or lose its role, no
// insert may fail, and no event may be missed or repeated.
//
// All programs keep their defaults, except for the ttl and Patroni's retry_timeout. Patroni gives up as much as 2 seconds
// before that timeout, also while no server runs. So its default covers outages of 8 seconds, and a third of its ttl needs 12.
package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/test/e2e"
	"github.com/ha/doozerd/internal/test/e2e/cluster"
)

type options struct {
	outages, hosts int
	ttl            time.Duration
	down           time.Duration // the longest time for which hosts stay down; 0: no pauses at all
	patroni        int           // its retry_timeout in seconds; 0: no Patroni
	released       []string      // paths of the doozer of earlier releases
	only           string        // text in the names of the kinds to run
	verbose        bool
	out            io.Writer
}

func main() {
	o := options{out: os.Stdout}
	flag.IntVar(&o.outages, "outages", 20, "number of outages")
	flag.IntVar(&o.hosts, "hosts", 3, "1 or 3")
	flag.DurationVar(&o.ttl, "ttl", 30*time.Second, "of the locks; clients of etcd get at least 30s")
	flag.DurationVar(&o.down, "down", 8*time.Second, "the longest time until hosts are started again; the recovery comes on top")
	flag.IntVar(&o.patroni, "patroni", 0, "also run Patroni with this retry_timeout (its default is 10) and two PostgreSQL servers; needs root")
	flag.StringVar(&o.only, "only", "", "run only the kinds of outages whose name contains this")
	flag.BoolVar(&o.verbose, "v", false, "print the logs of the nodes at the end")
	flag.Func("released", "also run this doozer of an earlier release; may be repeated", func(path string) error {
		path, err := filepath.Abs(path)
		o.released = append(o.released, path)
		return err
	})
	flag.Parse()
	cluster.Main("outages", func(bins e2e.Binaries) error { return run(bins, o) })
}

// A site is a cluster with the applications that depend on it.
type site struct {
	options
	ctx     context.Context // ends with the first failure, which is its cause
	fail    context.CancelCauseFunc
	bins    e2e.Binaries
	cluster *cluster.Cluster
	client  *client.Client
	dir     string

	programs []*program
	primary  *program       // of Patroni, or nil
	verdicts []func() error // the checks after the last outage
}

func run(bins e2e.Binaries, o options) (err error) {
	if o.hosts != 1 && o.hosts != 3 {
		return fmt.Errorf("%d hosts: give 1 or 3", o.hosts)
	}
	s := &site{options: o, bins: bins}
	if s.dir, err = os.MkdirTemp("", "doozer-outages-"); err != nil {
		return err
	}
	defer os.RemoveAll(s.dir)
	if s.cluster, err = cluster.StartForEtcdClients(bins, cluster.Options{Hosts: o.hosts, Flags: "-w true"}, true); err != nil {
		return err
	}
	defer s.cluster.Close()
	s.ctx, s.fail = context.WithCancelCause(context.Background())
	defer s.stopPrograms()
	if s.client, err = client.DialConfig(s.ctx, client.Config{Addrs: s.cluster.Addrs(o.hosts)}); err != nil {
		return err
	}
	defer s.client.Close()
	err = inTurn(s.awaitWrite, s.startWatches, s.startLocks, s.startPatroni, s.runOutages)
	if err == nil {
		err = inTurn(append(s.verdicts, s.cluster.Complaints)...)
	}
	for n := 1; o.verbose && n <= o.hosts; n++ {
		fmt.Fprintf(s.out, "\n--- host %d\n%s", n, s.cluster.Log(n))
	}
	if s.ctx.Err() != nil {
		err = context.Cause(s.ctx)
	}
	if err != nil && s.primary != nil {
		err = fmt.Errorf("%w\n--- Patroni\n%s", err, s.primary.log())
	}
	if err != nil {
		return fmt.Errorf("%w\n%s", err, s.cluster.Logs())
	}
	fmt.Fprintf(s.out, "passed: %d outages, %d programs, %d watches of earlier releases resumed\n", s.outages, len(s.programs), s.givenUp())
	return nil
}

// inTurn runs steps until one fails.
func inTurn(steps ...func() error) error {
	for _, step := range steps {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

// pause lets time pass. It returns false after a failure.
func (s *site) pause(d time.Duration) bool {
	select {
	case <-time.After(d):
	case <-s.ctx.Done():
	}
	return s.ctx.Err() == nil
}

const pollInterval = 100 * time.Millisecond

// await waits until isDone returns true.
func (s *site) await(what string, isDone func() bool) error {
	for begin := time.Now(); !isDone(); {
		if !s.pause(pollInterval) || time.Since(begin) > e2e.Patience {
			return fmt.Errorf("waited in vain until %s", what)
		}
	}
	return nil
}

// awaitWrite waits until a new client can write.
func (s *site) awaitWrite() error {
	return s.await("a write succeeds", func() bool {
		cl, err := client.DialConfig(s.ctx, client.Config{Addrs: s.cluster.Addrs(s.hosts), DialTimeout: time.Second})
		if err != nil {
			return false
		}
		defer cl.Close()
		_, err = cl.Set(s.ctx, "/probe", client.Clobber, nil)
		return err == nil
	})
}
