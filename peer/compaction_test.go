package peer

import (
	"strings"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/keyspace"
	"github.com/ha/doozerd/internal/keyspace/etcdfile"
)

// Only C is short of memory. All members agree on the compaction, before C has to drop history by itself.
func TestHistoryOfKeysIsCompactedAtItsBudget(t *testing.T) {
	r := newRig(t)
	r.tune = func(c *Config) {
		if c.ID == "C" {
			c.Memory = 16 << 20
		}
	}
	r.settle(3, 3)
	keys := func(id string) keyspace.View { return r.cores[id].Store().Snapshot().Keys() }
	value := strings.Repeat("x", int(r.cores["C"].Store().KeyHistoryBytes()/10))
	for i := range 20 {
		assert.Equal(t, nil, r.set("A", etcdfile.Dir+"a", value))
		r.run(200 * time.Millisecond)
		assert.Equal(t, keys("A").Compacted(), keys("C").Compacted())
		assert.Equal(t, i >= 8, keys("A").Compacted() > 0, i)
	}
}
