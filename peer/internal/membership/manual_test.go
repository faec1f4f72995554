package membership

import (
	"testing"

	"github.com/ha/doozerd/internal/test/manual"
)

// The manual says for how long members that stop wait for others.
func TestManualTimes(t *testing.T) {
	manual.Section(t, "not-durable.md#stop-and-restart").States("copy", manual.Time(lastCopyKept))
	manual.Section(t, "not-durable.md#what-can-be-lost").States("SIGTERM", manual.Time(lastCopyKept))
}

func TestManualLimits(t *testing.T) {
	manual.Section(t, "reference.md#cluster").States("slots", manual.Number(MaxMembers), manual.Number(MaxSlots))
}
