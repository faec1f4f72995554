package ctl

import (
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/jumps"
)

func TestBeforeSalvage(t *testing.T) {
	const jump = jumps.Salvage << epochBits
	for name, c := range map[string]struct {
		origin    Ancestors
		rev, want int64
	}{
		"a first cluster":      {nil, 1, 0},
		"the next epoch":       {Ancestors{{"A", 40}}, 1<<epochBits + 1, 0},
		"salvaged":             {Ancestors{{"A", 40}}, jump + 1, 40},
		"salvaged twice":       {Ancestors{{"B", jump + 1}, {"A", 40}}, 2*jump + 1, 40},
		"used since":           {Ancestors{{"B", jump + 1}, {"A", 40}}, 2*jump + 9, 0},
		"used, salvaged again": {Ancestors{{"C", 2*jump + 9}, {"B", jump + 1}, {"A", 40}}, 3*jump + 1, 2*jump + 9},
	} {
		assert.Equal(t, c.want, c.origin.BeforeSalvage(c.rev), name)
	}
}
