package threshold

import (
	"testing"

	"github.com/bmizerany/assert"
)

func TestOnlyBothSidesCount(t *testing.T) {
	r := Record{"above": {}, "below": {}, "both": {}, "neither": {}}
	r.Note("above", true)
	r.Note("below", false)
	r.Note("both", true)
	r.Note("both", false)
	assert.Equal(t, []string{"above", "below", "neither"}, r.missed())
}
