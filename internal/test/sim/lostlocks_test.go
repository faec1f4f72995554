package sim

import (
	"testing"

	"github.com/bmizerany/assert"
)

// After a recovery, locks can soon be taken again, unless the survivor may have missed a long session. Both must happen, or the drill
// tests nothing.
func TestSuspensions(t *testing.T) {
	seen := map[string]int{}
	for seed, runs := uint64(firstSeed), 0; runs < 12; seed++ {
		w := newWorld(seed, nil)
		if w.plan.drill != "lost-locks" {
			continue
		}
		runs++
		if r := w.simulate(); r.Err != nil {
			t.Errorf("seed %d: %v", seed, r.Err)
		}
		for what, n := range w.traced {
			seen[what] += n
		}
	}
	assert.T(t, seen["sessions are suspended for a short time"] > 0)
	assert.T(t, seen["sessions are suspended for a long time"] > 0)
}
