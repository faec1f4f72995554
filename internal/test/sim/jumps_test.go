package sim

import (
	"math"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/backend"
	"github.com/ha/doozerd/internal/test/need"
	"github.com/ha/doozerd/store"
)

// Most shutdowns keep everything. The others end with a revision jump, for each of the reasons.
func TestCleanStops(t *testing.T) {
	need.Slow(t)
	runDrill(t, "clean-stop", 16,
		"%s continues after a clean stop", "a revision jump leads to %s", "disks are full during a shutdown", "the power fails soon after a start",
		"a rev of a former epoch is read", "a transaction of keys succeeds", "lock held",
	)
}

func TestSalvages(t *testing.T) {
	need.Slow(t)
	runDrill(t, "salvage", 6)
	for _, seed := range first(6, seedsOf("salvage")) {
		assert.Equal(t, 1, runOnce(seed).happened["the operator salvages the journal of %v"])
		assert.Equal(t, 1, runOnce(seed).happened["a revision jump leads to %s"])
	}
}

// A host still has the record, and three have empty disks. These left the assembly again and again.
func TestSalvageBesideTheFormerRecord(t *testing.T) {
	need.Slow(t)
	runDrill(t, "salvage", 6, "a salvage beside 3 empty disks")
}

// A write is under way when the majority is lost, and the escape makes its change from a vote. Its client then learns of the success.
func TestOutcomeOfAWriteThatAnEscapeHasAdopted(t *testing.T) {
	runStory(t, func(d *epochs, survivor, _ *host) {
		d.w.plan.mishaps, d.idleUntil = 0, math.MaxInt64
		d.w.run(d.w.now+resumeWithin, func() bool { return len(votersOf(d.w.alive())) == len(d.hosts) })
		d.w.runFor(time.Second)
		c, cw := d.w.newCaller(), new(clientWrite)
		for _, h := range d.hosts[1:] {
			h.process.pause()
		}
		m := store.Mutation{Op: store.Set, Path: keyDir + "adopted", Guard: store.Clobber, Body: []byte("adopted")}
		c.send(survivor.process.node, cw, "adopted", m, func(answer) {}, func(answer) {})
		c.stopped = math.MaxInt64 // it notices nothing
		o := &slowOperator{epochs: d}
		o.destroyDisks(d.hosts[1:]...)
		o.escapeAt(survivor.process)
		d.idleUntil = 0
		for _, h := range d.hosts[1:] {
			h.off = false
			d.start(h)
		}
		d.awaitWrite("writes do not resume")
		move := backend.Copy{Fence: cw.Copy.Fence, Ticket: store.Ticket{Since: survivor.process.view().Snapshot().Rev()}}
		survivor.process.askOutcome(move, func(backend.Outcome, error) {}) // a node looks for receipts up to the last move
		d.w.runFor(time.Second)

		asker := d.w.newCaller()
		asker.id = c.id
		told := askFor(asker, cw)
		assert.T(t, told.err == nil && epochOf(told.event.Rev) > epochOf(cw.Copy.Since), told.err, told.event.Rev)
	})
}
