package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	etcd "go.etcd.io/etcd/client/v3"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/internal/test/e2e/cluster"
	"github.com/ha/doozerd/internal/test/e2e/cluster/faults"
	"github.com/ha/doozerd/internal/test/e2e/report"
	"github.com/ha/doozerd/store"
)

// A masterFault ends a master. Each ttl has an election of its own, and their masters share a host.
type masterFault struct {
	name     string
	ttls     []time.Duration
	atLeader bool // the host has the session leader, or etcd's leader. Otherwise the other two hosts take turns
	hostDies bool
	end      func(*election) error
}

var masterFaults = []masterFault{
	{name: "the program exits", ttls: []time.Duration{ttl}, end: (*election).endProgram},
	{name: "the command is killed", ttls: []time.Duration{ttl}, end: (*election).killCommand},
	{name: "the host dies", ttls: []time.Duration{ttl, ctl.MinTTL}, hostDies: true, end: (*election).killCommand},
	{name: "the host dies with the leader", ttls: []time.Duration{ttl, ctl.MinTTL}, atLeader: true, hostDies: true, end: (*election).killCommand},
}

// An elector is a store with its command for elections.
type elector struct {
	durableKind
	command  func(s *faults.Site, host int, path string, ttl time.Duration) []string // the program follows
	isLeader func(ctx context.Context, s *faults.Site, host int) (bool, error)
}

var electors = [2]elector{
	{durableKinds[0], doozerElect, isSessionLeader},
	{durableKinds[1], etcdctlLock, isEtcdLeader},
}

// queueTime is enough for the standbys to enter the queue.
const queueTime = 2 * time.Second

// measureMasters measures the time from a fault of a master until the program of the next one runs. Each of three hosts has a
// node and a candidate.
func measureMasters(r *report.Run) error {
	if !haveEtcd() {
		return nil
	}
	if !cluster.HaveHosts() {
		return errors.New("dead hosts need network namespaces, which this process cannot make")
	}
	for _, f := range masterFaults {
		seconds := make([][2][]float64, len(f.ttls))
		for round := range fewRounds() {
			for which, kind := range electors {
				gaps, err := f.measure(r, kind, round)
				if err != nil {
					return fmt.Errorf("%s: %w", f.name, err)
				}
				for k, gap := range gaps {
					seconds[k][which] = append(seconds[k][which], gap.Seconds())
				}
			}
		}
		for k, s := range seconds {
			what := fmt.Sprintf("%s, ttl %.0f s", f.name, f.ttls[k].Seconds())
			r.Add(report.Comparison{What: what, Unit: "s", Ours: s[0], Theirs: s[1]}.Figure())
			r.Add(report.Plain(what+": each round", "%.2f s against %.2f s", s[0], s[1]))
		}
	}
	return nil
}

// measure lets the fault happen at a new cluster, and returns the time without a master for each ttl.
func (f masterFault) measure(r *report.Run, kind elector, round int) ([]time.Duration, error) {
	s, err := faults.NewSite(r.Bins, faults.Spec{Size: servers, Storage: faults.Durable, Server: kind.server})
	if err != nil {
		return nil, err
	}
	defer s.Close()
	if err := faults.Steps(faults.Start(faults.All), kind.serves)(s, s.Members()); err != nil {
		return nil, fmt.Errorf("%w\n%s", err, s.Cluster.Logs())
	}
	leader, err := kind.leader(s)
	if err != nil {
		return nil, err
	}
	host := leader
	if !f.atLeader {
		host = (leader+round%2)%servers + 1
	}
	var elections []*election
	for _, ttl := range f.ttls {
		e := newElection(s, kind, ttl)
		defer e.close()
		if err := e.begin(host); err != nil {
			return nil, err
		}
		elections = append(elections, e)
	}
	// The rounds spread the fault evenly over the time between two renewals.
	time.Sleep(queueTime + ttl/3*time.Duration(round)/time.Duration(fewRounds()))
	current, err := kind.leader(s)
	if err != nil {
		return nil, err
	}
	if current != leader {
		return nil, errors.New("the leader has changed before the fault: the machine is too busy")
	}
	return f.inject(s, host, elections)
}

// inject ends the masters on a host, and returns the time until each has a successor.
func (f masterFault) inject(s *faults.Site, host int, elections []*election) (gaps []time.Duration, err error) {
	if f.hostDies { // the network goes first, because a dead host closes no connection
		if err := faults.CutOff(faults.Host(host)).Inject(s, nil); err != nil {
			return nil, err
		}
	}
	began := time.Now()
	for _, e := range elections {
		if err := f.end(e); err != nil {
			return nil, err
		}
	}
	if f.hostDies {
		s.Kill(host)
	}
	for _, e := range elections {
		next, err := e.awaitMaster()
		if err != nil {
			return nil, err
		}
		if next.Before(began) {
			return nil, errors.New("the master has changed before the fault: the machine is too busy")
		}
		gaps = append(gaps, next.Sub(began))
	}
	return gaps, nil
}

