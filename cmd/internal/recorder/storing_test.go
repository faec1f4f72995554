package recorder

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/bmizerany/assert"
)

// The text of a problem does not change while the problem lasts, so its figure must stay true.
func TestReportOfHangingDiskStaysTrue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &segmentWriter{recorder: &recorder{Config: Config{Log: func(string) {}}.withDefaults()}}
		done := f.warnIfSlow()
		<-time.After(33 * time.Second)
		assert.Equal(t, "the disk has stored nothing for more than 10s", f.report(false).Problem)
		done()
		assert.Equal(t, "", f.report(false).Problem)
	})
}
