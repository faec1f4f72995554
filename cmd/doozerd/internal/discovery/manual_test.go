package discovery

import (
	"testing"

	"github.com/ha/doozerd/internal/test/manual"
)

// The manual says for how long a node waits for its DzNS.
func TestManualTimes(t *testing.T) {
	manual.Section(t, "reference.md#several-clusters").States("starting", manual.Time(dznsStartTimeout), manual.Time(relistTimeout))
	manual.Section(t, "reference.md#several-clusters").States("clone", manual.Time(claimTimeout))
}