// leader returns the host whose node decides when sessions expire.
func (kind elector) leader(s *faults.Site) (host int, err error) {
	err = s.Await("a node is the leader", func(ctx context.Context) error {
		for _, host = range s.Members() {
			isLeader, err := kind.isLeader(ctx, s, host)
			if err != nil || isLeader {
				return err
			}
		}
		return errors.New("there is no leader")
	})
	return host, err
}

func isSessionLeader(ctx context.Context, s *faults.Site, host int) (bool, error) {
	c, err := s.Cluster.Dial(ctx, host)
	if err != nil {
		return false, err
	}
	defer c.Close()
	self, err := c.Self(ctx)
	if err != nil {
		return false, err
	}
	leader, _, err := c.GetLatest(ctx, store.KeeperPath)
	return string(leader) == self, err
}

func isEtcdLeader(ctx context.Context, s *faults.Site, host int) (bool, error) {
	c, err := etcd.New(etcd.Config{Endpoints: []string{s.EtcdAddr(host)}})
	if err != nil {
		return false, err
	}
	defer c.Close()
	status, err := c.Status(ctx, s.EtcdAddr(host))
	return err == nil && status.Leader == status.Header.MemberId, err
}

func doozerElect(s *faults.Site, _ int, path string, ttl time.Duration) []string {
	return []string{s.Bins.Doozer, "-a", strings.Join(s.Cluster.Addrs(servers), ","), "elect", "-ttl", ttl.String(), path, "candidate"}
}

// etcdctlLock uses only the node of its own host, which is the best case for etcd: no standby waits for a dead node.
func etcdctlLock(s *faults.Site, host int, path string, ttl time.Duration) []string {
	return []string{"etcdctl", "--endpoints", s.EtcdAddr(host), "lock", "--ttl", fmt.Sprint(ttl.Seconds()), "--", path}
}

// An election has a candidate on each host.
type election struct {
	site       *faults.Site
	command    func(host int) []string
	log        string // the standard error of the candidates
	fifo       string // a master's program reads this file, and exits at its end
	starts     startTimes
	candidates []*exec.Cmd // the first master comes first
}

// startTimes is the standard output of the candidates. Each program prints one byte when it starts.
type startTimes chan time.Time

func (s startTimes) Write(p []byte) (int, error) {
	select {
	case s <- time.Now():
	default: // nobody waits for later masters
	}
	return len(p), nil
}

func newElection(s *faults.Site, kind elector, ttl time.Duration) *election {
	name := s.NewName("master")
	fifo := filepath.Join(s.Dir, name)
	command := func(host int) []string {
		return append(kind.command(s, host, "/"+name, ttl), "sh", "-c", `echo; exec cat "$0"`, fifo)
	}
	return &election{site: s, command: command, log: fifo + ".log", fifo: fifo, starts: make(startTimes, servers)}
}

// begin starts the master on a host, and then the standbys on the others.
func (e *election) begin(host int) error {
	if err := syscall.Mkfifo(e.fifo, 0o600); err != nil {
		return err
	}
	if err := e.startCandidate(host, runOnce); err != nil {
		return err
	}
	if _, err := e.awaitMaster(); err != nil {
		return err
	}
	return errors.Join(e.startCandidate(host%servers+1, runAgain), e.startCandidate((host+1)%servers+1, runAgain))
}

// These scripts get the log and the command. A standby that fails is started again, as by a service manager.
const (
	runOnce  = `exec "$@" 2>>"$0"`
	runAgain = `until "$@" 2>>"$0"; do sleep 0.1; done`
)

func (e *election) startCandidate(host int, script string) error {
	cmd := e.site.Cluster.Command(host, "sh", append([]string{"-c", script, e.log}, e.command(host)...)...)
	cmd.Env = append(cmd.Env, "no_proxy=*", "NO_PROXY=*")
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	cmd.Stdout, cmd.WaitDelay = e.starts, time.Second
	if err := cmd.Start(); err != nil {
		return err
	}
	e.candidates = append(e.candidates, cmd)
	return nil
}

// awaitMaster returns when the next program has started.
func (e *election) awaitMaster() (time.Time, error) {
	select {
	case at := <-e.starts:
		return at, nil
	case <-time.After(outageTimeout):
		said, err := os.ReadFile(e.log)
		return time.Time{}, errors.Join(fmt.Errorf("no master within %v:\n%s", outageTimeout, said), err)
	}
}

func (e *election) endProgram() error {
	f, err := os.OpenFile(e.fifo, os.O_WRONLY|syscall.O_NONBLOCK, 0) // fails if no program runs
	if err != nil {
		return err
	}
	return f.Close()
}

func (e *election) killCommand() error { return e.candidates[0].Process.Kill() }

func (e *election) close() {
	for _, cmd := range e.candidates {
		cluster.KillGroup(cmd)
	}
	for _, cmd := range e.candidates {
		_ = cmd.Wait() // it was killed
	}
}
