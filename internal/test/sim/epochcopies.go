package sim

import (
	"fmt"
	"time"

	"github.com/ha/doozerd/store"
)

// In a restore drill, an operator copies all disks, and starts other hosts on the copies. At first these cannot reach the
// cluster, so they begin epochs of their own. Then the network joins both, while hosts of either are restarted. The
// ledger checks that the cluster loses nothing, and observeCopy checks the same for the copies.

func (p *process) isCopy() bool { return p.host.isCopy }

func (d *epochs) drillOnCopies() {
	if d.r.IntN(4) > 0 {
		return
	}
	d.w.trace("the operator copies all disks")
	d.hasMoved = false
	for _, h := range d.hosts {
		d.copies = append(d.copies, &host{addr: d.w.newAddr(), disk: new(*h.disk), isCopy: true})
	}
	d.awaitService("the cluster does not serve while its disks are copied")
	d.runFor(2 * time.Second) // the journals record what is committed
	d.cut(d.copies, d.allHosts(), 1)
	d.cut(d.allHosts(), d.copies, 1)
	for round := range 1 + d.r.IntN(3) { // so their epoch may be the higher one
		d.restartNow(d.copies)
		d.writeAtCopies(round)
	}
	d.runFor(2 * time.Second)

	d.w.trace("the copies reach the cluster")
	clear(d.cuts)
	d.applyCuts()
	for range 3 {
		d.restartNow(d.shuffled(append(d.allHosts(), d.copies...))[:d.r.IntN(2*len(d.hosts)+1)])
		d.runFor(d.faultLength())
	}
	d.await("the cluster does not heal beside its copies", d.unhealed)
	d.awaitService("the cluster does not serve beside its copies")
	d.writeAtCopies(-1)
}

func (d *epochs) restartNow(hosts []*host) {
	for _, h := range hosts {
		d.kill(h)
		d.start(h)
	}
}

const copiesPath = "/written/at/the/copies"

// writeAtCopies returns when all copies show a new change.
func (d *epochs) writeAtCopies(round int) {
	m := store.Mutation{Op: store.Set, Path: copiesPath, Guard: store.Clobber, Body: fmt.Append(nil, round)}
	d.await("the copies do not serve", func() string {
		for _, h := range d.copies {
			if p := h.process; !p.serves() || bodyOf(p.view().Snapshot(), copiesPath) != string(m.Body) {
				p.propose(m, func(answer) {})
				return fmt.Sprintf("%v lacks the write", h)
			}
		}
		return ""
	})
}

// observeCopy checks that a copy keeps what it has shown.
func (d *epochs) observeCopy(p *process) {
	if !p.serves() {
		return
	}
	hasOwn := bodyOf(p.view().Snapshot(), copiesPath) != ""
	if p.host.hasOwnHistory && !hasOwn {
		d.w.fail("the copy %v has given up a committed change", p.host)
	}
	p.host.hasOwnHistory = hasOwn
}
