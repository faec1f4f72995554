package sim

import (
	"testing"

	"github.com/bmizerany/assert"
)

// After a recovery, locks can soon be taken again, unless the survivor may have missed a long session. Both must happen, or the drill
// tests nothing.
func TestSuspensions(t *testing.T) {
	seen := runDrill(t, "lost-locks", 12)
	assert.T(t, seen["sessions are suspended for a short time"] > 0)
	assert.T(t, seen["sessions are suspended for a long time"] > 0)
}
