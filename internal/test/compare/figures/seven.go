package main

import (
	"errors"
	"fmt"
	"time"

	"github.com/ha/doozerd/internal/test/e2e"
	"github.com/ha/doozerd/internal/test/e2e/cluster"
	"github.com/ha/doozerd/internal/test/e2e/report"
)

const sevenHosts = 7

// measureSeven compares durable writes at seven hosts. Each store is used through its own library. With -baseline, that
// commit is compared with etcd, too.
func measureSeven(r *report.Run) error {
	if !haveEtcd() {
		return nil
	}
	type contender struct {
		bins   e2e.Binaries
		launch string
	}
	contenders := []contender{{r.Bins, "startEtcd"}, {r.Bins, "serve"}}
	if *baseline != "" {
		bins, err := baselinePrograms()
		if err != nil {
			return err
		}
		contenders = append(contenders, contender{bins, "serve"})
	}
	var systems []system
	for _, k := range contenders {
		options := cluster.Options{Hosts: sevenHosts, Flags: noWeb, Env: []string{"durable=1", "fsync="}}
		c, err := cluster.New(k.bins, options)
		if err != nil {
			return err
		}
		defer c.Close()
		if _, err := c.Sh(cluster.EtcdFunctions + k.launch + " $(seq $founders)"); err != nil {
			return fmt.Errorf("%w\n%s", err, c.Logs())
		}
		s := system{c, dialLibrary(openDoozer, cluster.BodySize, writes), c.Addrs(sevenHosts)}
		if k.launch == "startEtcd" {
			s = system{c, dialLibrary(openEtcd, cluster.BodySize, writes), c.EtcdAddrs(sevenHosts)}
		}
		systems = append(systems, s)
	}
	for _, clients := range []int{manyClients, 1} {
		if !r.Wants(counted(clients, "client")) {
			continue
		}
		var rates, cpu, calls [3][]float64 // of etcd, doozerd and the baseline
		for range rounds {
			for which, s := range systems {
				cost, err := measureWrites(s, clients)
				if err != nil {
					return err
				}
				rates[which] = append(rates[which], cost.rate)
				cpu[which] = append(cpu[which], cost.cpu)
				calls[which] = append(calls[which], cost.calls)
			}
		}
		add := func(what, unit string, figures [3][]float64) {
			what += ", 7 hosts, " + counted(clients, "client")
			r.Add(report.Comparison{What: what, Unit: unit, Ours: figures[1], Theirs: figures[0]}.Figure())
			if *baseline != "" {
				what += ", baseline"
				r.Add(report.Comparison{What: what, Unit: unit, Ours: figures[2], Theirs: figures[0]}.Figure())
			}
		}
		add("durable writes", "/s", rates)
		add("CPU time of a write", "ms", cpu)
		add("read and write system calls of a write", "calls", calls)
	}
	return nil
}

// A writeCost has the writes per second, and what all nodes together have used for each write.
type writeCost struct {
	rate  float64
	cpu   float64 // in milliseconds
	calls float64 // system calls that read or write
}

func measureWrites(s system, clients int) (writeCost, error) {
	l, err := cluster.BeginLoad(s.dial, clients, s.addrs...)
	if err != nil {
		return writeCost{}, err
	}
	time.Sleep(time.Second) // the first writes take longer
	before, errBefore := totalUsage(s.Cluster)
	began := time.Now()
	time.Sleep(turnSpan)
	after, errAfter := totalUsage(s.Cluster)
	ended := time.Now()
	answers := 0.0
	for _, a := range l.End() {
		if a.At.After(began) && a.At.Before(ended) {
			answers++
		}
	}
	if err := errors.Join(errBefore, errAfter); err != nil {
		return writeCost{}, err
	}
	if answers == 0 {
		return writeCost{}, errors.New("no answers")
	}
	return writeCost{
		rate:  answers / ended.Sub(began).Seconds(),
		cpu:   milliseconds(after.Processor-before.Processor) / answers,
		calls: float64(after.Calls-before.Calls) / answers,
	}, nil
}

// totalUsage returns the CPU time and the system calls of all founders.
func totalUsage(c *cluster.Cluster) (total cluster.Usage, err error) {
	for n := 1; n <= c.Founders; n++ {
		u, err := c.Usage(n)
		if err != nil {
			return total, err
		}
		total.Processor += u.Processor
		total.Calls += u.Calls
	}
	return total, nil
}
