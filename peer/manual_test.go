package peer

import (
	"testing"

	"github.com/ha/doozerd/internal/test/manual"
	"github.com/ha/doozerd/peer/bootstrap"
)

// The manual says for how long nodes that start wait for others.
func TestManualTimes(t *testing.T) {
	silent, attach := manual.Time(bootstrap.DefaultPatience), manual.Time(attachTimeout)
	manual.Says(t, "reference.md",
		"| a starting host waits for a silent address of its list | "+silent+" |",
		"| a node that attaches waits for members that are looking for their cluster | "+attach+" |")
	manual.Says(t, "backup.md", "If the disks take longer than "+manual.Time(SyncTimeout)+",")
	manual.Says(t, "reference.md", "[waits for disks](backup.md#writes-that-wait-for-disks) | "+manual.Time(SyncTimeout)+" |")
	manual.Says(t, "reference.md", "| requests about sessions that a member has not begun | "+manual.Number(maxSessionRequests)+" |")
	manual.Says(t, "reference.md", "other clients, while "+manual.Number(minGroup)+" or more write at its server | "+manual.Time(GroupDelay)+" |")
	manual.Says(t, "repair.md", "They wait for "+silent+", then create the cluster without it", "comes back after those "+silent, "so the others wait for it for "+silent+".")
}

func TestManualLimitsOfJournals(t *testing.T) {
	manual.Says(t, "reference.md",
		"| journals | "+manual.Number(MaxJournals)+" |",
		"| how far a journal may be behind | "+manual.Time(JournalPatience)+" |",
		"| the same | "+manual.Time(JournalMemory)+" |")
}
