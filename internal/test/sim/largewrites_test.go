package sim

import (
	"testing"

	"github.com/bmizerany/assert"
)

// In release 1.5.0, renewals and heartbeats waited behind the data, and the voters sent each other further copies.
func TestSessionsStayBesideLargeWrites(t *testing.T) {
	happened := runDrill(t, "large-writes", 8)
	assert.T(t, happened["sessions renewed beside large writes"] > 0)
	assert.T(t, happened["an owner crashes during its upload"] > 0)
}

func TestSessionsStayOnThinLinks(t *testing.T) {
	happened := runDrill(t, "thin-links", 8)
	assert.T(t, happened["an offer %s"] > 0)
}

func TestSessionStaysWhenTheQuorumNeedsAVoterThatLags(t *testing.T) {
	happened := runDrill(t, "lagging-quorum", 24)
	for _, fault := range []string{"the session leader crashes", "a voter restarts", "a voter leaves", "a large write follows"} {
		assert.T(t, happened[fault+" beside a voter that lags"] > 0, fault)
	}
}

func TestRevocationOutlastsTheVoterThatPromisedABatch(t *testing.T) {
	assert.T(t, runDrill(t, "promised-batch", 6)["a batch is promised by name"] > 0)
}
