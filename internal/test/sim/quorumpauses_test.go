package sim

import "testing"

// Each loss of the quorum restarted all timers, so a dead master kept its lock for as long as a host kept pausing.
func TestDeadClientExpiresWhileTheQuorumPauses(t *testing.T) {
	for _, drill := range []string{"quorum-pauses", "quorum-pauses-durable"} {
		runDrill(t, drill, 3, leaderPauses, followerPauses, expiryChecked)
	}
}
