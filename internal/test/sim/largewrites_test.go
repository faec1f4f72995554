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

func TestSessionsStayBesideRelayedBatches(t *testing.T) {
	happened := runDrill(t, "relayed", 8)
	assert.T(t, happened["batches from another voter than the owner"] > 0)
	assert.T(t, happened["a request to relay %s"] > 0)
}

func TestRevocationOutlastsTheVoterThatPromisedABatch(t *testing.T) {
	assert.T(t, runDrill(t, "promised-batch", 6)["a batch is promised by name"] > 0)
}
