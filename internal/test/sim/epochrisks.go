package sim

import (
	"slices"
	"time"

	"github.com/ha/doozerd/store"
)

// The ledger notices harm. These checks notice that one more fault could do harm, which takes far fewer runs.

// checkStored checks that a power cut at this moment could not take a position back, whichever hosts return first. So a
// run need not have that power cut.
func (d *epochs) checkStored(what string, at position) {
	if !d.w.plan.durable {
		return
	}
	hosts := slices.DeleteFunc(append(d.allHosts(), d.unplugged...), func(h *host) bool { return !h.disk.isIntact() })
	hosts = withoutOutdatedClones(hosts)
	for _, newest := range hosts {
		j := newest.disk.journal
		if (position{d.logOf(j.cluster), j.tree.Rev()}).includes(at) {
			continue
		}
		if older := notNewer(hosts, j.tree); hasQuorum(recordOf(j.tree), older) {
			d.w.fail("%s relies on rev %d, and %v could begin an epoch without it", what, at.rev, older)
		}
	}
}

// withoutOutdatedClones keeps the newest disk of each identity. A clone that cannot reach its original is like a disk that
// was rolled back, and the manual excludes those from the guarantees.
func withoutOutdatedClones(hosts []*host) []*host {
	return slices.DeleteFunc(slices.Clone(hosts), func(h *host) bool {
		return slices.ContainsFunc(hosts, func(other *host) bool {
			return other.disk.mark.ID == h.disk.mark.ID && other.disk.journal.tree.Rev() > h.disk.journal.tree.Rev()
		})
	})
}

// checkRenewal checks that the epoch of a renewal cannot be passed over. Another journal may have the end of the session.
// A later epoch ends the session after its ttl and a margin.
func (d *epochs) checkRenewal(p *process, until, ttl time.Duration) {
	d.checkCurrent("a renewal", p, until-min(ttl, lockTTL)*6/5)
	l := p.logs[epochOf(p.applied)]
	d.checkStored("a renewal", position{l, l.first})
}

// notePromise keeps a disk as it is when it promises an epoch.
func (d *epochs) notePromise(h *host) {
	if !h.isCopy {
		d.promises[h.disk.mark.Least] = append(d.promises[h.disk.mark.Least], &host{addr: h.addr, disk: new(*h.disk)})
		d.reach(promiseStored, h)
	}
}

// checkPromised checks that no earlier epoch can have committed, or still commit, what the source of a new one lacks.
func (d *epochs) checkPromised(source *store.Snapshot, first int64) {
	if !hasQuorum(recordOf(source), notNewer(d.promises[first], source)) {
		d.w.fail("epoch %d begins, and an earlier one may commit more: only %v have promised it", epochOf(first), d.promises[first])
	}
}

// notNewer returns the hosts with an intact journal that has no more than a tree.
func notNewer(hosts []*host, tree *store.Snapshot) []*host {
	return slices.DeleteFunc(slices.Clone(hosts), func(h *host) bool {
		return !h.disk.isIntact() || h.disk.journal.tree.Rev() > tree.Rev()
	})
}

// checkCurrent checks that no later epoch than that of p had begun at some time. It may have served since.
func (d *epochs) checkCurrent(what string, p *process, at time.Duration) {
	for _, l := range d.logs {
		if l.first > p.tree().Rev() && l.begunAt < at {
			d.w.fail("%v answers %s, though epoch %d has begun before", p, what, epochOf(l.first))
		}
	}
}

// probe sends a barrier and the lockers to the members of earlier epochs, before writes keep them waiting for their disks.
func (d *epochs) probe() {
	for _, n := range d.w.alive() {
		if d.tree == nil || !n.serves() || !n.writable() || n.core.Cluster() == d.logs[len(d.logs)-1].cluster {
			continue
		}
		(&epochClient{epochs: d}).readLatest(n.process)
		for _, l := range d.w.lockers {
			l.server = n
		}
	}
}
