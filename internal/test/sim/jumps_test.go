package sim

import (
	"testing"

	"github.com/bmizerany/assert"
)

// Most shutdowns keep everything. The others end with a revision jump, for each of the reasons.
func TestCleanStops(t *testing.T) {
	happened := runDrill(t, "clean-stop", 16)
	for _, what := range []string{
		"%s continues after a clean stop", "a revision jump leads to %s", "disks are full during a shutdown", "the power fails soon after a start",
		"a rev of a former epoch is read", "a transaction of keys succeeds", "lock held",
	} {
		assert.T(t, happened[what] > 0, what)
	}
}

func TestSalvages(t *testing.T) {
	const runs = 6
	happened := runDrill(t, "salvage", runs)
	assert.Equal(t, runs, happened["the operator salvages the journal of %v"])
	assert.Equal(t, runs, happened["a revision jump leads to %s"])
}

// Two of three hosts exchange their disks, and all hosts run. No epoch committed anything.
func TestExchangedDisksResume(t *testing.T) {
	assertPasses(t, "salvage", 2826, "%v exchange their disks")
}

// A host still has the record, and three have empty disks. These left the assembly again and again.
func TestSalvageBesideTheFormerRecord(t *testing.T) {
	assertPasses(t, "salvage", 9408, "the operator salvages the journal of %v")
	assertPasses(t, "salvage", 7157, "the operator salvages the journal of %v")
}

// assertPasses also checks that a saved seed still has its drill, and an event of its scenario.
func assertPasses(t *testing.T, drill string, seed uint64, event string) {
	r := runOnce(seed)
	assert.Equal(t, nil, r.err, seed)
	assert.Equal(t, drill, r.drill, seed)
	assert.T(t, r.happened[event] > 0, seed, event)
}
