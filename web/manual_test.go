package web

import (
	"os"
	"strings"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/test/manual"
)

// The manual says how long a session lasts, and how many that were ended are remembered.
func TestManualSessions(t *testing.T) {
	doc := manual.Section(t, "reference.md#http")
	doc.States("signed in", manual.Time(sessionLength))
	doc.States("streams", manual.Number(DefaultMaxStreams))
	doc.States("/readyz", manual.Time(readyTimeout))
	doc.States("heartbeat", manual.Time(heartbeatInterval))
	manual.Section(t, "files.md").States("/ctl/signout", manual.Number(maxSignouts))
}

// The manual explains what the page says of its state.
func TestManualStates(t *testing.T) {
	script, err := os.ReadFile("assets/banner.js")
	assert.Equal(t, nil, err)
	for _, state := range []string{"live at rev", "catching up to rev", "reconnecting since", "no quorum since", "asleep since", "no answer since", "s behind"} {
		manual.Section(t, "webview.md").States(state)
		assert.T(t, strings.Contains(string(script), state), state)
	}
}

func TestManualLimitsOfPages(t *testing.T) {
	doc := manual.Section(t, "reference.md#http")
	doc.States("entries", manual.Number(MaxEntries))
	doc.States("subdirectories", manual.Number(maxExportFiles), manual.MiB(maxExportBytes))
	doc.States("edits files", manual.Number(MaxShown>>10))
	doc.States("renames", manual.Number(maxMoved))
}
