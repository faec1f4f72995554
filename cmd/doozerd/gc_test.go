package main

import (
	"testing"

	"github.com/bmizerany/assert"
)

// A heap may grow by half. A tiny one may grow by more, and so may a large one while that takes little memory.
// A huge one grows by less.
func TestGCPercent(t *testing.T) {
	for live, want := range map[uint64]int{0: 400, 3 << 20: 400, 10 << 20: 200, 16 << 20: 100, 24 << 20: 50,
		64 << 20: 150, 96 << 20: 150, 160 << 20: 50, 192 << 20: 30, 1 << 40: 30} {
		assert.Equal(t, want, gcPercentFor(live), live)
	}
}
