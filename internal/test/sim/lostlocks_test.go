package sim

import (
	"testing"

	"github.com/ha/doozerd/internal/test/need"
)

// After a recovery, locks can soon be taken again, unless the survivor may have missed a long session. Both must happen, or the drill
// tests nothing.
func TestSuspensions(t *testing.T) {
	need.Slow(t)
	runDrill(t, "lost-locks", 12, "sessions are suspended for a short time", "sessions are suspended for a long time")
}

func TestSurvivorDoesNotRelyOnItsFirstProposals(t *testing.T) {
	need.Slow(t)
	runDrill(t, "first-proposals", 12, cutAtLimit, cutAtProposal, "sessions are suspended for a long time")
}
