package ctl

import (
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/leaps"
)

func TestBeforeSalvage(t *testing.T) {
	const leap = leaps.Salvage << epochBits
	for name, c := range map[string]struct {
		origin    Ancestors
		rev, want int64
	}{
		"a first cluster":      {nil, 1, 0},
		"the next epoch":       {Ancestors{{"A", 40}}, 1<<epochBits + 1, 0},
		"salvaged":             {Ancestors{{"A", 40}}, leap + 1, 40},
		"salvaged twice":       {Ancestors{{"B", leap + 1}, {"A", 40}}, 2*leap + 1, 40},
		"used since":           {Ancestors{{"B", leap + 1}, {"A", 40}}, 2*leap + 9, 0},
		"used, salvaged again": {Ancestors{{"C", 2*leap + 9}, {"B", leap + 1}, {"A", 40}}, 3*leap + 1, 2*leap + 9},
	} {
		assert.Equal(t, c.want, c.origin.BeforeSalvage(c.rev), name)
	}
}
