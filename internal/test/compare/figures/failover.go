package main

import (
	"bufio"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/ha/doozerd/internal/test/compare/writers/verdict"
	"github.com/ha/doozerd/internal/test/e2e/cluster"
	"github.com/ha/doozerd/internal/test/e2e/cluster/faults"
	"github.com/ha/doozerd/internal/test/e2e/report"
)

// This file checks what becomes of writes while their node fails. The clients and their judge are in ../writers.

var (
	failoverAlone  = flag.Bool("alone", false, "in the parts failover and ttls, measure neither etcd nor the baseline")
	failoverTrials = flag.Int("trials", 1, "in the part failover, how often each fault happens, each time to the next host")
)

const (
	// The goals for the longest waits while a minority of the hosts has one fault.
	maxClientWait  = 250 * time.Millisecond
	maxCommandWait = 400 * time.Millisecond

	failoverWarmUp = 500 * time.Millisecond
	silenceSpan    = 3500 * time.Millisecond // a client that cannot move its write gives up on a silent node after 3 s
	downSpan       = time.Second             // of a killed node, which its clients notice at once
	lateSpan       = 300 * time.Millisecond  // after the recovery, in which a held write may still be applied

	failoverHistory = "50000" // changes that a node keeps: more than a trial makes
)

// A writeFault happens while writers work.
type writeFault struct {
	faults.Fault
	hasGoals bool // for the waits
	isOutage bool // no node runs for a moment
}

func silence(f faults.Fault, name string) writeFault {
	return writeFault{Fault: f.Then(faults.Wait(silenceSpan)).Named(name), hasGoals: true}
}

// blink is so short that the node often wakes up with a write while its client moves that write.
func blink(t faults.Target) faults.Fault {
	return faults.Frozen(t).Then(faults.Wait(80*time.Millisecond), faults.WaitUpTo(500*time.Millisecond))
}

var minorityFaults = []writeFault{
	{Fault: faults.Killed(faults.One).Then(faults.Wait(downSpan)).Named("a host is killed"), hasGoals: true},
	silence(faults.Frozen(faults.One), "a host is frozen"),
	silence(faults.Partitioned(faults.One), "a host is cut from its peers"),
	silence(faults.CutFromClients(faults.One), "a host is cut from its clients"),
	silence(faults.CutOff(faults.One), "a host is cut from both"),
	silence(faults.MuteToClients(faults.One), "the answers of a host are lost"),
	{Fault: faults.InTurn("each host freezes briefly", blink, faults.Wait(200*time.Millisecond))},
}

var (
	twoFrozen     = writeFault{Fault: silence(faults.Frozen(faults.Minority), "two hosts are frozen").Fault}
	allCrash      = writeFault{Fault: faults.Killed(faults.All).Named("all are killed and restarted"), isOutage: true}
	allStop       = writeFault{Fault: faults.Stopped(faults.All).Named("all get SIGTERM and are restarted"), isOutage: true}
	singleFrozen  = writeFault{Fault: silence(faults.Frozen(faults.One), "it is frozen").Fault}
	singleCrashes = writeFault{Fault: allCrash.Named("it is killed and restarted"), isOutage: true}
)

// A failoverSetUp is one cluster, which has its faults in turn. With secrets, the writers are a user.
type failoverSetUp struct {
	name   string
	spec   faults.Spec
	faults []writeFault
}

var failoverSetUps = []failoverSetUp{
	{"durable", faults.Spec{Size: 3}, append(slices.Clip(minorityFaults), allCrash, allStop)},
	{"in memory", faults.Spec{Size: 3, Storage: faults.Memory}, minorityFaults},
	{"five hosts", faults.Spec{Size: 5}, append(slices.Clip(minorityFaults), twoFrozen)},
	{"a user with TLS", faults.Spec{Size: 3, TLS: true, Secrets: true}, minorityFaults},
	{"a single durable node", faults.Spec{Size: 1}, []writeFault{singleFrozen, singleCrashes}},
	{"a single node in memory", faults.Spec{Size: 1, Storage: faults.Memory}, []writeFault{singleFrozen}},
}

// measureFailover fails unless each write of this commit is applied once, in its turn, and gets its true result.
func measureFailover(r *report.Run) (failed error) {
	wanted, err := regexp.Compile(*chosenRows)
	switch {
	case err != nil:
		return err
	case *failoverTrials < 1:
		return errors.New("-trials must be at least 1")
	case !cluster.HaveHosts():
		return errors.New("cuts need network namespaces, which this process cannot make")
	}
	if err := buildClients(r.Bins, "writers"); err != nil {
		return err
	}
	hasControl := !*failoverAlone && haveControl(r)
	chosen := 0
	for _, u := range failoverSetUps {
		u.faults = slices.DeleteFunc(slices.Clone(u.faults), func(f writeFault) bool { return !wanted.MatchString(u.row(f)) || !r.Wants(u.row(f)) })
		chosen += len(u.faults)
		if len(u.faults) > 0 {
			failed = errors.Join(failed, u.measure(r, hasControl))
		}
	}
	if chosen == 0 {
		return fmt.Errorf("no row matches %q", *chosenRows)
	}
	return failed
}

func (u failoverSetUp) row(f writeFault) string { return u.name + ", " + f.Name }

