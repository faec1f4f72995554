package sim

import (
	"errors"

	"github.com/ha/doozerd/store"
)

// A revision jump may take back what clients have seen. The ledger checks that each client can notice that, and then begins
// again with the new cluster.

// jump checks the first tree of a cluster that does not continue the former one.
func (g *ledger) jump(p *process, tree *store.Snapshot) {
	g.w.trace("a revision jump leads to %s", p.core.Cluster())
	first := epochOf(tree.Rev()) * store.JumpSize
	switch {
	case !g.mayJump && g.w.plan.durable:
		g.w.fail("%s founds %s by an assembly, though the cluster is durable", p.id, p.core.Cluster())
	case !g.mayJump:
		g.w.fail("%s founds %s with another identity, though all hosts were shut down cleanly", p.id, p.core.Cluster())
	case p.core.Identity() == g.identity:
		g.w.fail("%s has a revision jump, and keeps the identity", p.core.Cluster())
	case first <= g.highest:
		g.w.fail("%s begins with rev %d, and clients have seen rev %d", p.core.Cluster(), first, g.highest)
	case !isSuspended(tree):
		g.w.fail("%s has a revision jump, and does not suspend the locks", p.core.Cluster())
	case g.salvaged != nil:
		g.checkSalvaged(tree)
	}
	for _, e := range filesOutsideCtl(tree) {
		if e.Rev < first {
			g.w.fail("%s keeps rev %d after a revision jump, so an old guard may pass", e.Path, e.Rev)
		}
	}
	g.checkWrites()
	g.seen, g.jumpedTo, g.wasSuspended = position{}, first, true
}

// beginAgain checks that a watch from before a revision jump is refused, and lets it begin after all that was seen.
// A watch at the node that has escaped has followed the jump by itself.
func (v *epochWatch) beginAgain(p *process) {
	_, _, err := p.view().Events(v.glob, v.last+1, p.shown, 1)
	if !errors.Is(err, store.ErrTooLate) && v.last < v.jumpedTo {
		v.w.fail("the watch of %v after rev %d continues across a revision jump: %v", v.glob, v.last, err)
	}
	v.after, v.last, v.events = v.seen.rev, v.seen.rev, nil
}
