package health

import (
	"testing"

	"github.com/ha/doozerd/internal/test/manual"
)

func TestManualStatesWhenTheLagIsOmitted(t *testing.T) {
	manual.Says(t, "reference.md", "omit the lag after "+manual.Time(maxLagAge))
}
