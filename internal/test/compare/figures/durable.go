package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/test/e2e/cluster"
	"github.com/ha/doozerd/internal/test/e2e/report"
)

// measureDurable compares writes that wait for disks with those of etcd, which does the same. Both are measured in turns.
func measureDurable(r *report.Run) error {
	if !haveEtcd() {
		return nil
	}
	dir, err := os.MkdirTemp("", "doozer-figures-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	ours, stop, err := startDurable(r, dir)
	defer stop()
	if err != nil {
		return err
	}
	e, remove, err := startEtcd(r, 3, dir, "")
	if err != nil {
		return err
	}
	defer remove()
	return compareDurable(r, ours, &durable{open: openEtcd, addrs: e.EtcdAddrs(3)})
}

func compareDurable(r *report.Run, ours, theirs *durable) error {
	for _, clients := range []int{manyClients, 1} {
		if err := rateInTurns(clients, ours, theirs); err != nil {
			return err
		}
		goal := 0.0
		if clients == manyClients {
			goal = 2
		}
		r.Add(report.Comparison{What: "durable writes, " + counted(clients, "client"), Unit: "/s", Ours: ours.rates, Theirs: theirs.rates}.AtLeast(goal))
	}
	return nil
}

// durable is a cluster whose writes wait for disks.
type durable struct {
	open  opener
	addrs []string
	rates []float64 // of the last comparison
}

// rateInTurns measures the writes of some clusters in turns.
func rateInTurns(clients int, all ...*durable) error {
	for _, d := range all {
		d.rates = nil
	}
	for range rounds {
		for _, d := range all {
			l, err := cluster.BeginLoad(dialLibrary(d.open, cluster.BodySize, writes), clients, d.addrs...)
			if err != nil {
				return err
			}
			d.rates = append(d.rates, rateOf(l))
		}
	}
	return nil
}

// rateOf returns how many answers a load gets in a second, and ends it.
func rateOf(l *cluster.Load) float64 {
	const warmUp, span = time.Second, turnSpan
	begin := time.Now().Add(warmUp)
	time.Sleep(warmUp + span)
	answers := 0
	for _, a := range l.End() {
		if a.At.After(begin) && a.At.Before(begin.Add(span)) {
			answers++
		}
	}
	return float64(answers) / span.Seconds()
}

// startDurable starts three nodes whose writes wait for disks. It returns when a write is on the disks. The nodes keep their journals below
// a directory.
func startDurable(r *report.Run, below string) (d *durable, stop func(), err error) {
	c, err := cluster.New(r.Bins, cluster.Options{Hosts: 3, MustRun: true, Flags: noWeb})
	if err != nil {
		return nil, func() {}, err
	}
	stop = c.Close
	dir, err := os.MkdirTemp(below, "journals-")
	if err != nil {
		return nil, stop, err
	}
	for _, n := range cluster.UpTo(3) {
		file := filepath.Join(dir, fmt.Sprint("journal", n))
		if err := c.Launch(n, "-durable -recover "+file); err != nil {
			return nil, stop, err
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	for {
		cl, err := c.Dial(ctx, 1)
		if err == nil {
			_, err = cl.Set(ctx, "/first", client.Clobber, nil)
			cl.Close()
		}
		if err == nil || ctx.Err() != nil {
			return &durable{open: openDoozer, addrs: c.Addrs(3)}, stop, errors.Join(err, ctx.Err())
		}
		time.Sleep(100 * time.Millisecond)
	}
}
