package successor

import (
	"maps"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/store"
)

// Some callers change the whole tree, and others leave files out while they read them. Both get the same tree.
func TestTreeOfEachCause(t *testing.T) {
	const disks, record, origin = "a:1 b:1\n", "mode on\n", "SECOND 7\nFIRST 3\n"
	former := map[string]string{"/x": "1", ctl.DisksPath: disks, ctl.QuorumPath: record, ctl.OriginPath: "FIRST 3\n"}
	for name, c := range map[string]struct {
		Cause
		want map[string]string
	}{
		"next epoch": {NextEpoch, map[string]string{ctl.DisksPath: disks, ctl.QuorumPath: record}},
		"clean stop": {CleanStop, map[string]string{ctl.DisksPath: disks}},
		"recovery":   {Recovery, map[string]string{ctl.DisksPath: disks, store.SuspendedPath: ctl.AfterRecovery}},
		"backup":     {Backup, map[string]string{store.SuspendedPath: ctl.AfterRecovery}},
		"escape":     {Escape, map[string]string{store.SuspendedPath: ctl.AfterEscape}},
		"salvage":    {Salvage, map[string]string{}},
	} {
		c.want["/x"], c.want[ctl.OriginPath] = "1", origin
		for _, isWhole := range []bool{true, false} {
			tree := maps.Clone(former)
			maps.DeleteFunc(tree, func(path, body string) bool { return !isWhole && !c.Keeps(store.Event{Path: path, Body: []byte(body)}) })
			for _, m := range c.Changes(Former{Cluster: "SECOND", Rev: 7, Origin: former[ctl.OriginPath], HasDisks: isWhole, HasRecord: isWhole}) {
				tree[m.Path] = string(m.Body)
				if m.Op == store.Del {
					delete(tree, m.Path)
				}
			}
			assert.Equal(t, c.want, tree, name, isWhole)
		}
	}
}

func TestFilesOfOldClientsAtReservedPathsAreLeftOut(t *testing.T) {
	for _, path := range []string{ctl.DisksPath, ctl.DisksPath + "/x", ctl.OriginPath + "/x", ctl.IdentityPath} {
		assert.T(t, !Recovery.Keeps(store.Event{Path: path, Body: []byte("text")}), path)
	}
}
