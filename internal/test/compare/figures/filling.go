package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"time"

	etcd "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"golang.org/x/sync/errgroup"

	"github.com/ha/doozerd/internal/test/e2e/cluster"
	"github.com/ha/doozerd/internal/test/e2e/report"
)

const (
	fillKeys    = 500_000
	fillSize    = 100 // bytes of a value
	fillBatch   = 50  // keys in a transaction
	fillWriters = 4
	fillTurn    = fillKeys / 20 // keys that a store gets before it is the turn of the other one
	fillTimeout = 10 * time.Minute

	putsWhenFull = "durable puts with 500,000 keys, 64 clients of etcd"
)

// A filling is what it has cost to fill one cluster.
type filling struct {
	seconds, cpu      float64 // of all nodes
	resident, written float64 // MB of each node
	puts              float64 // per second, afterwards
}

// measureFilling compares new durable clusters of both kinds.
func measureFilling(r *report.Run) error {
	if !haveEtcd() {
		return nil
	}
	var ours, theirs []filling
	for range fewRounds() {
		both, err := fillBoth(r)
		if err != nil {
			return err
		}
		ours, theirs = append(ours, both[0]), append(theirs, both[1])
	}
	compare := func(what, unit string, of func(filling) float64) report.Comparison {
		c := report.Comparison{What: what, Unit: unit}
		for i := range ours {
			c.Ours, c.Theirs = append(c.Ours, of(ours[i])), append(c.Theirs, of(theirs[i]))
		}
		return c
	}
	r.Add(compare("time to write 500,000 keys", "s", func(f filling) float64 { return f.seconds }).AtMost(1))
	r.Add(compare("CPU time of all nodes for that", "s", func(f filling) float64 { return f.cpu }).AtMost(0.9))
	r.Add(compare("resident memory of a node with 500,000 keys", "MB", func(f filling) float64 { return f.resident }).AtMost(1.2))
	r.Add(compare("bytes that a node has written to disk", "MB", func(f filling) float64 { return f.written }).AtMost(1.5))
	if r.Wants(putsWhenFull) {
		r.Add(compare(putsWhenFull, "/s", func(f filling) float64 { return f.puts }).AtLeast(1.2))
	}
	return nil
}

// fillBoth fills the clusters in turns, so that both meet the same load of the machine.
func fillBoth(r *report.Run) (results [2]filling, err error) {
	dir, err := os.MkdirTemp("", "doozer-figures-")
	if err != nil {
		return results, err
	}
	defer os.RemoveAll(dir)
	ours, err := cluster.StartForEtcdClients(r.Bins, cluster.Options{Hosts: 3, MustRun: true, Flags: noWeb}, true)
	if err != nil {
		return results, err
	}
	defer ours.Close()
	theirs, remove, err := startEtcd(r, 3, dir, "")
	if err != nil {
		return results, err
	}
	defer remove()
	both := []*cluster.Cluster{ours, theirs}
	for first := 0; first < fillKeys; first += fillTurn {
		for i, c := range both {
			if err := results[i].fill(c, first); err != nil {
				return results, err
			}
		}
	}
	if !r.Wants(putsWhenFull) {
		return results, nil
	}
	const turns = 5
	for range turns {
		for i, c := range both {
			l, err := cluster.BeginLoad(dialLibrary(openEtcd, fillSize, writes), manyClients, c.EtcdAddrs(3)...)
			if err != nil {
				return results, err
			}
			results[i].puts += rateOf(l) / turns
		}
	}
	return results, nil
}

// fill writes the keys of one turn. The CPU time includes what the nodes have done between the turns.
func (f *filling) fill(c *cluster.Cluster, first int) error {
	ctx, cancel := context.WithTimeout(context.Background(), fillTimeout)
	defer cancel()
	cl, err := etcd.New(etcd.Config{Endpoints: c.EtcdAddrs(3), Logger: zap.NewNop()})
	if err != nil {
		return err
	}
	defer cl.Close()
	began := time.Now()
	var writers errgroup.Group
	for w := range fillWriters {
		writers.Go(func() (err error) {
			for k := first + w*fillBatch; k < first+fillTurn && err == nil; k += fillWriters * fillBatch {
				_, err = cl.Txn(ctx).Then(putsFrom(k)...).Commit()
			}
			return err
		})
	}
	if err := writers.Wait(); err != nil {
		return err
	}
	*f = filling{seconds: f.seconds + time.Since(began).Seconds()}
	for n := 1; n <= c.Founders; n++ {
		u, err := c.Usage(n)
		if err != nil {
			return err
		}
		f.cpu += u.Processor.Seconds()
		f.resident += float64(u.Resident) / 1e6 / float64(c.Founders)
		f.written += float64(u.Written) / 1e6 / float64(c.Founders)
	}
	return nil
}

// putsFrom returns the puts of one transaction, which go to different places among the keys.
func putsFrom(first int) (puts []etcd.Op) {
	value := make([]byte, fillSize)
	for k := first; k < first+fillBatch; k++ {
		rand.Read(value)
		puts = append(puts, etcd.OpPut(fmt.Sprintf("/data/%03d/%08d", k%100, k), string(value)))
	}
	return puts
}
