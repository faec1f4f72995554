package sim

import (
	"fmt"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/test/need"
)

// The first seeds pass. Together they have each kind of fault, also in the middle of a recovery.
func TestEpochs(t *testing.T) {
	runDrill(t, "epochs", 40,
		"the power of a durable cluster fails", "%v do not reach %v for %v", "the disks of %v stall for %v", "%v gets an empty disk",
		"%v loses its journal, and keeps its mark", "the journal of %v is damaged", "%v moves to %s", "the operator has changed the hosts",
		string(promiseStored), string(recordApplied),
		"an applied change is not adopted", "a rev of a former epoch is read", "a transaction of keys succeeds", "lock held",
		"an epoch begins from memory", "a segment has several epochs", "the journal of %v is cut", "the copies reach the cluster",
		"%v gets a clone of the disk of %v", "a part of an unsynced write is on the disk of %v",
		"clones start with the list %v", "a clone was adopted", "%v gets the advised list %v",
	)
}

func TestEpochsAreReplayed(t *testing.T) {
	need.Slow(t)
	for _, seed := range first(3, seedsOf("epochs")) {
		assert.Equal(t, fmt.Sprint(Hash(seed)), fmt.Sprint(Hash(seed)))
	}
}

func TestWrongValueNeverSpreads(t *testing.T) {
	runDrill(t, "wrong-value", 4, "a mismatch")
}

func TestConnectedMajorityServesInPartialPartitions(t *testing.T) {
	for _, drill := range []string{"partial", "partial-durable"} {
		runDrill(t, drill, 2, "%s does not reach %s")
	}
}
