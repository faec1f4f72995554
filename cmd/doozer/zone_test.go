package main

import (
	"testing"
	"time"

	"github.com/bmizerany/assert"
)

// Rules of POSIX, so that the tests need no zone files.
const (
	berlin   = "CET-1CEST,M3.5.0,M10.5.0/3"
	newYork  = "EST5EDT,M3.2.0,M11.1.0"
	lordHowe = "<+1030>-10:30<+11>-11,M10.1.0,M4.1.0" // shifts by 30 minutes
	troll    = "<+00>0<+02>-2,M3.5.0/1,M10.5.0/3"     // shifts by two hours
	havana   = "CST5CDT,M3.2.0/0,M11.1.0/1"           // skips midnight
)

func TestTimeOfDayIsTheLastThatTheClockShowed(t *testing.T) {
	for _, tt := range []struct{ rule, now, text, want string }{
		{"CST-8", "2026-12-21T15:00:00+08:00", "14:50", "2026-12-21T14:50:00+08:00"},
		{"<+0545>-5:45", "2026-12-21T00:05:00+05:45", "23:50", "2026-12-20T23:50:00+05:45"},
		{"8", "2026-12-21T15:00:00Z", "14:50", "2026-12-21T14:50:00Z"},
		{berlin, "2027-01-01T01:05:00+01:00", "23:50", "2026-12-31T23:50:00+01:00"},

		// Repeated times.
		{berlin, "2026-10-25T02:55:00+02:00", "02:50", "2026-10-25T02:50:00+02:00"},
		{berlin, "2026-10-25T02:10:00+01:00", "02:50", "2026-10-25T02:50:00+02:00"},
		{berlin, "2026-10-25T02:55:00+01:00", "02:50", "2026-10-25T02:50:00+01:00"},
		{berlin, "2026-10-26T01:00:00+01:00", "02:50", "2026-10-25T02:50:00+01:00"},
		{newYork, "2026-11-01T01:55:00-05:00", "01:50", "2026-11-01T01:50:00-05:00"},
		{lordHowe, "2026-04-05T01:55:00+11:00", "01:50", "2026-04-05T01:50:00+11:00"},
		{lordHowe, "2026-04-05T01:35:00+10:30", "01:50:07", "2026-04-05T01:50:07+11:00"},
		{troll, "2026-10-25T01:10:00Z", "02:50", "2026-10-25T02:50:00+02:00"},

		// Skipped times.
		{berlin, "2026-03-29T03:10:00+02:00", "01:50", "2026-03-29T01:50:00+01:00"},
		{berlin, "2026-03-29T12:00:00+02:00", "02:30", "2026-03-28T02:30:00+01:00"},
		{lordHowe, "2026-10-04T02:40:00+11:00", "02:10", "2026-10-03T02:10:00+10:30"},
		{havana, "2026-03-08T12:00:00-04:00", "today 11:00", "2026-03-08T11:00:00-04:00"},
		{havana, "2026-03-09T12:00:00-04:00", "yesterday 11:00", "2026-03-08T11:00:00-04:00"},
	} {
		zone, err := zoneOfRule(tt.rule)
		assert.Equal(t, nil, err)
		now, err := time.Parse(time.RFC3339, tt.now)
		assert.Equal(t, nil, err)
		got, err := parseSince(tt.text, now.In(zone))
		assert.Equal(t, nil, err)
		assert.Equal(t, tt.want, got.Format(time.RFC3339), tt)
	}
}

// The test follows the clock through a year, and remembers when the clock last showed each time.
func TestLastShownAgreesWithTheClock(t *testing.T) {
	for _, rule := range []string{berlin, newYork, lordHowe, troll, havana} {
		zone, err := zoneOfRule(rule)
		assert.Equal(t, nil, err)
		shown := map[[2]int]time.Time{}
		for now := time.Date(2026, 1, 9, 0, 0, 0, 0, zone); now.Before(time.Date(2027, 1, 3, 0, 0, 0, 0, zone)); now = now.Add(30 * time.Minute) {
			if now.Hour() < 4 {
				shown[[2]int{now.Hour(), now.Minute()}] = now
			}
			for _, want := range shown {
				got := lastShown(want, now)
				if !got.Equal(want) {
					t.Fatalf("%s at %v: got %v, want %v", rule, now, got, want)
				}
			}
		}
	}
}
