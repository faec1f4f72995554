package main

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"time"
)

// The faults of a host.
const (
	killed  = "killed"
	stopped = "stopped for a while"
	ended   = "asked to end"
	mixed   = "each of the three"    // chosen for each host
	rolling = "asked to end in turn" // all hosts: each one as soon as the one before was started again
)

var faults = []string{killed, killed, stopped, ended, ended, mixed, rolling}

// A plan is what happens in one round.
type plan struct {
	fault string
	hosts []int
	of    int
	slow  []int // hosts that have little processor time for some seconds
	early bool  // the next round does not wait for the cluster
}

func (p plan) String() string {
	text := fmt.Sprintf("%d of %d hosts %s", len(p.hosts), p.of, p.fault)
	if len(p.slow) > 0 {
		text += ", slow hosts"
	}
	return text
}

const (
	oneInSlow   = 6 // rounds have slow hosts
	oneInEarly  = 5 // rounds end before the cluster is healthy
	slowFor     = 10 * time.Second
	longestStop = 15 * time.Second
	oneInLong   = 40               // stops take longStop, after which a voter was evicted
	longStop    = 70 * time.Second // more than the default of -timeout
)

// choose plans a round whose description contains the text of the option only.
func (s *series) choose(r *rand.Rand) plan {
	for {
		n := s.options.hosts
		p := plan{fault: faults[r.IntN(len(faults))], of: n, early: r.IntN(oneInEarly) == 0}
		some := 1 + r.IntN(n)
		if p.fault == rolling {
			some = n
		}
		for _, k := range r.Perm(n)[:some] {
			if !s.all[k].isBusy() {
				p.hosts = append(p.hosts, k+1)
			}
		}
		if r.IntN(oneInSlow) == 0 && s.limited() {
			for _, k := range r.Perm(n)[:1+r.IntN(n)] {
				p.slow = append(p.slow, k+1)
			}
		}
		if len(p.hosts) > 0 && strings.Contains(p.String(), s.only) {
			return p
		}
	}
}

// limited reports whether hosts can be slow here.
func (s *series) limited() bool { return s.all[0].slow != nil }

// begin lets the faults begin. They are underway until no host is silent or slow any more.
func (s *series) begin(r *rand.Rand, p plan) {
	s.note("=== round %d: %v %v; slow %v, early %v", s.round, p, p.hosts, p.slow, p.early)
	for _, n := range p.slow {
		_ = s.all[n-1].slow.Set(2 + r.IntN(4))
	}
	recorders := r.IntN(2) == 0
	for _, n := range p.hosts {
		s.all[n-1].setBusy(true)
		s.copies.fault(n)
	}
	if p.fault == rolling {
		signal := endSignals[r.IntN(len(endSignals))]
		s.underway.Go(func() {
			for _, n := range p.hosts {
				s.all[n-1].restart(signal)
				s.all[n-1].setBusy(false)
			}
		})
	} else {
		s.beginTogether(r, p, recorders)
	}
	if len(p.slow) > 0 {
		s.underway.Go(func() {
			s.wait(slowFor)
			for _, n := range p.slow {
				_ = s.all[n-1].slow.Set(100)
			}
		})
	}
}

// beginTogether lets the faults of all hosts begin at the same time.
func (s *series) beginTogether(r *rand.Rand, p plan, recorders bool) {
	for _, n := range p.hosts {
		h, fault := s.all[n-1], p.fault
		if fault == mixed {
			fault = []string{killed, stopped, ended}[r.IntN(3)]
		}
		pause := time.Duration(r.Float64() * r.Float64() * float64(longestStop))
		if r.IntN(oneInLong) == 0 {
			pause = longStop
		}
		signal := endSignals[r.IntN(len(endSignals))]
		s.underway.Go(func() {
			defer h.setBusy(false)
			switch fault {
			case killed:
				h.kill(recorders)
			case stopped:
				h.stop(pause)
			case ended:
				h.end(signal)
			}
		})
	}
}
