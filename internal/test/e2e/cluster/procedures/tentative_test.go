package procedures

import (
	"testing"

	"github.com/ha/doozerd/internal/test/need"
)

// A node that was started at the boot exited, because its IPv6 address could not be bound yet.
func TestNodeWaitsForATentativeAddress(t *testing.T) {
	need.Root(t)
	need.Namespaces(t, "--net", "--mount", "--ipc", "--pid", "--fork", "--mount-proc")
	need.Programs(t, "ip")
	t.Parallel()
	run(t, "testdata/tentative.bash")
}
