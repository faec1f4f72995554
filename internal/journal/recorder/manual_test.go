package recorder

import (
	"testing"

	"github.com/ha/doozerd/internal/test/manual"
)

func TestManualLimits(t *testing.T) {
	manual.Says(t, "reference.md",
		"| time in which it collects changes before it stores them | "+manual.Time(StoreInterval)+" |",
		"| changes in the current part | "+manual.MiB(DefaultMinChanges)+", an eighth of `-maxsize` if that is less,",
		"| time for which an old part is kept after its last change | "+manual.Time(DefaultMaxAge)+" |",
		"| all parts together | "+manual.MiB(DefaultMaxSize)+" |",
		"| time after which it tries again | "+manual.Time(minPause)+", and twice as long after each failure in a row, up to "+manual.Time(maxPause)+", or "+manual.Time(maxServerPause)+" while no server answers |",
		"| changes that wait in `doozerd` for a slow disk | "+manual.MiB(maxBacklog)+" |",
		"| time in which the last changes come after SIGTERM | "+manual.Time(FinishPatience)+" |")
	manual.Says(t, "backup.md", "everything except the last "+manual.Time(StoreInterval), "at least every "+manual.Time(maxPause),
		"ends with up to "+manual.MiB(reserveSize)+" of zeros")
}
