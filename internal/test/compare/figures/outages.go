package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/ha/doozerd/internal/test/e2e/cluster"
	"github.com/ha/doozerd/internal/test/e2e/cluster/faults"
	"github.com/ha/doozerd/internal/test/e2e/report"
)

// An outage is a fault of a durable cluster. The clock starts before it is healed, and host 1 gets the clients.
type outage struct {
	faults.Fault
	hosts int
}

// outages returns them for a kind of server. serves is a step that waits until all hosts do.
func outages(serves faults.Step) []outage {
	first, second, third := faults.Host(1), faults.Host(2), faults.Host(3)
	healed := func(f faults.Fault, heal ...faults.Step) faults.Fault {
		f.Heal = faults.Steps(heal...)
		return f
	}
	beside := func(unreachableFor time.Duration) faults.Fault {
		return healed(faults.CutOff(third).Then(faults.Wait(unreachableFor)).And(faults.Killed(second)), faults.Start(second))
	}
	rolling := faults.Restarted(third).Then(serves, faults.Restarted(second).Inject, serves).And(faults.Stopped(first))
	return []outage{
		{faults.Stopped(first).Named("the only node is restarted"), 1},
		{faults.Killed(faults.All).Named("all are killed and restarted"), 3},
		{healed(faults.Killed(faults.All), faults.Start(first), faults.Start(second)).Named("all are killed, two return"), 3},
		{beside(5 * time.Second).Named("one is unreachable, another crashes and returns"), 3},
		{beside(0).Named("the same, both at once"), 3},
		{rolling.Named("at the last node of a rolling restart"), 3},
	}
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
	name   string
	server func(*faults.Site, int) []string // nil for doozerd
	addr   func(*faults.Site, int) string
	open   opener
}

var durableKinds = [2]durableKind{
	{"doozerd", nil, func(s *faults.Site, n int) string { return s.Cluster.Addr(n) }, openDoozer},
	{"etcd", etcdCommand, (*faults.Site).EtcdAddr, openEtcd},
}

const baselineName = "baseline"

// comparedKinds returns doozerd and its control: see haveControl.
func comparedKinds() [2]durableKind {
	kinds := durableKinds
	if *baseline != "" {
		kinds[1] = kinds[0]
		kinds[1].name = baselineName
	}
	return kinds
}

// withSite runs a durable cluster of this kind while do runs.
func (kind durableKind) withSite(r *report.Run, spec faults.Spec, do func(*faults.Site) error) (err error) {
	bins := r.Bins
	if kind.name == baselineName {
		if bins, err = baselinePrograms(); err != nil {
			return err
		}
	}
	spec.Storage, spec.Server = faults.Durable, kind.server
	s, err := faults.NewSite(bins, spec)
	if err != nil {
		return err
	}
	defer s.Close()
	err = faults.Steps(faults.Start(faults.All), kind.serves)(s, s.Members())
	if err == nil {
		err = do(s)
	}
	if err != nil {
		return fmt.Errorf("%w\n%s", err, s.Cluster.Logs())
	}
	return nil
}

func etcdCommand(s *faults.Site, n int) []string {
	var members []string
	for _, k := range s.Members() {
		members = append(members, fmt.Sprintf("%d=http://%s:2380", k, s.IP(k)))
	}
	clients, peers := "http://"+s.EtcdAddr(n), "http://"+s.IP(n)+":2380"
	return []string{
		"etcd", "--name", fmt.Sprint(n), "--data-dir", filepath.Join(s.Dir, fmt.Sprint("etcd", n)), "--initial-cluster", strings.Join(members, ","),
		"--listen-client-urls", clients, "--advertise-client-urls", clients, "--listen-peer-urls", peers, "--initial-advertise-peer-urls", peers,
	}
}

// serves is a step that waits until each host takes a write and a lock.
func (kind durableKind) serves(s *faults.Site, hosts []int) error {
	for _, n := range hosts {
		if _, _, err := probe(kind.open, kind.addr(s, n)); err != nil {
			return err
		}
	}
	return nil
}

// measureOutages measures the time from the start of the processes until a new client has written, and until it has a lock.
func measureOutages(r *report.Run) error {
	if !haveControl(r) {
		return nil
	}
	for k, o := range outages(nil) {
		if !o.IsPossible(nil) || !r.Wants(o.Name) {
			continue
		}
		var writes, locks [2][]float64
		for range fewRounds() {
			for which, kind := range comparedKinds() {
				write, lock, err := outages(kind.serves)[k].measure(r, kind)
				if err != nil {
					return fmt.Errorf("%s: %w", o.Name, err)
				}
				writes[which], locks[which] = append(writes[which], write.Seconds()), append(locks[which], lock.Seconds())
			}
		}
		add := func(what string, seconds [2][]float64) {
			r.Add(report.Comparison{What: what, Unit: "s", Ours: seconds[0], Theirs: seconds[1]}.Figure().EachAtMost(maxOutage, "s", seconds[0]))
		}
		add(o.Name+": only the write", writes)
		add(o.Name, locks)
	}
	return nil
}

func (o outage) measure(r *report.Run, kind durableKind) (write, lock time.Duration, err error) {
	err = kind.withSite(r, faults.Spec{Size: o.hosts}, func(s *faults.Site) error {
		if err := o.Inject(s, s.Members()); err != nil {
			return err
		}
		began := time.Now()
		if err := o.Heal(s, s.Members()); err != nil {
			return err
		}
		written, locked, err := probe(kind.open, kind.addr(s, 1))
		write, lock = written.Sub(began), locked.Sub(began)
		return err
	})
	return write, lock, err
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
