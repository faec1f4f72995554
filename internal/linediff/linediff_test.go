package linediff

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/bmizerany/assert"
)

// edits checks that a difference has both texts, and returns the number of lines that are not in both.
func edits(t *testing.T, before, after []string) (n int) {
	t.Helper()
	var old, now []string
	for _, line := range Compare(before, after) {
		if line.Kind != Added {
			old = append(old, line.Text)
		}
		if line.Kind != Removed {
			assert.Equal(t, len(now), line.Index)
			now = append(now, line.Text)
		}
		if line.Kind != Same {
			n++
		}
	}
	assert.T(t, slices.Equal(before, old) && slices.Equal(after, now), before, after)
	return n
}

func TestDifferenceHasBothTexts(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 0))
	text := func() (lines []string) {
		for range r.IntN(400) {
			lines = append(lines, fmt.Sprint(r.IntN(20)))
		}
		return lines
	}
	for range 200 {
		edits(t, text(), text())
	}
}

func TestUnchangedLinesAreNotShown(t *testing.T) {
	var zone []string
	for i := range 5000 {
		zone = append(zone, fmt.Sprint("host", i))
	}
	for _, step := range []int{4999, 10} {
		changed, swapped, n := slices.Clone(zone), slices.Clone(zone), 0
		for i := 0; i < len(zone); i += step {
			changed[i] = "other"
			n++
		}
		assert.Equal(t, 2*n, edits(t, zone, changed))
		for i := 1; i < len(zone); i += step {
			swapped[i-1], swapped[i] = zone[i], zone[i-1]
		}
		assert.T(t, edits(t, zone, swapped) <= 2*n, step)
	}
}
