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

// series are the results of a system, one for each round.
type series struct{ rates, p50s, p99s, processors []float64 }

// inTurns measures a load of two systems in turns. A single client uses another node in each round.
func inTurns(clients int, ours, theirs system) (results [2]series, err error) {
	for k := range rounds {
		for which, of := range []system{ours, theirs} {
			first := k % len(of.addrs)
			l, err := cluster.BeginLoad(of.dial, clients, slices.Concat(of.addrs[first:], of.addrs[:first])...)
			if err != nil {
				return results, err
			}
			s, err := measureLoad(of.Cluster, l, 3*time.Second)
			if err != nil {
				return results, err
			}
			to := &results[which]
			to.rates, to.p50s = append(to.rates, s.rate), append(to.p50s, float64(s.p50))
			to.p99s, to.processors = append(to.p99s, float64(s.p99)), append(to.processors, float64(s.processor))
		}
	}
	return results, nil
}

// rateRatio returns the ratio of the rates, and the rates themselves as a detail.
func rateRatio(results [2]series) (ratio float64, detail string) {
	ours, theirs := results[0].rates, results[1].rates
	return report.Ratio(ours, theirs), fmt.Sprintf(" (%.0f to %.0f)", report.Median(ours), report.Median(theirs))
}

// compareRates adds the ratio of our rate to that of another store. A goal of 0 is none.
func compareRates(r *report.Run, what string, goal float64, clients int, ours, theirs system) error {
	results, err := inTurns(clients, ours, theirs)
	if err != nil {
		return fmt.Errorf("%w\n%s", err, theirs.Logs())
	}
	ratio, detail := rateRatio(results)
	if goal == 0 {
		r.Add(report.Plain(what, "%.2f%s", ratio, detail))
	} else {
		r.Add(report.AtLeast(what, goal, ratio, "%.2f", detail))
	}
	return nil
}
