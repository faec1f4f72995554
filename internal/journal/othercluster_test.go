package journal

import (
	"testing"

	"github.com/bmizerany/assert"
)

// Members of different releases recognize the error in each other's reports by its whole text.
func TestTextOfErrOtherClusterNeverChanges(t *testing.T) {
	assert.Equal(t, "the journal of another cluster has appeared, as on a volume that is mounted late", ErrOtherCluster.Error())
}
