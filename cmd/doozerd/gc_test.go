package main

import (
	"testing"

	"github.com/bmizerany/assert"
)

// A small heap may grow by more than half, and a large one by no more than that.
func TestGCPercent(t *testing.T) {
	for live, want := range map[uint64]int{0: 400, 3 << 20: 400, 10 << 20: 200, 16 << 20: 100, 24 << 20: 50, 1 << 40: 50} {
		assert.Equal(t, want, gcPercentFor(live), live)
	}
}
