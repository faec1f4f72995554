package disks

import (
	"fmt"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/internal/wire"
)

// The error of a write that is not stored in time names the disks that lack it. It never has an empty list.
func TestOverdueWriteSaysWhatIsMissing(t *testing.T) {
	for reporting, reason := range map[string]string{
		"a":   "missing is b:1, c:1",
		"abc": "doozer status shows the journal of each host",
	} {
		v := newVoter()
		v.set(ctl.DisksPath, ctl.DiskLists{Next: []string{"a:1", "b:1", "c:1"}}.String())
		rev := v.set("/x", "1")
		var err error
		v.AwaitStored(rev, func(outcome error) { err = outcome })
		v.report(reporting, rev) // the first list does not count yet, even if all its disks have the write
		v.SetTime(2*SyncTimeout, 2*SyncTimeout)
		v.endOverdueSyncs()
		assert.Equal(t, wire.DetailNotStored+reason, fmt.Sprint(err))
	}
}
