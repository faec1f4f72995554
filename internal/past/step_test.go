package past

import (
	"fmt"
	"testing"
	"time"

	"github.com/bmizerany/assert"
)

func TestStepBackVisitsEachStateAcrossSegments(t *testing.T) {
	h := newHost(t, 8)
	var ends []int64 // of the transactions in /a
	for i, quietSegments := range []int{0, 1, 4, 0, 0, 2, 3} {
		h.write("one:1", fmt.Sprint("/a/x=", i), fmt.Sprint("/a/y=", i))
		ends = append(ends, h.store.Snapshot().Rev())
		for range quietSegments {
			for n := range 20 {
				h.write("two:1", fmt.Sprint("/b=", n))
			}
			h.rotate()
		}
	}
	r, s := New(h.config()), Selection{Path: "/a"}
	for pauseAt, mustPause := range map[time.Time]bool{{}: true, time.Now().Add(time.Hour): false} {
		hasPaused := false
		stepBack := func(from int64) int64 {
			for {
				step := must(r.StepBack(t.Context(), s, from, pauseAt))
				if step.SearchedTo == 0 {
					return step.Rev
				}
				assert.T(t, step.SearchedTo < from, "no progress from", from)
				hasPaused = true
				from = step.SearchedTo
			}
		}
		rev := h.store.Snapshot().Rev()
		for i := len(ends) - 1; i > 0; i-- {
			rev = stepBack(rev)
			assert.T(t, rev == ends[i-1] || rev == ends[i]-2, i, rev, ends)
		}
		assert.Equal(t, ends[0]-2, stepBack(rev))
		assert.Equal(t, int64(0), stepBack(ends[0]-2))
		assert.Equal(t, mustPause, hasPaused)
	}
}
