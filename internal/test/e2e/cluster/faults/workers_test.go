package faults

import (
	"strings"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/test/need"
)

func TestJudgeOfAContest(t *testing.T) {
	moves := func(a, b verdict) []attempt { return []attempt{{place: "a", verdict: a}, {place: "b", verdict: b}} }
	takes := func(a, b verdict) []attempt { return []attempt{{verdict: a}, {verdict: b}} }
	for _, c := range []struct {
		creation     verdict
		rivals       []attempt
		found, fault string
	}{
		{refused, nil, "", ""},
		{refused, nil, "new", "has taken effect"},
		{inDoubt, nil, "", ""},
		{inDoubt, nil, "new", ""},
		{succeeded, takes(succeeded, refused), "", ""},
		{succeeded, takes(succeeded, succeeded), "", "several winners"},
		{succeeded, takes(succeeded, inDoubt), "new", "is lost"},
		{succeeded, takes(refused, refused), "", "has taken effect"},
		{succeeded, moves(inDoubt, refused), "new", ""},
		{succeeded, moves(inDoubt, refused), "a", ""},
		{succeeded, moves(inDoubt, refused), "b", "has taken effect"},
		{succeeded, moves(inDoubt, inDoubt), "", "is lost"},
		{succeeded, moves(inDoubt, succeeded), "a", "is lost"},
		{succeeded, moves(inDoubt, succeeded), "a b", "several places"},
	} {
		fault := contest{attempt{place: "new", verdict: c.creation}, c.rivals}.judge(strings.Fields(c.found))
		assert.Equal(t, c.fault == "", fault == "", c, fault)
		assert.T(t, strings.HasSuffix(fault, c.fault), c, fault)
	}
}

func TestEachJobHasOneWinnerWhileHostsCrash(t *testing.T) {
	need.Slow(t)
	sc := routine(Spec{}, 0, Killed(One).Then(CheckClients), Killed(All))
	sc.Workloads = []Workload{Workers}
	play(t, 2, sc)
}
