package sim

import (
	"fmt"
	"testing"

	"github.com/bmizerany/assert"
)

// The first seeds pass. Together they have each kind of fault, also in the middle of a recovery.
func TestEpochs(t *testing.T) {
	const withClone, withLostJournal = 641, 545 // these faults are rare
	happened := runAll(t, append(seedsOf("epochs", 40), withClone, withLostJournal))
	for _, what := range []string{
		"the power of a durable cluster fails", "%v do not reach %v for %v", "the disks of %v stall for %v", "%v gets an empty disk",
		"%v loses its journal, and keeps its mark", "the journal of %v is damaged", "%v moves to %s", "the operator has changed the hosts",
		string(promiseStored), string(recordApplied),
		"an applied change is not adopted", "a rev of a former epoch is read", "a transaction of keys succeeds", "lock held",
		"an epoch begins from memory", "a segment has several epochs", "the journal of %v is cut", "the copies reach the cluster",
		"%v gets a clone of the disk of %v", "a part of an unsynced write is on the disk of %v",
	} {
		assert.T(t, happened[what] > 0, what)
	}
}

// All hosts restart with a new -a list, and the operator removes two before the record has that list.
func TestRestartDoesNotUndoRemovalOfDisks(t *testing.T) {
	assert.Equal(t, nil, Run(731006003, nil).Err)
}

// Two hosts store the first record and restart. The third has not applied it, and has not noticed that they are gone.
func TestHostDoesNotJoinMemberBehindItsJournal(t *testing.T) {
	assert.Equal(t, nil, Run(731021264, nil).Err)
}

// All other hosts move, and begin an epoch without the one that keeps running.
func TestMemberFindsHostsThatHaveMoved(t *testing.T) {
	assert.Equal(t, nil, Run(732012580, nil).Err)
}

// A host was first met as a member of the former epoch. It counted as exited, so each epoch ended when it became a voter.
func TestVoterFromTheFormerEpochHasNotExited(t *testing.T) {
	assert.Equal(t, nil, Run(610186932, nil).Err)
}

func TestEpochsAreReplayed(t *testing.T) {
	for _, seed := range seedsOf("epochs", 3) {
		assert.Equal(t, fmt.Sprint(Hash(seed)), fmt.Sprint(Hash(seed)))
	}
}

func BenchmarkEpochs(b *testing.B) {
	for _, seed := range seedsOf("epochs", b.N) {
		if r := Run(seed, nil); r.Err != nil {
			b.Errorf("seed %d: %v", seed, r.Err)
		}
	}
}

// A new host is a clone of one that is restarting. It must not take the place of that one in the list.
func TestClonedNewHostWaitsForItsOriginal(t *testing.T) {
	assert.Equal(t, nil, Run(902000708, nil).Err)
}

// Two new hosts have the same disk, of which the list knows nothing yet. No list could name both.
func TestClonesOfAnUnlistedDiskGetListed(t *testing.T) {
	assert.Equal(t, nil, Run(904011373, nil).Err)
}

func TestWrongValueNeverSpreads(t *testing.T) {
	assert.T(t, runDrill(t, "wrong-value", 4)["a mismatch"] > 0)
}

func TestConnectedMajorityServesInPartialPartitions(t *testing.T) {
	for _, drill := range []string{"partial", "partial-durable"} {
		assert.T(t, runDrill(t, drill, 2)["%s does not reach %s"] > 0, drill)
	}
}
