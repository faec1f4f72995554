package procedures

import (
	"testing"

	"github.com/ha/doozerd/internal/test/need"
)

// After a power cut, the things that a node needs return in any order. Each cell takes one of them from all hosts, at a
// boot or while they run, and gives it back. Then all must work again, by itself or after the remedy that was printed.
func TestSurroundings(t *testing.T) {
	need.Slow(t)
	for _, thing := range []string{"address", "vpn", "route", "name_server", "host_name", "volume", "certificate", "port"} {
		runCell(t, thing, "late")
		runCell(t, thing, "gone")
	}
}

// These faults do not pass by themselves.
func TestNodeAsksForARestart(t *testing.T) {
	need.Slow(t)
	runCell(t, "directory", "late")
	runCell(t, "files", "gone")
	runCell(t, "lease", "gone")
}

func runCell(t *testing.T, thing, when string) {
	t.Run(thing+" "+when, func(t *testing.T) {
		need.Root(t)
		need.Namespaces(t, "--net", "--mount", "--uts", "--ipc", "--pid", "--fork", "--mount-proc")
		need.Programs(t, "ip", "ss", "nft", "nsenter", "pgrep", "python3")
		t.Parallel()
		run(t, "testdata/surroundings.bash", thing, when)
	})
}
