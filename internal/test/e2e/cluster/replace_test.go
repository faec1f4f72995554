package cluster

import (
	"testing"

	"github.com/ha/doozerd/internal/test/need"
)

// Without journals, the new host may have taken the slot before the operator types the command.
func TestReplacementTellsAFormerMemberFromAMisspelledHost(t *testing.T) {
	need.Slow(t)
	t.Parallel()
	c := newCluster(t, Options{Hosts: 5, Founders: 3})
	c.sh(t, `
		start 1 2 3; voting 1 2 3
		kill -9 $(pid 3); ended 3
		run 4 -a $(addr 1),$(addr 2),$(addr 4); serving 4; voting 1 2 4
		is_forgotten() { ! ask 1 status -json | grep -F $(addr 3); }
		eventually is_forgotten
		fails ask 1 member replace $(addr 5) $(addr 4)
		ask 1 member replace $(addr 3) $(addr 4)`)
}
