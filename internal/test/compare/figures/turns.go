package main

import (
	"fmt"
	"slices"
	"time"

	"github.com/ha/doozerd/internal/test/e2e/cluster"
	"github.com/ha/doozerd/internal/test/e2e/report"
)

// A system is a cluster with the clients that put load on it.
type system struct {
	*cluster.Cluster
	dial  cluster.Dialer
	addrs []string
}

// series are the results of a system, one for each round. Times are in milliseconds.
type series struct{ rates, p50s, p99s, processors []float64 }

// turns are our series and that of the other system.
type turns [2]series

// turnSpan is for how long a load is measured in each round.
const turnSpan = 2 * time.Second

// inTurns measures a load of two systems in turns. A single client uses another node in each round.
func inTurns(clients int, ours, theirs system) (results turns, err error) {
	for k := range rounds {
		for which, of := range []system{ours, theirs} {
			first := k % len(of.addrs)
			l, err := cluster.BeginLoad(of.dial, clients, slices.Concat(of.addrs[first:], of.addrs[:first])...)
			if err != nil {
				return results, err
			}
			s, err := measureLoad(of.Cluster, l, turnSpan)
			if err != nil {
				return results, err
			}
			to := &results[which]
			to.rates, to.p50s = append(to.rates, s.rate), append(to.p50s, milliseconds(s.p50))
			to.p99s, to.processors = append(to.p99s, milliseconds(s.p99)), append(to.processors, milliseconds(s.processor))
		}
	}
	return results, nil
}

func (t turns) rates(what string) report.Comparison {
	return report.Comparison{What: what, Unit: "/s", Ours: t[0].rates, Theirs: t[1].rates}
}

func (t turns) cpu(what string) report.Comparison {
	return report.Comparison{What: what, Unit: "ms", Ours: t[0].processors, Theirs: t[1].processors}
}

// compareRates adds the ratio of our rate to that of another store. A goal of 0 is none.
func compareRates(r *report.Run, what string, goal float64, clients int, ours, theirs system) error {
	if !r.Wants(what) {
		return nil
	}
	results, err := inTurns(clients, ours, theirs)
	if err != nil {
		return fmt.Errorf("%w\n%s", err, theirs.Logs())
	}
	r.Add(results.rates(what).AtLeast(goal))
	return nil
}
