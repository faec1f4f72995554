package sim

import (
	"cmp"
	"slices"
	"time"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/peer/codec"
)

// Clones are hosts at new addresses that start on copies of any disks, of any age. Unlike the copies of a restore drill,
// they reach the cluster from the start, while its hosts are away for any time. No -a of the cluster names a clone. The
// ledger checks that the cluster loses nothing.

// longAbsence is above each time for which a node remembers a disk.
const longAbsence = 40 * time.Second

func (d *epochs) takeImages() {
	var images []disk
	for _, h := range d.hosts {
		images = append(images, *h.disk)
	}
	d.images = append(d.images, images)
}

func (d *epochs) drillOnClones() {
	if d.copies != nil || d.r.IntN(2) == 0 {
		return
	}
	d.hasMoved = false
	d.switchOff(except(d.allHosts(), d.hosts)) // a host without data joins whichever cluster dials it
	d.restartNow(d.hosts)
	d.await("the hosts do not agree on their list", func() string {
		return cmp.Or(d.unhealed(), unless(recordOf(d.tree).Started == ctl.JoinHosts(addrsOf(d.hosts)), "the record lacks it"))
	})
	d.takeImages()
	if len(d.hosts) > 1 && d.r.IntN(3) == 0 {
		d.cloneLikeAMove()
	} else {
		d.cloneSome()
	}
	d.await("the cluster does not heal without its clones", d.unhealed)
	d.awaitService("the cluster does not serve without its clones")
}

func (d *epochs) switchOff(hosts []*host) {
	for _, h := range hosts {
		h.off = true
		d.kill(h)
	}
}

// cloneSome starts clones whose -a has none of the cluster's hosts, a minority, or all. None may get into the record.
func (d *epochs) cloneSome() {
	images := pick(d.r, d.images[len(d.images)-1], pick(d.r, d.images...))
	for _, k := range d.r.Perm(len(images))[:pick(d.r, len(images), 1+d.r.IntN(len(images)))] {
		image := images[k]
		if d.r.IntN(6) == 0 {
			image = pick(d.r, pick(d.r, d.images...)...)
		}
		d.copies = append(d.copies, &host{addr: d.w.newAddr(), disk: &image, isCopy: true})
	}
	_, minority := d.divide()
	originals := pick(d.r, nil, minority, minority, d.hosts)
	d.copies = d.copies[:min(len(d.copies), codec.MaxAssembly-len(originals))]
	list := addrsOf(slices.Concat(d.copies, originals))
	d.w.trace("clones start with the list %v", list)
	for _, h := range d.copies {
		h.list = list
	}
	d.sufferBeside(d.copies)
	for _, c := range d.seen.history() {
		if c.Path == ctl.QuorumPath && slices.ContainsFunc(addrsOf(d.copies), ctl.ParseQuorum(string(c.Body)).HasHost) {
			d.w.fail("a clone has got into the record: %q", c.Body)
		}
	}
	d.switchOff(d.copies)
}

// cloneLikeAMove starts a clone whose -a has its address in the place of the original. The cluster may adopt it, so
// clients use it, too. In the end, the operator puts the original back.
func (d *epochs) cloneLikeAMove() {
	original := []*host{pick(d.r, d.hosts...)}
	clone := []*host{{addr: d.w.newAddr(), disk: new(*original[0].disk)}}
	clone[0].list = addrsOf(slices.Concat(except(d.hosts, original), clone))
	d.w.trace("the clone %v looks like a move of %v", clone, original)
	d.retired = append(d.retired, clone...)
	d.kill(original[0])
	d.start(clone[0])
	d.runFor(between(d.r, 2*time.Second, longestFault))
	if recordOf(d.tree).HasHost(clone[0].addr) {
		d.w.trace("a clone was adopted")
	}
	d.sufferBeside(clone)
	d.await("the original does not get its place back", func() string {
		if clone[0].disk.mark.ID == original[0].disk.mark.ID {
			return "both have one identity"
		}
		return unless(d.askForChange(original, clone), "the list does not change")
	})
	d.switchOff(clone)
}

// sufferBeside lets hosts of the cluster be down or cut off, several times, while the others reach the clones.
func (d *epochs) sufferBeside(clones []*host) {
	all := slices.Concat(d.hosts, clones)
	for range 1 + d.r.IntN(3) {
		majority, minority := d.divide()
		away := pick(d.r, nil, minority, minority, majority, majority, majority, d.hosts)
		rest := except(all, away)
		d.w.trace("%v are away from the clones", away)
		d.cut(away, rest, 1)
		d.cut(rest, away, 1)
		fate := pick(d.r, d.kill, d.start, d.start)
		for _, h := range away {
			fate(h)
		}
		d.restartNow(d.shuffled(rest)[:pick(d.r, 0, d.r.IntN(len(rest)+1), len(rest))])
		for _, h := range rest {
			d.start(h)
		}
		d.runFor(between(d.r, 0, pick(d.r, longestFault, longestFault, 2*longestFault, longAbsence)))
		clear(d.cuts)
	}
	d.applyCuts()
	for _, h := range all {
		d.start(h)
	}
	d.awaitService("the cluster does not serve beside its clones")
}
