package peer

import (
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/store"
)

// clocks returns a rig whose members have different clocks. The clock of C is years behind, and that of D has never been set.
func clocks(t *testing.T) (r *rig, clock map[string]time.Time) {
	r = newRig(t)
	clock = map[string]time.Time{
		"A": time.Date(2026, 1, 2, 12, 0, 0, 0, time.UTC),
		"B": time.Date(2026, 1, 2, 15, 0, 0, 0, time.UTC),
		"C": time.Date(2020, 1, 2, 12, 0, 0, 0, time.UTC),
		"D": time.Unix(60, 0),
		"E": time.Date(2026, 1, 2, 13, 0, 0, 0, time.UTC),
	}
	r.tune = func(c *Config) {
		id := c.ID
		c.Time = func() time.Time { return clock[id] }
	}
	return r, clock
}

// changed returns when a file was changed, as one node knows it.
func (r *rig) changed(at, path string) time.Time {
	r.t.Helper()
	e, err := r.cores[at].Store().Snapshot().File(path)
	assert.Equal(r.t, nil, err)
	return e.When()
}

func (r *rig) assertChanged(want time.Time, path string) {
	r.t.Helper()
	r.until("all have "+path, 5*time.Second, func() bool {
		for _, id := range r.order {
			if r.file(id, path) == "" {
				return false
			}
		}
		return true
	})
	for _, id := range r.order {
		assert.T(r.t, r.changed(id, path).Equal(want), path, id, r.changed(id, path), want)
	}
}

// Each node has the time of the voter that proposed a change, also after it has got the file in a snapshot. A wrong clock has no effect on
// the changes of others.
func TestAllNodesKnowWhenAFileWasChanged(t *testing.T) {
	r, clock := clocks(t)
	r.settle(3, 3)
	for _, id := range []string{"B", "A", "C"} {
		assert.Equal(t, nil, r.set(id, "/by/"+id, "x"))
	}
	r.observe("E", "10.0.0.5:1", "A")
	for _, id := range []string{"A", "B", "C"} {
		r.assertChanged(clock[id], "/by/"+id)
	}
	last := r.cores["E"].Store().Last()
	assert.Equal(t, r.changed("E", last.Path), last.When()) // also the event that led to the snapshot
}

// A batch of a voter without a clock has no time. Nobody replaces that by a time of its own.
func TestChangeWithoutAClockHasNoTime(t *testing.T) {
	r, clock := clocks(t)
	clock["B"] = clock["D"]
	r.settle(3, 3)
	assert.Equal(t, nil, r.set("B", "/by/B", "x"))
	r.assertChanged(time.Time{}, "/by/B")
}

// Files keep their times when a survivor goes on alone, and in the cluster of the survivors of a lost one.
func TestFilesKeepTheirTimesAfterEscape(t *testing.T) {
	r, clock := clocks(t)
	r.settle(3, 3)
	assert.Equal(t, nil, r.set("B", "/by/B", "x"))
	before := clock["B"]
	r.run(time.Second)
	r.kill("B", "C")
	r.cores["A"].Escape("NEXT")
	r.join("E", "10.0.0.5:1", "A")
	r.until("E has joined", 5*time.Second, r.cores["E"].Joined)
	r.assertChanged(before, "/by/B")
}

// A cluster that goes on with the data of a journal has the times that the journal has.
func TestFilesKeepTheirTimesAfterRecovery(t *testing.T) {
	changed := journalTime.Add(-time.Hour)
	dated := file("/dated", "x")
	dated.Changed = changed.UnixMilli()
	r := recovered(t, dated, file("/undated", "x"))
	r.assertChanged(changed, "/dated")
	r.assertChanged(time.Time{}, "/undated")
	for _, path := range []string{store.SuspendedPath, "/ctl/origin"} {
		r.assertChanged(journalTime, path)
	}
}
