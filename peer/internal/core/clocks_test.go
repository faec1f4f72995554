package core

import (
	"strings"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/clusterstatus"
)

func TestStatusAdvisesOfWrongClock(t *testing.T) {
	const s = time.Second
	for want, offsets := range map[string][]time.Duration{
		"the clock of b:1 is 1h0m0s ahead of that": {0, time.Hour},
		"the clock of b:1 is 7s behind that":       {-7 * s, -7 * s, -7 * s},
		"":                                         {4 * s, time.Hour, -4 * s, -4 * s, -20 * s}, // the last one has stalled
	} {
		o, now := clockOffsets{}, time.Unix(1e9, 0)
		for _, offset := range offsets {
			now = now.Add(3 * s)
			o.record("B", now.Add(offset), now)
		}
		status := &clusterstatus.Status{ID: "A", Members: []clusterstatus.Member{{ID: "A", Self: true}, {ID: "B", Addr: "b:1"}}}
		o.advise(status, now)
		got, _, _ := strings.Cut(strings.Join(status.Advice, ""), " of this host")
		assert.Equal(t, want, got)
	}
}

// Behind a thin link, the batches of a host arrive later and later.
func TestGrowingDelayIsNoWrongClock(t *testing.T) {
	o, now := clockOffsets{}, time.Unix(1e9, 0)
	for delay := 7 * time.Second; delay <= 37*time.Second; delay += 2 * time.Second {
		now = now.Add(3 * time.Second)
		o.record("B", now.Add(-delay), now)
		status := &clusterstatus.Status{ID: "A", Members: []clusterstatus.Member{{ID: "A", Self: true}, {ID: "B"}}}
		o.advise(status, now)
		assert.Equal(t, 0, len(status.Advice), status.Advice)
	}
}
