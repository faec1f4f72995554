package sim

import (
	"cmp"
	"context"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	format "github.com/ha/doozerd/internal/journal"
	"github.com/ha/doozerd/store"
)

// In the drill "wrong-value", one value changes at one host of a durable cluster, in its memory and in its journal, whose
// checksums stay right. Faults follow that lose no disk. The value must never spread to another disk, the others must
// continue, and after a power cut the host must be repaired.

const (
	plantedPath            = "/planted"
	rightValue, wrongValue = "port=5432", "port=5433"
)

func planWrongValue(p *plan, r *rand.Rand) {
	planDurable(p, r)
	p.voters = pick(r, 3, 3, 3, 5)
	p.recordsOutside = false // doozer journal has no tree to compare
}

func wrongValueStages(d *epochs) []func() {
	return []func(){d.plantWrongValue, d.sufferWithWrongValue, d.resumeWithoutWrongHost, d.resumeWithAll, d.repairWrongHost}
}

// plantWrongValue changes a value that all disks have.
func (d *epochs) plantWrongValue() {
	d.await("the value is not stored", func() string {
		p := d.anyServer()
		if p != nil && bodyOf(p.tree(), plantedPath) == "" {
			p.propose(store.Mutation{Op: store.Set, Path: plantedPath, Guard: store.Missing, Body: []byte(rightValue)}, func(answer) {})
		}
		for _, h := range d.hosts {
			if !h.disk.isIntact() || bodyOf(h.disk.journal.tree, plantedPath) != rightValue {
				return h.addr + " lacks it"
			}
		}
		return cmp.Or(unless(bodyOf(d.tree, plantedPath) != "", "nobody shows it"), d.unhealed())
	})
	if d.w.failed() {
		return
	}
	h := pick(d.r, d.hosts...)
	d.w.trace("a value changes at %v", h)
	d.w.wrongHost = h
	j := h.disk.journal
	events := slices.Clone(j.events)
	for _, tree := range []*store.Snapshot{h.process.tree(), j.state, j.tree} {
		body, _, _ := tree.Get(plantedPath)
		events = append(events, store.Event{Path: plantedPath, Body: body})
	}
	for _, e := range events {
		if e.Path == plantedPath {
			copy(e.Body, wrongValue) // no other host shares this memory
		}
	}
}

// sufferWithWrongValue prefers faults after which the wrong host has the longest journal.
func (d *epochs) sufferWithWrongValue() {
	d.startLoad()
	wrong := []*host{d.w.wrongHost}
	others := except(d.hosts, wrong)
	getAhead := func() {
		length := time.Second + d.faultLength()
		d.stall(others, length)
		d.after(length, func() { d.restartAfter(0, pick(d.r, others, d.hosts)...) })
	}
	fallBehind := func() { d.separate(wrong, longestFault) }
	for range d.w.plan.faults {
		d.within(d.w.plan.faultTime, func() {
			pick(d.r, getAhead, getAhead, fallBehind, d.cutPower, d.crashSome, d.stopSome, d.pauseSome, d.partition, d.loseTail, d.alternate)()
		})
	}
	d.runFor(d.w.plan.faultTime)
}

// resumeWithoutWrongHost checks that the hosts that agree need no other one.
func (d *epochs) resumeWithoutWrongHost() {
	d.endFaults()
	if d.r.IntN(2) == 0 {
		return
	}
	d.kill(d.w.wrongHost)
	for _, h := range except(d.hosts, []*host{d.w.wrongHost}) {
		d.start(h)
	}
	d.awaitService("the intact hosts do not resume")
}

func (d *epochs) repairWrongHost() {
	d.killAll()
	d.resumeWithAll()
	h := d.w.wrongHost
	stored := h.process.load(h.disk.journal, format.Latest, nil).Tree.Snapshot()
	if bodyOf(stored, plantedPath) != rightValue {
		d.w.fail("%v has joined with the wrong value on its disk", h)
	}
}

// hasWrongValue reports whether a tree of p has the planted value. Only its host may.
func (p *process) hasWrongValue(tree *store.Snapshot) bool {
	if p.w.wrongHost == nil || bodyOf(tree, plantedPath) != wrongValue {
		return false
	}
	if p.host != p.w.wrongHost {
		p.w.fail("the wrong value of %v has spread to %v", p.w.wrongHost, p.host)
	}
	return true
}

// A mismatchDetector fails a run in which hosts differ without a planted value. They may get over that, which would hide a bug.
type mismatchDetector struct {
	slog.Handler
	w  *world
	id string // of the node that logs
}

func (d mismatchDetector) Enabled(ctx context.Context, level slog.Level) bool {
	return level == slog.LevelWarn || d.Handler.Enabled(ctx, level)
}

func (d mismatchDetector) Handle(ctx context.Context, r slog.Record) error {
	if strings.HasPrefix(r.Message, "the data of this host differs") {
		d.w.traced["a mismatch"]++
		if d.w.wrongHost == nil && !d.isCloneAtOriginal(r) {
			d.w.fail("a host has other data than its cluster")
		}
	}
	return d.Handler.Handle(ctx, r)
}

// isCloneAtOriginal reports whether a clone says that it differs from a host of the original cluster, as it does once the clones have
// begun an epoch of their own.
func (d mismatchDetector) isCloneAtOriginal(r slog.Record) (is bool) {
	isClone := func(n *node) bool { return n.process != nil && n.process.isCopy() }
	for attr := range r.Attrs {
		if attr.Key == "id" {
			is = isClone(d.w.byID[d.id]) && !isClone(d.w.byID[attr.Value.String()])
		}
	}
	return is
}
