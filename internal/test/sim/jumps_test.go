package sim

import (
	"strings"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/test/need"
)

// Most shutdowns keep everything. The others end with a revision jump, for each of the reasons.
func TestCleanStops(t *testing.T) {
	need.Slow(t)
	runDrill(t, "clean-stop", 16,
		"%s continues after a clean stop", "a revision jump leads to %s", "disks are full during a shutdown", "the power fails soon after a start",
		"a rev of a former epoch is read", "a transaction of keys succeeds", "lock held",
	)
}

func TestSalvages(t *testing.T) {
	need.Slow(t)
	runDrill(t, "salvage", 6)
	for _, seed := range first(6, seedsOf("salvage")) {
		assert.Equal(t, 1, runOnce(seed).happened["the operator salvages the journal of %v"])
		assert.Equal(t, 1, runOnce(seed).happened["a revision jump leads to %s"])
	}
}

// A host still has the record, and three have empty disks. These left the assembly again and again.
func TestSalvageBesideTheFormerRecord(t *testing.T) {
	need.Slow(t)
	runDrill(t, "salvage", 6, "a salvage beside 3 empty disks")
}

// A write is under way when the majority is lost, and the escape makes its change from a vote. Its client then learns of the success.
func TestOutcomeOfAWriteThatAnEscapeHasAdopted(t *testing.T) {
	var trace strings.Builder
	assert.Equal(t, nil, Run(380237084, &trace).Err)
	_, afterEscape, _ := strings.Cut(trace.String(), "the operator has let host3:1 escape")
	assert.T(t, strings.Contains(afterEscape, "i2 tells that v2 has succeeded"), "the seed no longer has this course")
}
