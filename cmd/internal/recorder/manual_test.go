package recorder

import (
	"testing"

	"github.com/ha/doozerd/internal/test/manual"
)

func TestManualLimits(t *testing.T) {
	doc := manual.Section(t, "reference.md#limits-of-journals")
	doc.States("flush", manual.Time(StoreInterval))
	doc.States("segment", manual.MiB(DefaultMinChanges))
	doc.States("retention", manual.Time(DefaultMaxAge), manual.MiB(DefaultMaxSize))
	doc.States("backoff", manual.Time(minPause), manual.Time(maxPause), manual.Time(maxServerPause))
	doc.States("backlog", manual.MiB(maxBacklog))
	doc.States("shutdown", manual.Time(FinishPatience))

	doc = manual.Section(t, "journal.md")
	doc.States("crash", manual.Time(StoreInterval))
	doc.States("retries", manual.Time(maxPause))
	manual.Section(t, "dev/formats.md").States("zeros", manual.MiB(reserveSize))
}
