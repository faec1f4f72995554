package main

import (
	"math"
	"testing"

	"github.com/bmizerany/assert"
)

func TestUsableMemory(t *testing.T) {
	const mib, none = 1 << 20, math.MaxInt64
	for _, c := range []struct {
		goLimit int64
		system  []uint64
		want    int64
	}{
		{none, []uint64{0, math.MaxUint64, none}, 0},
		{none, []uint64{math.MaxUint64, 512 * mib, 8192 * mib}, 448 * mib},
		{300 * mib, []uint64{400 * mib}, 300 * mib},
		{1024 * mib, []uint64{400 * mib}, 336 * mib},
		{none, []uint64{64 * mib}, 32 * mib},
		{0, []uint64{512 * mib}, 448 * mib},
	} {
		assert.Equal(t, c.want, usableMemory(c.goLimit, c.system), c)
	}
}
