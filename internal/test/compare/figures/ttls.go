package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"regexp"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/internal/test/e2e/cluster"
	"github.com/ha/doozerd/internal/test/e2e/cluster/faults"
	"github.com/ha/doozerd/internal/test/e2e/report"
)

// This file measures how soon a dead master is replaced, and whether live masters keep their locks, while nodes fail.
//
// Each trial lets the largest minority of the nodes fail, with the leader or without. At the same moment, the host of some masters
// leaves the network. These have begun at a failing node, and each has a standby. Other masters, one of each kind at each node, live.

var (
	ttlFaults = flag.Int("faults", 20, "in the part ttls, how many faults each cluster has")
	shortTTL  = flag.Duration("ttl", ctl.ShortestTTL, "in the part ttls, the ttl of doozerd's masters")
)

const (
	// The goals with a ttl of 1 s, in seconds.
	maxNextMaster = 1.7
	maxUntilSeen  = 2.0

	trialPatience = 15 * time.Second // for a master to begin, and beyond the ttl for its successor
	trialSettling = 2 * time.Second  // before a fault, and after the return of the nodes
	manySessions  = 1000
)

// etcdTTLs are tried in turn until no live master is lost. etcd raises a lower one to 2 s.
var etcdTTLs = []time.Duration{2 * time.Second, 3 * time.Second, 10 * time.Second}

var ttlTrials = []faults.Fault{
	faults.Killed(faults.Minority), faults.Frozen(faults.Minority), faults.Partitioned(faults.Minority), faults.CutOff(faults.Minority),
	faults.Restarted(faults.Minority),
}

// The first spare host is for the masters that die.
var ttlSetUps = []struct {
	name string
	spec faults.Spec
}{
	{"three hosts", faults.Spec{Size: 3, Spares: 1}},
	{"five hosts", faults.Spec{Size: 5, Spares: 1}},
	{"TLS", faults.Spec{Size: 3, Spares: 1, TLS: true}},
	{"an observer", faults.Spec{Size: 3, Spares: 2, Observer: 5}},
	{"one balancer address", faults.Spec{Size: 3, Spares: 1, Balancer: true}},
}

const (
	shortestFailoverRow = "shortest failover that no failing node disturbs"
	manySessionsRow     = "CPU time of the busiest node, 1,000 clients with a session each"
)

// measureTTLs fails if doozerd has two masters at once.
func measureTTLs(r *report.Run) (failed error) {
	wanted, err := regexp.Compile(*chosenRows)
	switch {
	case err != nil:
		return err
	case *ttlFaults < 1:
		return errors.New("-faults must be at least 1")
	case !cluster.HaveHosts():
		return errors.New("cuts need network namespaces, which this process cannot make")
	}
	for k, u := range ttlSetUps {
		if !wanted.MatchString(u.name) || !r.Wants(u.name+":") {
			continue
		}
		t, err := tallyFaults(r, electors[0], u.spec, *shortTTL, byElect, bySession, byHold)
		if err != nil {
			return fmt.Errorf("%s: %w", u.name, err)
		}
		t.report(r, u.name, *shortTTL == ctl.ShortestTTL)
		if t.overlaps > 0 {
			failed = errors.Join(failed, fmt.Errorf("%s: two masters have overlapped", u.name))
		}
		if k == 0 {
			failed = errors.Join(failed, compareShortestFailover(r, t, u.spec))
		}
	}
	if wanted.MatchString(manySessionsRow) && r.Wants(manySessionsRow) {
		failed = errors.Join(failed, measureManySessions(r))
	}
	return failed
}

