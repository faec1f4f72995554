package recorder

import (
	"testing"

	"github.com/ha/doozerd/internal/test/manual"
)

func TestManualLimits(t *testing.T) {
	doc := manual.Section(t, "reference.md#limits-of-journals")
	doc.States("segment", manual.MiB(DefaultMinChanges))
	doc.States("retention", manual.Time(DefaultMaxAge), manual.MiB(DefaultMaxSize))

	doc = manual.Section(t, "journal.md")
	doc.States("crash", manual.Time(StoreInterval))
	doc.States("retries", manual.Time(maxPause))
	manual.Section(t, "dev/formats.md").States("zeros", manual.MiB(reserveSize))
}
