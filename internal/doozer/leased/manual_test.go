package leased

import (
	"testing"
	"time"

	"github.com/ha/doozerd/internal/test/manual"
)

func TestManualLimits(t *testing.T) {
	const ttl = 10 * time.Second // the default of doozer lock
	manual.Says(t, "reference.md",
		"| a fifth of the ttl | "+manual.Time(ttl/TermShare)+" |",
		"| a twentieth of the ttl | "+manual.Time(ttl/killShare)+" |",
		"that the program has left behind, after SIGKILL | "+manual.Time(killPatience)+" |",
		"count as the same, under systemd | "+manual.Time(sameTerm)+" |")
}