func compareShortestFailover(r *report.Run, ours *ttlTally, spec faults.Spec) error {
	figure := ours.shortestFailover()
	if !*failoverAlone && haveEtcd() {
		var theirs *ttlTally
		for _, ttl := range etcdTTLs {
			var err error
			if theirs, err = tallyFaults(r, electors[1], spec, ttl, byLease); err != nil {
				return fmt.Errorf("etcd: %w", err)
			}
			if theirs.report(r, fmt.Sprintf("etcd, ttl %g s", ttl.Seconds()), false); theirs.lost == 0 {
				break
			}
		}
		figure += " (etcd: " + theirs.shortestFailover() + ")"
	}
	r.Add(report.Plain(shortestFailoverRow, "%s", figure))
	return nil
}

// A ttlTally has the results of the trials at one cluster. Times are in seconds from the death of a master's host.
type ttlTally struct {
	ttl                  time.Duration
	faults               int
	next, seen           []float64 // until the standby acts, and until a watcher knows
	live, lost, overlaps int
	lostBefore           int // masters that have ended before their fault, so the machine is too busy for this ttl
}

func (t *ttlTally) report(r *report.Run, name string, hasGoals bool) {
	text := fmt.Sprintf("%d of %d lost, %d of %d handovers overlap, in %s", t.lost, t.live, t.overlaps, len(t.next), counted(t.faults, "fault"))
	if t.lostBefore > 0 {
		text += fmt.Sprintf("; %d lost before a fault", t.lostBefore)
	}
	masters := report.Plain(name+": live masters", "%s", text)
	next := report.Plain(name+": next master", "%s", medianAndMost(t.next))
	seen := report.Plain(name+": watchers", "%s", medianAndMost(t.seen))
	if hasGoals && len(t.next) > 0 {
		masters.Goal, masters.Met = "none", t.lost+t.overlaps+t.lostBefore == 0
		next, seen = next.EachAtMost(maxNextMaster, "s", t.next), seen.EachAtMost(maxUntilSeen, "s", t.seen)
	}
	r.Add(masters)
	r.Add(next)
	r.Add(seen)
}

func medianAndMost(seconds []float64) string {
	if len(seconds) == 0 {
		return "no master has lived until its fault"
	}
	return fmt.Sprintf("%.2f s, at most %.2f s", report.Median(seconds), slices.Max(seconds))
}

func (t *ttlTally) shortestFailover() string {
	if t.lost > 0 || len(t.next) == 0 {
		return fmt.Sprintf("none up to a ttl of %g s", t.ttl.Seconds())
	}
	return fmt.Sprintf("%.1f s, with a ttl of %g s", report.Median(t.next), t.ttl.Seconds())
}

// tallyFaults plays the trials at a new cluster.
func tallyFaults(r *report.Run, store elector, spec faults.Spec, ttl time.Duration, kinds ...string) (*ttlTally, error) {
	tally := &ttlTally{ttl: ttl, faults: *ttlFaults}
	return tally, store.withSite(r, spec, func(s *faults.Site) error {
		hosts := s.Members()
		if s.Observer != 0 {
			if err := startObserver(s); err != nil {
				return err
			}
			hosts = append(hosts, s.Observer)
		}
		for k := range *ttlFaults {
			t := ttlTrial{site: s, store: store, tally: tally, kinds: kinds, hosts: hosts, fault: ttlTrials[k%len(ttlTrials)], hitsLeader: k%2 == 0}
			if err := t.play(); err != nil {
				return fmt.Errorf("%s: %w", t.fault.Name, err)
			}
		}
		return nil
	})
}

func startObserver(s *faults.Site) error {
	s.Start(s.Observer)
	return s.Await("the observer serves", func(ctx context.Context) error {
		cl, err := s.Cluster.Dial(ctx, s.Observer)
		if err != nil {
			return err
		}
		defer cl.Close()
		_, err = cl.Rev(ctx)
		return err
	})
}

// A ttlTrial is one fault.
type ttlTrial struct {
	site       *faults.Site
	store      elector
	tally      *ttlTally
	kinds      []string
	hosts      []int // of the nodes at which live masters begin
	fault      faults.Fault
	hitsLeader bool

	ctx     context.Context
	clients *errgroup.Group
	dir     string

	live, dying        []*candidate
	standbys           map[*candidate]*candidate
	atHealthy, atFault lookout // where each begins
}

