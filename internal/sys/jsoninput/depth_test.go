package jsoninput

import (
	"strings"
	"testing"

	"github.com/bmizerany/assert"
)

func TestOnlyNestingCountsAsDepth(t *testing.T) {
	deep := strings.Repeat(`[{"a":`, MaxDepth/2)
	for text, want := range map[string]error{
		deep:                              nil,
		deep + `[`:                        errTooDeep,
		deep + `"[\"["`:                   nil,
		`["\\]",` + deep:                  errTooDeep,
		`["\\",` + deep:                   errTooDeep,
		strings.Repeat(`[],`, 2*MaxDepth): nil,
	} {
		assert.Equal(t, want, CheckDepth([]byte(text)), text)
	}
}
