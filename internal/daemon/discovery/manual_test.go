package discovery

import (
	"testing"

	"github.com/ha/doozerd/internal/test/manual"
)

// The manual says for how long a node waits for its DzNS.
func TestManualTimes(t *testing.T) {
	manual.Says(t, "reference.md",
		"| waits for "+manual.Time(dznsStartTimeout)+", then ends with status 1 |",
		"gives the voters of a running cluster "+manual.Time(relistTimeout)+" to list themselves again")
}
