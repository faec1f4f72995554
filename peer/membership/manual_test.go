package membership

import (
	"testing"

	"github.com/ha/doozerd/internal/test/manual"
)

// The manual says for how long members that stop wait for others.
func TestManualTimes(t *testing.T) {
	manual.Section(t, "reference.md#cluster").States("shutdown", manual.Time(lastCopyKept))
	manual.Section(t, "run.md#without-durable-writes").States("copy", manual.Time(lastCopyKept))
	manual.Section(t, "repair.md#without-durable-writes").States("SIGTERM", manual.Time(lastCopyKept))
}
