package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/ha/doozerd/internal/test/e2e/cluster"
	"github.com/ha/doozerd/internal/test/e2e/report"
)

// An outage is two scripts for a durable cluster. The clock starts before the second.
type outage struct {
	what       string
	hosts      int
	begin, end string
	wires      bool // it needs hosts with networks of their own
}

var outages = []outage{
	{what: "the only node is restarted", hosts: 1, begin: "down TERM 1", end: "$launch 1"},
	{what: "all are killed and restarted", hosts: 3, begin: "down KILL 1 2 3", end: "$launch 1 2 3"},
	{what: "all are killed, two return", hosts: 3, begin: "down KILL 1 2 3", end: "$launch 1 2"},
	{what: "one is unreachable, another crashes and returns", hosts: 3, begin: "cut 3; sleep 5; down KILL 2", end: "$launch 2", wires: true},
	{what: "the same, both at once", hosts: 3, begin: "cut 3; down KILL 2", end: "$launch 2", wires: true},
	{what: "at the last node of a rolling restart", hosts: 3, begin: "for k in 3 2; do down TERM $k; $start $k; done; down TERM 1", end: "$launch 1"},
}

const outageFunctions = cluster.EtcdFunctions + `
down() {
	local n pids=$(for n in "${@:2}"; do pid $n; done)
	kill -$1 $pids
	gone $pids
}
`

const (
	maxOutage     = 5 // seconds
	outageTimeout = 100 * time.Second

	// A new client tries in each probeInterval, so the backoff of a library does not count.
	probeInterval = 100 * time.Millisecond
	probeTimeout  = 5 * time.Second
)

// A durableKind is doozerd or etcd, with fsync and default timeouts.
type durableKind struct {
	start func(hosts int) (*cluster.Cluster, error)
	addrs func(*cluster.Cluster, int) []string
	open  opener
}

// measureOutages measures the time from the start of the processes until a new client has written, and until it has a lock.
func measureOutages(r *report.Run) error {
	if !haveEtcd() {
		return nil
	}
	kinds := [2]durableKind{
		{func(hosts int) (*cluster.Cluster, error) {
			return cluster.StartForEtcdClients(r.Bins, cluster.Options{Hosts: hosts, Flags: noWeb, Env: []string{"launch=launchDoozerd", "start=serve"}}, true)
		}, (*cluster.Cluster).Addrs, openDoozer},
		{func(hosts int) (*cluster.Cluster, error) {
			return cluster.StartEtcd(r.Bins, hosts, "fsync=", "launch=launchEtcd", "start=startEtcd")
		}, (*cluster.Cluster).EtcdAddrs, openEtcd},
	}
	for _, o := range outages {
		if o.wires && !cluster.HaveHosts() {
			continue
		}
		var writes, locks [2][]float64
		for range (rounds + 1) / 2 {
			for which, kind := range kinds {
				write, lock, err := o.measure(kind)
				if err != nil {
					return fmt.Errorf("%s: %w", o.what, err)
				}
				writes[which], locks[which] = append(writes[which], write.Seconds()), append(locks[which], lock.Seconds())
			}
		}
		add := func(what string, seconds [2][]float64) {
			r.Add(report.Comparison{What: what, Unit: "s", Ours: seconds[0], Theirs: seconds[1]}.Figure().EachAtMost(maxOutage, "s", seconds[0]))
		}
		add(o.what+": only the write", writes)
		add(o.what, locks)
	}
	return nil
}

func (o outage) measure(kind durableKind) (write, lock time.Duration, err error) {
	c, err := kind.start(o.hosts)
	if err != nil {
		return 0, 0, err
	}
	defer c.Close()
	defer func() {
		if err != nil {
			err = fmt.Errorf("%w\n%s", err, c.Logs())
		}
	}()
	addrs := kind.addrs(c, o.hosts)
	for _, addr := range addrs {
		if _, _, err := probe(kind.open, addr); err != nil {
			return 0, 0, err
		}
	}
	if _, err := c.Sh(outageFunctions + o.begin); err != nil {
		return 0, 0, err
	}
	began := time.Now()
	if _, err := c.Sh(outageFunctions + o.end); err != nil {
		return 0, 0, err
	}
	written, locked, err := probe(kind.open, addrs[0])
	return written.Sub(began), locked.Sub(began), err
}

// probe returns when the first of ever new clients has written, and when the first has also taken a lock.
func probe(open opener, addr string) (written, locked time.Time, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), outageTimeout)
	defer cancel()
	noteWrite := sync.OnceFunc(func() { written = time.Now() })
	noteLock := sync.OnceFunc(func() { locked = time.Now(); cancel() })
	var clients sync.WaitGroup
	for tick := time.Tick(probeInterval); ctx.Err() == nil; <-tick {
		clients.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, probeTimeout)
			defer cancel()
			c, err := open(ctx, addr)
			if err != nil {
				return
			}
			defer c.close()
			if c.set(ctx, "probe", nil) != nil {
				return
			}
			noteWrite()
			if c.lock(ctx, fmt.Sprint("/locks/", time.Now().UnixNano())) == nil {
				noteLock()
			}
		})
	}
	clients.Wait()
	if locked.IsZero() {
		err = errors.New("no client could write and lock at " + addr)
	}
	return written, locked, err
}
