package faults

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/ha/doozerd/client"
)

// An Outcome is what a round has cost the cluster. Each one includes those before it.
type Outcome int

// The outcomes.
const (
	Intact  Outcome = iota // no write is lost, and revs, locks and watches continue
	Jumped                 // a revision jump. The workloads know which writes may be lost
	Emptied                // the cluster has begun again, empty or from a backup
)

func (o Outcome) String() string {
	return []string{"no loss", "a revision jump", "the loss of all data"}[o]
}

// An injury is what has happened to a host.
type injury int

const (
	unreachable injury = 1 << iota // it stalls, or is partitioned
	stopped                        // by SIGTERM
	crashed
)

// harm is what has happened to the cluster.
type harm struct {
	injuries  map[int]injury // by host, since the cluster was healthy
	at        time.Time      // of the last injury
	crashedAt time.Time      // when a host has crashed last
	allowed   Outcome        // in this round
	inDoubt   bool           // a write of the operator may be applied at the end of this round
	isNew     bool           // the operator has founded the cluster again in this round
}

func (h *harm) reset() { *h = harm{injuries: map[int]injury{}} }

// guarantee is the table of doc/guarantees.md: the worst outcome if the hosts of a cluster have these injuries. Disaster
// recovery is not in it, because only an operator begins that.
func guarantee(storage Storage, hosts []injury) Outcome {
	var all injury
	intact, running := 0, 0
	for _, i := range hosts {
		all |= i
		if i == 0 {
			intact++
		}
		if i&(stopped|crashed) == 0 {
			running++
		}
	}
	switch {
	case storage == Durable, 2*intact > len(hosts), all == unreachable, all == stopped:
		return Intact
	case storage == Memory && running == 0:
		return Emptied
	}
	return Jumped
}

// suffer records an injury of some hosts, before it happens.
func (s *Site) suffer(i injury, hosts ...int) {
	s.mu.Lock()
	for _, n := range hosts {
		s.harm.injuries[n] |= i
	}
	s.harm.at = time.Now()
	if i == crashed {
		s.harm.crashedAt = time.Now()
	}
	var injuries []injury
	for _, n := range s.members {
		injuries = append(injuries, s.harm.injuries[n])
	}
	s.harm.allowed = max(s.harm.allowed, guarantee(s.Storage, injuries))
	s.mu.Unlock()
	for _, n := range hosts {
		s.tell(func(o observer) { o.disturbed(n) })
	}
}

// recovered records that the faults of some hosts are over.
func (s *Site) recovered(hosts ...int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.hasIntactQuorum() {
		s.quorumBackAt = time.Now()
	}
	for _, n := range hosts {
		delete(s.harm.injuries, n)
	}
}

// hasIntactQuorum reports whether a quorum of the members has had no fault since the cluster was healthy. The caller holds
// s.mu.
func (s *Site) hasIntactQuorum() bool {
	intact := slices.DeleteFunc(slices.Clone(s.members), func(n int) bool { return s.harm.injuries[n] != 0 })
	return 2*len(intact) > len(s.members)
}

// lackedQuorumSince reports whether faults have hit a quorum of the hosts at some time after t.
func (s *Site) lackedQuorumSince(t time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return !s.hasIntactQuorum() || s.quorumBackAt.After(t)
}

// allow accepts an outcome for this round, after something for which the manual promises no better.
func (s *Site) allow(o Outcome) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.harm.allowed = max(s.harm.allowed, o)
}

// intact returns the members that have had no fault since the cluster was healthy, or all if there is none.
func (s *Site) intact() []int {
	s.mu.Lock()
	defer s.mu.Unlock()
	hosts := slices.DeleteFunc(slices.Clone(s.members), func(n int) bool { return s.harm.injuries[n] != 0 })
	if len(hosts) == 0 {
		return slices.Clone(s.members)
	}
	return hosts
}

// sentinelPath is written once. So its rev shows a jump, and it is missing if the data is.
const sentinelPath = "/sentinel"

// outcome finds out what this round has cost, and returns an error if that is more than the manual allows.
func (s *Site) outcome() (o Outcome, err error) {
	var rev int64
	err = s.do("the sentinel is read", func(ctx context.Context, cl *client.Client) error {
		_, rev, err = cl.Get(ctx, sentinelPath, client.Now)
		return err
	})
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case err != nil:
		return o, err
	case s.harm.isNew:
		return Emptied, nil
	case rev == client.Missing:
		o = Emptied
	case rev != s.sentinel:
		o, s.sentinel = Jumped, rev
	}
	if o > s.harm.allowed {
		return o, fmt.Errorf("the outcome is %v, and the manual promises %v at worst", o, s.harm.allowed)
	}
	return o, nil
}

// writes are the acknowledged writes of the workloads.
type writes struct {
	revs    []int64 // of this round
	last    time.Time
	pauses  []pause       // of more than a second
	longest time.Duration // pause of this round
}

// A pause is a time without a write.
type pause struct{ from, to time.Time }

// NoteWrite records that a write was acknowledged.
func (s *Site) NoteWrite(rev int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	w, now := &s.writes, time.Now()
	if !w.last.IsZero() {
		w.longest = max(w.longest, now.Sub(w.last))
		if now.Sub(w.last) > time.Second {
			w.pauses = append(w.pauses, pause{w.last, now})
		}
	}
	w.last = now
	w.revs = append(w.revs, rev)
	s.counts["writes"]++
}

// pausedSince reports whether no write was acknowledged for some length of time, which has ended after t or not at all.
// The manual promises some things only for shorter outages. A machine that is too busy looks the same.
func (s *Site) pausedSince(t time.Time, length time.Duration) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	isLong := func(p pause) bool { return p.to.After(t) && p.to.Sub(p.from) >= length }
	return isLong(pause{s.writes.last, time.Now()}) || slices.ContainsFunc(s.writes.pauses, isLong)
}
