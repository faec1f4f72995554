package sim

import (
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/test/need"
)

// A cluster works while a fifth of all frames arrives a second time, damaged or at the wrong node. Nobody accepts such a frame.
func TestDamagedFramesAreRefused(t *testing.T) {
	need.Slow(t)
	refused := 0
	for seed := uint64(firstSeed); seed < firstSeed+8; seed++ {
		w := newWorld(seed, nil)
		w.plan.damaged = 0.2
		r := w.simulate()
		assert.Equal(t, nil, r.Err, seed)
		refused += r.Refused
	}
	assert.T(t, refused > 1000, refused)
}
