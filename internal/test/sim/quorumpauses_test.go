package sim

import (
	"testing"

	"github.com/ha/doozerd/internal/test/manual"
	"github.com/ha/doozerd/internal/test/need"
)

// Each loss of the quorum restarted all timers, so a dead master kept its lock for as long as a host kept pausing.
func TestDeadClientExpiresWhileTheQuorumPauses(t *testing.T) {
	need.Slow(t)
	for _, drill := range []string{"quorum-pauses", "quorum-pauses-durable"} {
		runDrill(t, drill, 3, leaderPauses, followerPauses, expiryChecked)
	}
}

func TestManualStatesTheExpiryBound(t *testing.T) {
	manual.Section(t, "dev/sessions.md").States("session ends within", manual.Time(expiryBound))
	manual.Section(t, "data-model.md#hosts-that-pause").States("expires within", manual.Time(expiryBound))
}
