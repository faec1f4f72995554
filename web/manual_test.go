package web

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/test/manual"
)

// The manual says how long a session lasts, and how many that were ended are remembered.
func TestManualSessions(t *testing.T) {
	length := manual.Time(sessionLength)
	manual.Says(t, "reference.md", "| time to stay signed in | "+length+" |", "| pages and scripts that follow the tree | "+manual.Number(DefaultMaxStreams)+" |",
		"| files that change between two updates of a page | "+manual.Number(maxChangedFiles)+" |")
	manual.Says(t, "reference.md", "The browser stays signed in for "+length, "cannot write within "+manual.Time(readyTimeout), "At least every "+manual.Time(heartbeatInterval)+" comes a line")
	manual.Says(t, "reference.md", "waits for the journal | "+manual.Time(pastTimeout)+" |")
	manual.Says(t, "reference.md", "At most "+manual.Number(maxSignouts)+" lines;")
}

// The manual explains what the page says of its state.
func TestManualStates(t *testing.T) {
	script, err := os.ReadFile("assets/banner.js")
	assert.Equal(t, nil, err)
	for _, state := range []string{"live at rev", "catching up to rev", "reconnecting since", "no majority since", "asleep since", "signed out", "s behind"} {
		manual.Says(t, "reference.md", state)
		assert.T(t, strings.Contains(string(script), state), state)
	}
}

// The manual says how exactly old changes are known.
func TestManualChanges(t *testing.T) {
	manual.Says(t, "reference.md", "up to a minute before", "a tenth of the age", "older than a week", "than what fits into 32 MB")
	assert.Equal(t, []any{time.Minute, 10, 7 * 24 * 60, 32 << 20}, []any{momentInterval, momentSpacing, maxMoments, maxMomentBytes})
}

func TestManualLimitsOfPages(t *testing.T) {
	manual.Says(t, "reference.md", "| entries of a directory in one response | "+manual.Number(MaxEntries)+" |",
		"| rows on the page of locks | "+manual.Number(MaxHeld)+" |", "| files in one undo of the WebView | "+manual.Number(MaxChanged)+" |")
}
