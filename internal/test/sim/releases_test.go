package sim

import (
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/test/need"
	"github.com/ha/doozerd/store"
)

// No operator raises the level in these runs. The drill upgrades only the voters, so an observer keeps the earlier release.
func TestUpgradedClusterRaisesItself(t *testing.T) {
	need.Slow(t)
	for observers, want := range []int{store.LevelTickets, store.LevelKeys} {
		matches := func(w *world) bool {
			return w.scenario.name == "upgrade" && !w.plan.raises && w.plan.observers == observers
		}
		for _, seed := range first(1, seedsWhere(matches)) {
			w := newWorld(seed, nil)
			w.plan.load = 40 * time.Second // the drill ends with its load
			assert.Equal(t, nil, w.simulate().Err, seed)
			for _, n := range w.alive() {
				assert.Equal(t, want, n.core.Status().Level, seed, n.id)
			}
		}
	}
}
