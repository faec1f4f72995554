package membership

import (
	"testing"

	"github.com/ha/doozerd/internal/test/manual"
)

// The manual says for how long members that stop wait for others.
func TestManualTimes(t *testing.T) {
	longest := manual.Time(lastCopyKept)
	manual.Says(t, "reference.md",
		"| a stopping member stays while another host copies the data from it, or if nobody else has the data | "+longest+" |")
	manual.Says(t, "run.md", "waits for up to "+longest+" until another host has started and copied it")
	manual.Says(t, "repair.md", "if one starts again within "+longest+" of the last signal")
}