func (t *ttlTrial) play() (err error) {
	ctx, cancel := context.WithCancel(context.Background())
	t.clients, t.ctx = errgroup.WithContext(ctx)
	defer func() {
		cancel()
		err = errors.Join(err, t.clients.Wait())
	}()
	t.dir = "/" + t.site.NewName("trial")
	order, err := t.prepare()
	if err != nil {
		return err
	}
	before := len(t.live) + len(t.dying)
	t.live, t.dying = slices.DeleteFunc(t.live, t.isLost), slices.DeleteFunc(t.dying, t.isLost)
	t.tally.lostBefore += before - len(t.live) - len(t.dying)

	var pause atomic.Int64
	t.clients.Go(func() error { measureOwnPauses(t.ctx, &pause); return nil })
	if err := t.inject(order); err != nil {
		return err
	}
	if err := t.heal(order); err != nil {
		return err
	}
	for _, c := range t.live {
		if t.tally.live++; t.isLost(c) {
			t.tally.lost++
			fmt.Printf("%s %v, the leader too: %v, longest pause of the machine: %v. Lost: %v\n",
				t.fault.Name, order[:len(order)/2], t.hitsLeader, time.Duration(pause.Load()).Round(time.Millisecond), c)
		}
	}
	return nil
}

// measureOwnPauses notes for how long the machine keeps this process from running, at most. That tells a busy machine from a fault.
func measureOwnPauses(ctx context.Context, longest *atomic.Int64) {
	const step = 10 * time.Millisecond
	for before := time.Now(); faults.Pause(ctx, step); before = time.Now() {
		longest.Store(max(longest.Load(), int64(time.Since(before)-step)))
	}
}

// prepare starts all clients. It returns the members, the victims first.
func (t *ttlTrial) prepare() (order []int, err error) {
	s := t.site
	for _, kind := range t.kinds {
		for _, host := range t.hosts {
			c := t.start(kind, fmt.Sprint(kind, host), host, nil)
			if err := t.awaitMasters(c); err != nil { // many commands that start together would starve each other
				return nil, err
			}
			t.live = append(t.live, c)
		}
	}
	first, err := t.store.leader(s)
	if err != nil {
		return nil, err
	}
	if !t.hitsLeader {
		first++
	}
	for k := range s.Size {
		order = append(order, (first-1+k)%s.Size+1)
	}
	victim, survivor := order[0], order[len(order)-1]
	for _, kind := range t.kinds {
		t.dying = append(t.dying, t.start(kind, kind, victim, new(moment)))
	}
	if err := t.awaitMasters(t.dying...); err != nil {
		return nil, err
	}
	t.standbys = map[*candidate]*candidate{}
	for _, c := range t.dying {
		if c.kind != byHold {
			t.standbys[c] = t.start(c.kind, c.kind, survivor, nil)
		}
	}
	watch := (*lookout).watchFiles
	if t.store.isEtcd() {
		watch = (*lookout).watchKeys
	}
	t.clients.Go(func() error { return watch(&t.atHealthy, t.ctx, s, survivor, t.dir) })
	t.clients.Go(func() error { return watch(&t.atFault, t.ctx, s, victim, t.dir) })
	s.Pause(trialSettling + s.UpTo(t.tally.ttl/3)) // the fault comes at any time between two renewals
	return order, nil
}

func (t *ttlTrial) start(kind, name string, first int, mortal *moment) *candidate {
	c := &candidate{site: t.site, kind: kind, ttl: t.tally.ttl, path: t.dir + "/" + name, first: first, mortal: mortal}
	t.clients.Go(func() error { return c.run(t.ctx) })
	return c
}

// await reports whether a condition comes true in time.
func (t *ttlTrial) await(isDone func() bool) bool {
	for end := time.Now().Add(t.tally.ttl + trialPatience); !isDone(); {
		if time.Now().After(end) || !faults.Pause(t.ctx, standbyPause) {
			return false
		}
	}
	return true
}

