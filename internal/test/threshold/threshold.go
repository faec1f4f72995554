// Package threshold makes a model test fail unless its seeds have reached the sizes at which the code takes another path.
// It knows no threshold itself, and judges no result.
package threshold

import (
	"maps"
	"slices"
	"testing"
)

// A Record has the sides of each threshold that a test has been on. It is for one goroutine.
type Record map[string]sides

type sides struct{ below, above bool }

// Require returns a record for these thresholds. At its end, the test fails unless it has been on both sides of each.
func Require(t testing.TB, names ...string) Record {
	r := Record{}
	for _, name := range names {
		r[name] = sides{}
	}
	t.Cleanup(func() {
		missed := r.missed()
		if len(missed) > 0 && !t.Failed() {
			t.Errorf("the seeds have not crossed these thresholds: %q", missed)
		}
	})
	return r
}

// Note notes on which side of a threshold the test is. It ignores a threshold that the test does not require.
func (r Record) Note(name string, isAbove bool) {
	if s, isRequired := r[name]; isRequired {
		r[name] = sides{below: s.below || !isAbove, above: s.above || isAbove}
	}
}

func (r Record) missed() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(r)), func(name string) bool { return r[name].below && r[name].above })
}
