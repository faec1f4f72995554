package sim

import (
	"bytes"
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	format "github.com/ha/doozerd/internal/journal"
	"github.com/ha/doozerd/internal/journal/diskmark"
	"github.com/ha/doozerd/internal/journal/salvage"
	"github.com/ha/doozerd/store"
)

// The drill "salvage" begins like the drill "epochs". Then a quorum of the disks is lost, and the cluster must stay down.
// The operator follows the manual: it stops all hosts, salvages the newest journal, and starts them again. The next
// cluster must have the files of that journal after a revision jump, and must be durable again.

func planSalvage(p *plan, r *rand.Rand) {
	planDurable(p, r)
	p.voters, p.faults, p.faultTime = pick(r, 1, 3, 3, 5, 5), r.IntN(3), 4*time.Second
}

func salvageStages(d *epochs) []func() {
	return []func(){d.suffer, d.endFaults, d.resumeWithAll, d.loseQuorum, d.salvage}
}

// loseQuorum destroys most disks. Before that, they may have begun some epochs of which the others know nothing.
func (d *epochs) loseQuorum() {
	majority, minority := d.divide()
	d.leaveBehind(majority, minority, d.r.IntN(4))
	d.w.trace("the disks of %v are lost", majority)
	d.killAll()
	for _, h := range d.retired {
		h.off = true
	}
	for _, h := range majority {
		d.ruinDisk(h, len(minority) > 0)
	}
	clear(d.cuts)
	if d.r.IntN(2) == 0 {
		d.startAll()
		d.runFor(longestFault / 2)
		if p := d.anyServer(); p != nil {
			d.w.fail("%v serves without a quorum of the disks", p)
		}
		d.killAll()
	}
}

// leaveBehind cuts the minority off, and lets the majority restart a number of times. Clients see the revs of each new
// epoch, so the ledger fails if a forced recovery from the minority's data does not skip them.
func (d *epochs) leaveBehind(majority, minority []*host, restarts int) {
	d.cut(minority, d.allHosts(), 1)
	d.cut(d.allHosts(), minority, 1)
	for range restarts {
		d.restartNow(majority)
		d.awaitWrite("a quorum of the disks does not resume")
	}
}

// ruinDisk leaves the snapshot of the journal readable, unless another host has data.
func (d *epochs) ruinDisk(h *host, hasOthers bool) {
	switch dice := d.r.IntN(4); {
	case dice == 0 || !hasOthers:
		h.disk.damage()
	case dice == 1:
		h.addr, h.disk = d.w.newAddr(), d.newDisk()
	default:
		h.disk = d.newDisk()
	}
}

// salvageNewest does what doozer salvage does, at the host whose journal is readable up to the highest rev.
func (d *epochs) salvageNewest() {
	hosts := slices.DeleteFunc(d.shuffled(d.hosts), func(h *host) bool { return h.disk.journal == nil })
	h := slices.MaxFunc(hosts, func(a, b *host) int { return cmp.Compare(a.disk.journal.tree.Rev(), b.disk.journal.tree.Rev()) })
	d.w.trace("the operator salvages the journal of %v", h)
	d.w.traced[fmt.Sprint("a salvage beside ", len(d.hosts)-len(hosts), " empty disks")]++
	state, err := format.ReadState(bytes.NewReader(h.disk.journal.encode(0)), format.Latest)
	var tree *store.Snapshot
	if err == nil {
		tree, err = salvage.Successor(state, h.disk.mark.Least, beginning.Add(d.w.now))
	}
	if err != nil {
		d.w.fail("the journal of %v cannot be salvaged: %v", h, err)
		return
	}
	d.mayJump, d.salvaged = true, h.disk.journal.tree
	for _, h := range d.hosts {
		h.withoutFlag = false // the record is gone, so only the flags make the cluster durable
	}
	id := d.newID()
	h.disk.journal, h.disk.mark = &segment{first: id, cluster: id, state: tree, tree: tree, isBackup: true}, diskmark.Mark{}
}

func (d *epochs) salvage() {
	d.salvageNewest()
	d.startAll()
	d.await("the salvaged cluster does not become durable", func() string {
		if d.jumpedTo == 0 || d.seen.log == nil {
			return "no host shows the record"
		}
		return d.unhealed()
	})
	if d.w.failed() {
		return
	}
	d.mayJump = false
	d.awaitWrite("the salvaged cluster does not serve")
	d.restartNow(d.hosts)
	d.resumeWithAll()
}

// checkSalvaged checks that a tree has the files and the keys of the salvaged journal.
func (g *ledger) checkSalvaged(tree *store.Snapshot) {
	got, want := filesOutsideCtl(tree), filesOutsideCtl(g.salvaged)
	isSame := func(a, b store.Event) bool { return a.Path == b.Path && bytes.Equal(a.Body, b.Body) }
	if !slices.EqualFunc(got, want, isSame) {
		g.w.fail("rev %d has %d files, which are not the %d of the salvaged journal", tree.Rev(), len(got), len(want))
	}
}

func filesOutsideCtl(tree *store.Snapshot) []store.Event {
	return slices.DeleteFunc(slices.Collect(tree.Files(0)), func(e store.Event) bool { return strings.HasPrefix(e.Path, "/ctl/") })
}
