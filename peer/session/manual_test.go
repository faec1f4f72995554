package session

import (
	"testing"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/internal/test/manual"
	"github.com/ha/doozerd/store"
)

func TestManualLimits(t *testing.T) {
	manual.Says(t, "reference.md",
		"| ttl of a session | "+manual.Number(int(ctl.MinTTL.Seconds()))+" to "+manual.Time(ctl.MaxTTL)+" |",
		"| owner of a session, in its own words | "+manual.Number(ctl.MaxSessionText)+" bytes |",
		"| files that are bound to a session | "+manual.Number(store.MaxSessionFiles)+" |",
		"| sessions | "+manual.Number(MaxSessions)+" |",
		"| sessions in one RENEW | "+manual.Number(ctl.MaxRenewed)+" |",
		"| renewals that wait at one member | "+manual.Number(MaxRenewals)+", each for up to "+manual.Time(renewPatience)+" |",
		"| revs in each half second for sessions that end | "+manual.Number(maxEndRevs)+" |",
		"| time without sessions after an escape | "+manual.Time(patience(ctl.MaxTTL))+" |",
		"continued from memories or journals | "+manual.Time(Settled)+", if")
	manual.Says(t, "repair.md", "Nobody can take a lock for "+manual.Time(patience(ctl.MaxTTL)))
}
