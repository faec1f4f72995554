package sim

import (
	"testing"

	"github.com/ha/doozerd/internal/test/need"
)

// Renewals and heartbeats must not wait behind the data, and the voters must not send each other further copies.
func TestSessionsStayBesideLargeWrites(t *testing.T) {
	need.Slow(t)
	runDrill(t, "large-writes", 8, "sessions renewed beside large writes", "an owner crashes during its upload")
}

func TestSessionsStayOnThinLinks(t *testing.T) {
	need.Slow(t)
	runDrill(t, "thin-links", 8, "an offer %s")
}

func TestSessionStaysWhenTheQuorumNeedsAVoterThatLags(t *testing.T) {
	need.Slow(t)
	for _, fault := range []string{"the session leader crashes", "a voter restarts", "a voter leaves", "a large write follows"} {
		runDrill(t, "lagging-quorum", 24, fault+" beside a voter that lags")
	}
}

func TestRevocationOutlastsTheVoterThatPromisedABatch(t *testing.T) {
	need.Slow(t)
	runDrill(t, "promised-batch", 6, "a batch is promised by name")
}