// suitsEtcd reports whether etcdCommand starts such a cluster.
func (u failoverSetUp) suitsEtcd() bool { return u.spec.Storage != faults.Memory && !u.spec.TLS }

func (u failoverSetUp) measure(r *report.Run, hasControl bool) (failed error) {
	ours, control := comparedKinds()[0], comparedKinds()[1]
	verdicts, err := u.judge(r, ours)
	if err != nil {
		return err
	}
	var theirs []verdict.Verdict
	if hasControl && (!control.isEtcd() || u.suitsEtcd()) {
		theirs, failed = u.judge(r, control)
	}
	for k, f := range u.faults {
		v := verdicts[k]
		writes := report.Figure{What: u.row(f) + ": writes", Figure: describeWrites(v), Goal: "none", Met: v.IsClean()}
		waits := report.Figure{What: u.row(f) + ": longest wait", Figure: describeWaits(v)}
		if f.hasGoals {
			waits.Goal = fmt.Sprintf("≤ %g s, ≤ %g s", maxClientWait.Seconds(), maxCommandWait.Seconds())
			waits.Met = v.ClientWait <= maxClientWait && v.CommandWait <= maxCommandWait
		}
		if theirs != nil {
			writes.Figure += fmt.Sprintf(" (%s: %s)", control.name, describeWrites(theirs[k]))
			waits.Figure += fmt.Sprintf(" (%s: %s)", control.name, describeWaits(theirs[k]))
		}
		r.Add(writes)
		r.Add(waits)
		if !v.IsClean() {
			failed = errors.Join(failed, fmt.Errorf("%s: %s\n\t%s", u.row(f), describeWrites(v), strings.Join(v.Examples, "\n\t")))
		}
	}
	return failed
}

func describeWrites(v verdict.Verdict) string {
	text := fmt.Sprintf("%d failed, %d doubled, %d late", v.Failed, v.Doubled, v.Late)
	if v.Untrue > 0 {
		text += fmt.Sprintf(", %d with an untrue answer", v.Untrue)
	}
	return fmt.Sprint(text, " of ", v.Writes)
}

func describeWaits(v verdict.Verdict) string {
	return fmt.Sprintf("client %.2f s, command %.2f s", v.ClientWait.Seconds(), v.CommandWait.Seconds())
}

// judge returns a verdict for each fault. Each trial begins with the next host.
func (u failoverSetUp) judge(r *report.Run, kind durableKind) ([]verdict.Verdict, error) {
	verdicts := make([]verdict.Verdict, len(u.faults))
	u.spec.Flags = []string{"-hist", failoverHistory}
	err := kind.withSite(r, u.spec, func(s *faults.Site) error {
		order := s.Members()
		if err := faults.Steps(kind.isHealthy, admitWriters)(s, order); err != nil {
			return err
		}
		for k, f := range u.faults {
			for range *failoverTrials {
				v, err := f.try(s, kind, order)
				if err != nil {
					return fmt.Errorf("%s: %w", f.Name, err)
				}
				verdicts[k].Add(v)
				order = slices.Concat(order[1:], order[:1])
			}
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("%s, %s: %w", kind.name, u.name, err)
	}
	return verdicts, nil
}

// admitWriters is a step that makes the user of the writers, if the site has secrets.
func admitWriters(s *faults.Site, _ []int) error {
	if !s.Secrets {
		return nil
	}
	token, err := s.Doozer("grant", "writers", "-write", "/")
	s.Token = strings.TrimSpace(token)
	return err
}

// try lets the fault happen once, while new writers work. The last host of the order is their witness: it is killed only
// if all are.
func (f writeFault) try(s *faults.Site, kind durableKind, order []int) (v verdict.Verdict, err error) {
	cmd := s.Application(clientsOf(s.Bins, "writers"), "-doozer", s.Bins.Doozer, "-dir", s.NewName("/trial"),
		"-witness", kind.addr(s, order[len(order)-1]), fmt.Sprint("-etcd=", kind.isEtcd()), fmt.Sprint("-outage=", f.isOutage))
	cmd.Stderr = os.Stderr
	in, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	if err := errors.Join(inErr, outErr, cmd.Start()); err != nil {
		return v, err
	}
	defer func() {
		in.Close()
		err = errors.Join(err, cmd.Wait())
	}()
	lines := bufio.NewReader(out)
	if _, err := lines.ReadString('\n'); err != nil {
		return v, fmt.Errorf("the writers have not started: %w", err)
	}
	if err := faults.Steps(faults.Wait(failoverWarmUp), f.Inject, f.Heal, kind.isHealthy, faults.Wait(lateSpan))(s, order); err != nil {
		return v, err
	}
	in.Close()
	if err := json.NewDecoder(lines).Decode(&v); err != nil {
		return v, fmt.Errorf("the writers have no verdict: %w", err)
	}
	return v, nil
}

func (kind durableKind) isEtcd() bool { return kind.server != nil }

// isHealthy is a step that waits until the cluster survives the next fault.
func (kind durableKind) isHealthy(s *faults.Site, hosts []int) error {
	if kind.isEtcd() {
		return kind.serves(s, hosts)
	}
	return s.AwaitHealth()
}