func (t *ttlTrial) awaitMasters(all ...*candidate) error {
	for _, c := range all {
		if !t.await(c.began.has) {
			return fmt.Errorf("%v does not begin", c)
		}
	}
	return nil
}

// isLost reports whether a master has lost its lock, or hold its file.
func (t *ttlTrial) isLost(c *candidate) bool { return c.ended.has() || t.atHealthy.of(c.path).has() }

// inject lets the masters' host and the victims fail, and notes the handovers. One that does not come in time counts with the time so far.
func (t *ttlTrial) inject(order []int) error {
	died := time.Now() // a little too early for the commands, whose host is cut off by a script
	for _, c := range t.dying {
		c.mortal.mark()
	}
	if _, err := t.site.Cluster.Sh(fmt.Sprint("cut ", mortalHost(t.site))); err != nil {
		return err
	}
	if err := t.fault.Inject(t.site, order); err != nil {
		return err
	}
	t.site.Pause(t.tally.ttl*6/5 + trialSettling) // a live master that is not renewed has ended by then
	t.await(func() bool {
		return !slices.ContainsFunc(t.dying, func(c *candidate) bool {
			return !t.atHealthy.of(c.path).has() || !t.atFault.of(c.path).has() || t.standbys[c] != nil && !t.standbys[c].began.has()
		})
	})
	for _, c := range t.dying {
		for _, l := range []*lookout{&t.atHealthy, &t.atFault} {
			t.tally.seen = append(t.tally.seen, l.of(c.path).orNow().Sub(died).Seconds())
		}
		if next := t.standbys[c]; next != nil {
			took := next.began.orNow().Sub(died).Seconds()
			t.tally.next = append(t.tally.next, took)
			if took > maxNextMaster && t.tally.ttl == ctl.ShortestTTL {
				fmt.Printf("%s %v, the leader too: %v. After %.2f s: %v\n", t.fault.Name, order[:len(order)/2], t.hitsLeader, took, next)
			}
			if next.began.has() && c.ended.orNow().After(next.began.orNow()) {
				t.tally.overlaps++
			}
		}
	}
	return nil
}

// heal ends the fault. The return of the nodes may still cost a master its lock.
func (t *ttlTrial) heal(order []int) error {
	if _, err := t.site.Cluster.Sh(fmt.Sprint("heal ", mortalHost(t.site))); err != nil {
		return err
	}
	healthy := faults.Healthy
	if t.store.isEtcd() {
		healthy = t.store.serves
	}
	return faults.Steps(t.fault.Heal, healthy, faults.Wait(trialSettling))(t.site, order)
}

// measureManySessions measures what the renewals of short sessions cost.
func measureManySessions(r *report.Run) error {
	const span = 10 * time.Second
	return electors[0].withSite(r, faults.Spec{Size: servers, TLS: true}, func(s *faults.Site) error {
		ctx, cancel := context.WithCancel(context.Background())
		defer cancel()
		var sessions []*client.Session
		for k := range manySessions {
			cl, err := dialDoozerFrom(ctx, s, k%servers+1, nil)
			if err != nil {
				return err
			}
			defer cl.Close()
			session, err := cl.OpenSession(ctx, client.SessionConfig{TTL: *shortTTL})
			if err != nil {
				return err
			}
			sessions = append(sessions, session)
		}
		before, err := processorTimes(s.Cluster)
		if err != nil {
			return err
		}
		s.Pause(span)
		after, err := processorTimes(s.Cluster)
		var most time.Duration
		for k := range after {
			most = max(most, after[k]-before[k])
		}
		left := slices.DeleteFunc(sessions, func(s *client.Session) bool { return s.Context().Err() != nil })
		r.Add(report.Plain(manySessionsRow, "%.2f CPUs; %d sessions lost", most.Seconds()/span.Seconds(), manySessions-len(left)))
		return err
	})
}
