package main

import (
	"regexp"

	"github.com/ha/doozerd/internal/test/compare/figures/survey"
	"github.com/ha/doozerd/internal/test/e2e/report"
)

// The floors of the survey, as ratios of CPU time.
const (
	maxCPURatio     = 1.1 // to etcd, and to the baseline
	maxListingRatio = 0.75
)

// largeListing matches the jobs that list 10,000 files or more.
var largeListing = regexp.MustCompile(`(Getdir|Walk|range|list|export) of 1\d\d?,000|cli (ls|find|show|export), \d{5}`)

// measureSurvey compares the CPU time of all nodes for the same work.
func measureSurvey(r *report.Run) error {
	chosen, err := regexp.Compile(*chosenRows)
	if err != nil || !haveControl(r) {
		return err
	}
	s := survey.Survey{Ours: r.Bins, Rounds: fewRounds(), Wants: func(name string) bool { return r.Wants(name) && chosen.MatchString(name) }}
	if *baseline != "" {
		old, err := baselinePrograms()
		if err != nil {
			return err
		}
		s.Baseline = &old
	}
	return s.Run(func(cost survey.Result) {
		comparison := report.Comparison{What: cost.Name, Unit: "µs", Ours: cost.Ours, Theirs: cost.Theirs}
		switch {
		case len(cost.Theirs) == 0:
			r.Add(report.Plain(cost.Name, "%s", report.Spread(cost.Ours, "µs")))
		case s.Baseline == nil && largeListing.MatchString(cost.Name):
			r.Add(comparison.AtMost(maxListingRatio))
		default:
			r.Add(comparison.AtMost(maxCPURatio))
		}
	})
}
