package sim

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/store"
)

// In these drills, the nodes are durable: an answer needs a quorum of the disk hosts. So no node may answer a request that
// arrived after the next epoch had begun, even if it has a quorum of the voters.

// planDurableSyncs plans a durable cluster that was not upgraded to level 3 yet.
func planDurableSyncs(p *plan, r *rand.Rand) {
	planSyncs(p, r)
	p.durable, p.level3 = true, false
}

// noteMark tells a node what its disk has promised, as the node itself reads it in production.
func (d *synced) noteMark(n *node) {
	if d == nil || n.core == nil {
		return
	}
	if m := d.marks[n.addr]; m != nil {
		n.core.NoteDiskMark(m.least, m.host)
	}
}

// probe sends barriers to all nodes, also to those of a former epoch, which the clients avoid.
func (d *synced) probe() {
	w := d.w
	if w.now > w.loadEnd && d.left == 0 {
		return
	}
	w.after(between(d.r, 50*time.Millisecond, 300*time.Millisecond), d.probe)
	n := w.at[pick(d.r, w.hostList...)]
	if n.dead || n.paused || !n.writable() || n.history == w.check.current {
		return
	}
	if list, _ := n.tree().Stat(ctl.DisksPath); list == store.Missing { // nothing was durable yet
		return
	}
	former, newest := n.history, w.check.current
	n.barrier(func(a answer) {
		if a.err == nil && n.history == former {
			w.fail("%s answers a barrier in %s, after %s has begun", n.id, former.cluster, newest.cluster)
		}
	})
}

// splitSites stops a quorum of the hosts in order, so that the others are the only voters. The stopped hosts return behind
// a partition and start the next epoch. Some may crash again when the partition heals. One cluster must remain.
func (w *world) splitSites() {
	d := w.synced
	d.arrange(func(hosts []string, majority int) {
		returning, staying := hosts[:majority], hosts[majority:]
		d.stopInOrder(returning, func() {
			d.startApart(returning, staying)
			d.afterNextEpoch(returning, func() {
				crashed := returning[:pick(d.r, 0, 0, 1, majority)]
				d.kill(crashed)
				w.network.mendAll()
				d.start(crashed)
				d.left = 0
			})
		})
	})
}

// outliveDisk is splitSites, after which the next epoch loses power and one disk. That host returns first, and meets the
// last members of the former epoch, which then lose their voters. Their memory must not count in place of a disk.
func (w *world) outliveDisk() {
	d := w.synced
	d.arrange(func(hosts []string, majority int) {
		late, lost, staying := hosts[:majority-1], hosts[majority-1], hosts[majority:]
		d.stopInOrder(slices.Concat(late, staying[1:]), func() { // two voters remain, so each has all that was decided
			d.kill([]string{lost})
			d.startApart(hosts[:majority], staying[:1])
			d.afterNextEpoch(hosts[:majority], func() {
				d.kill(hosts[:majority])
				d.erase(lost, false)
				w.network.mendAll()
				d.start(slices.Concat([]string{lost}, staying[1:]))
				w.after(assemblyPatience*3/2, func() {
					d.start(late)
					d.left = 0
				})
			})
		})
	})
}

// stopInOrder lets some hosts hand over their slots and exit, one after the other.
func (d *synced) stopInOrder(hosts []string, done func()) {
	if len(hosts) == 0 {
		done()
		return
	}
	n := d.w.at[hosts[0]]
	n.askToLeave()
	d.when(func() bool { return n.mayEnd }, func() {
		n.kill()
		d.stopInOrder(hosts[1:], done)
	})
}

// startApart starts some hosts behind a partition from others.
func (d *synced) startApart(hosts, others []string) {
	d.start(hosts)
	for _, a := range hosts {
		for _, b := range others {
			d.w.network.cutBoth([]string{d.w.at[a].id}, []string{d.w.at[b].id}, true)
		}
	}
}

// afterNextEpoch calls next some time after the disks of some hosts have stored a write of their new cluster.
func (d *synced) afterNextEpoch(hosts []string, next func()) {
	former := d.w.check.current
	d.when(func() bool { return d.w.check.current != former && d.haveJoined(hosts) && d.stored() > 0 }, func() {
		d.w.after(between(d.r, time.Second, 5*time.Second), next)
	})
}
