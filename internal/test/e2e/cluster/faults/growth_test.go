package faults

import (
	"io"
	"strings"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/test/e2e/cluster"
)

// live is the life of a process, of which what it takes at each fault is made by grow.
func live(host, pid, faults int, grow func(k int, t *sample)) (l []sample) {
	for k := range faults {
		t := sample{host: host, pid: pid,
			Usage:   cluster.Usage{Resident: 40 << 20, Threads: 9, Files: 20},
			Runtime: cluster.Runtime{Goroutines: 40, Heap: 20 << 20},
		}
		grow(k, &t)
		l = append(l, t)
	}
	return l
}

// Growth is found in each figure, for each process that has lived long enough.
func TestGrowthIsFound(t *testing.T) {
	for what, grow := range map[string]func(int, *sample){
		"memory":      func(k int, t *sample) { t.Resident += int64(k) << 23 },
		"heap":        func(k int, t *sample) { t.Heap += int64(k) << 22 },
		"threads":     func(k int, t *sample) { t.Threads += 3 * k },
		"descriptors": func(k int, t *sample) { t.Files += 5 * k },
		"goroutines":  func(k int, t *sample) { t.Goroutines += 7 * k },
	} {
		steady := func(int, *sample) {}
		for _, long := range []int{warmUp + minSamples, 60} {
			var l processes
			first, second, third := live(1, 1, long, steady), live(2, 2, long, grow), live(2, 3, warmUp+minSamples-1, grow)
			for k := range long {
				l.add([]sample{first[k], second[k]})
			}
			for _, now := range third {
				l.add([]sample{now})
			}
			assert.Equal(t, 3, len(l))
			err := l.checkGrowth(io.Discard)
			assert.T(t, err != nil && strings.Contains(err.Error(), what), what, err)
			assert.Equal(t, nil, processes{first, third}.checkGrowth(io.Discard))
		}
	}
	assert.T(t, processes{}.checkGrowth(io.Discard) != nil)
}

// The history of a node that was just started is not full yet.
func TestYoungProcessMayGrow(t *testing.T) {
	l := processes{live(3, 1, 2*minSamples, func(k int, t *sample) {
		if k < warmUp {
			t.Heap /= 2
		}
	})}
	assert.Equal(t, nil, l.checkGrowth(io.Discard))
}
