package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"
	"time"

	"github.com/ha/doozerd/internal/test/e2e/cluster"
	"github.com/ha/doozerd/internal/test/e2e/cluster/faults"
	"github.com/ha/doozerd/internal/test/e2e/report"
)

// measureStalls measures what clients notice of hosts that stand still, and of one that joins.
func measureStalls(r *report.Run) error {
	err := withSite(r, func(s *faults.Site) error {
		var gaps []time.Duration
		for k := range 2 * rounds {
			gap, err := stopTwo(s, k%3+1)
			if err != nil {
				return err
			}
			gaps = append(gaps, gap)
		}
		r.Add(longestOf(gaps, "a voter that was stopped continues and another one is stopped", 250*time.Millisecond))
		return errors.Join(standStill(r, s), starve(r, s))
	})
	if err != nil {
		return err
	}
	return withCluster(r, 3, noWeb, func(c *cluster.Cluster) error {
		const files = 250_000
		if err := c.Fill(context.Background(), "/many", files); err != nil {
			return err
		}
		var gaps []time.Duration
		for range rounds {
			gap, err := joinUnderLoad(c)
			if err != nil {
				return err
			}
			gaps = append(gaps, gap)
		}
		r.Add(longestOf(gaps, fmt.Sprintf("a node joins, %d files", files), 100*time.Millisecond))
		return nil
	})
}

// longestOf returns the figure for the longest of some times without a write.
func longestOf(gaps []time.Duration, what string, goal time.Duration) report.Figure {
	return report.AtMost("longest time without a write, "+what+", "+counted(manyClients, "client"), goal, round(slices.Max(gaps)), "%v",
		fmt.Sprintf(" (median of %d: %v)", len(gaps), round(report.Median(gaps))))
}

// longestGap returns the longest time between two answers from began to ended.
func longestGap(answers []cluster.Ack, began, ended time.Time) (gap time.Duration) {
	last := began
	for _, a := range answers {
		if a.At.After(began) && a.At.Before(ended) {
			gap, last = max(gap, a.At.Sub(last)), a.At
		}
	}
	return max(gap, ended.Sub(last))
}

// stopTwo stops a voter for a while, and another one soon after the first has continued. It returns the longest time without a
// write after that.
func stopTwo(s *faults.Site, first int) (time.Duration, error) {
	second := first%3 + 1
	l, err := s.Cluster.NewLoad(manyClients, 1, 2, 3)
	if err != nil {
		return 0, err
	}
	time.Sleep(time.Second)
	s.Signal(syscall.SIGSTOP, first)
	time.Sleep(1500 * time.Millisecond)
	s.Signal(syscall.SIGCONT, first)
	time.Sleep(300 * time.Millisecond)
	began := time.Now()
	s.Signal(syscall.SIGSTOP, second)
	time.Sleep(2500 * time.Millisecond)
	ended := time.Now()
	s.Signal(syscall.SIGCONT, second)
	gap := longestGap(l.End(), began, ended)
	time.Sleep(time.Second)
	return gap, nil
}

// joinUnderLoad returns the longest time without a write while a node joins, which ends then.
func joinUnderLoad(c *cluster.Cluster) (time.Duration, error) {
	l, err := c.NewLoad(manyClients, 1, 2, 3)
	if err != nil {
		return 0, err
	}
	time.Sleep(time.Second)
	began := time.Now()
	_, err = c.Sh("run 4 -a $(addr 1); serving 4")
	time.Sleep(time.Second) // it has to catch up with what was written meanwhile
	ended := time.Now()
	gap := longestGap(l.End(), began, ended)
	if err == nil {
		_, err = c.Sh("kill $(pid 4); ended 4")
	}
	return gap, err
}

// starve gives a voter 5 % of a processor, as a small container has.
func starve(r *report.Run, s *faults.Site) error {
	if !s.Throttle(5, 3) {
		fmt.Println("no figure for a starved voter: this machine allows no cgroups")
		return nil
	}
	defer s.Throttle(100, 3)
	l, err := s.Cluster.NewLoad(manyClients, 1, 2)
	if err != nil {
		return err
	}
	time.Sleep(time.Second)
	began := time.Now()
	time.Sleep(10 * time.Second)
	ended := time.Now()
	gap := longestGap(l.End(), began, ended)
	r.Add(longestOf([]time.Duration{gap}, "a voter has 5 % of a processor", 500*time.Millisecond))
	return nil
}

// standStill stops a voter for 100 ms in each second. Each of its own clients waits for that long once in each second. On a slow machine,
// those are more than a thousandth of all writes, so the clients of the other voters have a figure of their own.
func standStill(r *report.Run, s *faults.Site) error {
	const stops, ownClients = 10, manyClients / 3
	own, err := s.Cluster.NewLoad(ownClients, 3)
	if err != nil {
		return err
	}
	others, err := s.Cluster.NewLoad(manyClients-ownClients, 1, 2)
	if err != nil {
		own.End()
		return err
	}
	for range stops {
		time.Sleep(900 * time.Millisecond)
		s.Signal(syscall.SIGSTOP, 3)
		time.Sleep(100 * time.Millisecond)
		s.Signal(syscall.SIGCONT, 3)
	}
	elsewhere := others.End()
	all := append(own.End(), elsewhere...)
	if len(elsewhere) == 0 {
		return errors.New("no answers")
	}
	const what, goal = "time that 999 of 1000 writes take at most, a voter stands still for 100 ms in each second", 50 * time.Millisecond
	r.Add(report.AtMost(what, goal, mostTake(all), "%v", fmt.Sprintf(" (%d of %d writes waited at that voter)", stops*ownClients, len(all))))
	r.Add(report.AtMost(what+", at the other voters", goal, mostTake(elsewhere), "%v", ""))
	return nil
}

// mostTake returns the time that 999 of 1000 operations take at most.
func mostTake(answers []cluster.Ack) time.Duration {
	var took []time.Duration
	for _, a := range answers {
		took = append(took, a.Took)
	}
	slices.Sort(took)
	return round(took[len(took)*999/1000])
}
