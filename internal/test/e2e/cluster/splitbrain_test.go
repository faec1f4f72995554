package cluster

import (
	"testing"

	"github.com/ha/doozerd/internal/test/need"
)

// Host 3 has never been a member, so only the list names it. On loopback, a node without -a founds a cluster at once.
func TestSecondClusterOnListedHostIsReported(t *testing.T) {
	need.Slow(t)
	t.Parallel()
	c := newCluster(t, Options{Hosts: 3, Flags: testFlags, Loopback: "127.57.1"})
	c.sh(t, `
		start 1 2
		run 3
		split() { [[ $(ask 1 status) == *"a second cluster runs on $(addr 3)"* ]]; }
		from 1 eventually split
		kill $(pid 3); ended 3
		start 3
		from 1 eventually ask 1 status`)
}
