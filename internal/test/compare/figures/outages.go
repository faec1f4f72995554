package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/ha/doozerd/internal/test/compare/rolling"
	"github.com/ha/doozerd/internal/test/e2e/cluster"
	"github.com/ha/doozerd/internal/test/e2e/cluster/faults"
	"github.com/ha/doozerd/internal/test/e2e/report"
)

// An outage is a fault of a durable cluster. The clock starts before the step Heal. If that step freezes a host, the clients
// must do without the host.
type outage struct {
	faults.Fault
	hosts  int
	rounds int
	server func() int // returns the host that gets the clients
}

// outages returns them for a kind of server.
func outages(kind durableKind) []outage {
	first, second, third := faults.Host(1), faults.Host(2), faults.Host(3)
	healed := func(f faults.Fault, heal ...faults.Step) faults.Fault {
		f.Heal = faults.Steps(heal...)
		return f
	}
	beside := func(unreachableFor time.Duration) faults.Fault {
		return healed(faults.CutOff(third).Then(faults.Wait(unreachableFor)).And(faults.Killed(second)), faults.Start(second))
	}
	lastOfRolling := faults.Restarted(third).Then(kind.serves, faults.Restarted(second).Inject, kind.serves).And(faults.Stopped(first))
	restartOfAll := faults.Killed(faults.All).Then(faults.Start(faults.All))
	earliest := 0
	awaitEarliest := func(s *faults.Site, _ []int) (err error) {
		earliest, err = kind.firstToAnswer(s)
		return err
	}
	freezeEarliest := func(s *faults.Site, _ []int) error { return faults.Frozen(faults.One).Inject(s, []int{earliest}) }
	afterEarliest := func() int { return earliest%3 + 1 }
	few, many := fewRounds(), 2*rounds-1 // after a freeze, etcd's time depends on whether it has lost its leader
	atFirst := func() int { return 1 }
	return []outage{
		{faults.Stopped(first).Named("the only node is restarted"), 1, few, atFirst},
		{faults.Killed(faults.All).Named("all are killed and restarted"), 3, few, atFirst},
		{healed(faults.Killed(faults.All), faults.Start(first), faults.Start(second)).Named("all are killed, two return"), 3, few, atFirst},
		{beside(5 * time.Second).Named("one is unreachable, another crashes and returns"), 3, few, atFirst},
		{beside(0).Named("the same, both at once"), 3, few, atFirst},
		{lastOfRolling.Named("at the last node of a rolling restart"), 3, few, atFirst},
		{healed(restartOfAll.Then(awaitEarliest), freezeEarliest).Named("all restart, and the first to answer freezes"), 3, many, afterEarliest},
		{healed(restartOfAll.Then(allAreReady), faults.Frozen(third).Inject).Named("all restart, and one freezes when all are ready"), 3, many, atFirst},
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

	// The last steps of a recovery take only milliseconds, so firstToAnswer asks more often.
	readInterval = 2 * time.Millisecond
	readTimeout  = 20 * time.Millisecond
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

// withSite runs a cluster of this kind while do runs. It is durable, unless the spec names another storage.
func (kind durableKind) withSite(r *report.Run, spec faults.Spec, do func(*faults.Site) error) (err error) {
	bins := r.Bins
	if kind.name == baselineName {
		if bins, err = baselinePrograms(); err != nil {
			return err
		}
	}
	spec.Storage, spec.Server = cmp.Or(spec.Storage, faults.Durable), kind.server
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
	if s.TLS || s.Secrets { // a probe has neither
		return s.AwaitHealth()
	}
	for _, n := range hosts {
		if _, _, err := probe(kind.open, kind.addr(s, n)); err != nil {
			return err
		}
	}
	return nil
}

// firstToAnswer waits until a host answers a read, and returns that host.
func (kind durableKind) firstToAnswer(s *faults.Site) (int, error) {
	ctx, cancel := context.WithTimeout(context.Background(), outageTimeout)
	defer cancel()
	answered := make(chan int, len(s.Members()))
	for _, n := range s.Members() {
		go func() {
			for tick := time.Tick(readInterval); ctx.Err() == nil; <-tick {
				if kind.read(ctx, kind.addr(s, n)) == nil {
					answered <- n
					return
				}
			}
		}()
	}
	select {
	case n := <-answered:
		return n, nil
	case <-ctx.Done():
		return 0, errors.New("no host answers a read")
	}
}

func (kind durableKind) read(ctx context.Context, addr string) error {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	c, err := kind.open(ctx, addr)
	if err != nil {
		return err
	}
	defer c.close()
	return c.get(ctx, "probe")
}

// allAreReady is a step that waits until /readyz has succeeded at each host.
func allAreReady(s *faults.Site, hosts []int) error {
	for _, n := range hosts {
		if err := rolling.AwaitReady(s, n); err != nil {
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
	for k, o := range outages(durableKinds[0]) {
		if !o.IsPossible(nil) || !r.Wants(o.Name) {
			continue
		}
		var writes, locks [2][]float64
		for range o.rounds {
			for which, kind := range comparedKinds() {
				write, lock, err := outages(kind)[k].measure(r, kind)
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
		written, locked, err := probe(kind.open, kind.addr(s, o.server()))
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
