package sim

import (
	"cmp"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/ha/doozerd/peer/codec"
	"github.com/ha/doozerd/store"
)

// A power cut ends all processes at once. Each host has a journal, which is a little behind. Some are older, and some are lost.
// The hosts come back in any order, found a cluster again, and must have everything that a journal has.

func planPowerCuts(p *plan, r *rand.Rand) {
	planSyncs(p, r)
	p.closesLinks = oneIn(r, 2)
	p.stretch()
	if oneIn(r, 8) {
		p.addLockers(r)
	}
}

// powerCuts is the state of the drill.
type powerCuts struct {
	*disks
	left int // power cuts
}

func (w *world) cutPower() {
	w.disks = newDisks(w, w.rand)
	d := &powerCuts{disks: w.disks, left: 1 + w.rand.IntN(3)}
	w.powerCuts = d
	for _, n := range w.hostsToRestart() {
		d.keepJournal(n.addr)
	}
	w.after(between(d.r, time.Second, 6*time.Second), d.cut)
}

// cut ends all processes. Nobody may have seen a cluster of which no journal tells: the revs of the next one could be the same.
// Real clients notice that by its id.
func (d *powerCuts) cut() {
	w := d.w
	unseen := !slices.ContainsFunc(w.alive(), func(n *node) bool { return n.joined() })
	if !unseen && !d.hasCurrent("") {
		w.after(tickEvery, d.cut)
		return
	}
	w.trace("the power fails")
	w.lastFault = w.now
	for _, n := range w.alive() {
		n.kill()
	}
	for k, addr := range w.hostList {
		switch d.r.IntN(8) {
		case 0:
			if k > 0 && (unseen || d.hasCurrent(addr)) { // one disk stays good
				delete(d.journals, addr)
			}
		case 1:
			d.stopped[addr] = k > 0
		}
		w.after(between(d.r, 0, assemblyPatience*2/3), func() { d.start(addr) })
	}
	if d.left--; d.left > 0 {
		w.after(between(d.r, assemblyPatience*2/3, 2*assemblyPatience), d.cut)
	}
}

// hasCurrent reports whether the journal of another host than addr has data of the newest cluster.
func (d *powerCuts) hasCurrent(addr string) bool {
	for host, j := range d.journals {
		if host != addr && j.cluster == d.w.check.current.cluster {
			return true
		}
	}
	return false
}

// start starts a process, unless one runs since an earlier power cut.
func (d *powerCuts) start(addr string) {
	if d.w.at[addr].dead {
		d.w.startListed(addr)
	}
}

// goOn notes that n founds a cluster which goes on with the data of a journal, or of the last members of a lost cluster.
func (w *world) goOn(n *node, f *codec.Founding) {
	h := w.check.histories[f.Cluster]
	if h == nil || h.parent == nil { // another process may have joined it before
		h = w.continued(f)
	}
	if tree := n.tree(); f.Source == n.id {
		w.noteSuspension(tree)
		h.checkKept(n, tree)
		h.firstRev, h.adoptedRev = tree.Rev(), tree.Rev()
		clear(h.start)
		for e := range tree.Files(0) {
			h.start[e.Path] = modelFile{string(e.Body), e.Rev, e.Changed}
			if mark := markOf(e.Body); strings.HasPrefix(e.Path, keyDir) && h.writes[mark] == 0 {
				h.writes[mark] = e.Rev // from a vote of the last members
				w.tickets.noteFound(mark, point{h, e.Rev})
			}
			if e.Path == lockPath {
				w.tickets.noteFound(markOf(e.Body), point{h, e.Rev})
			}
			if strings.HasPrefix(e.Path, "/ctl/") {
				h.index(e, w.now) // there are members if n has founded the cluster alone
			}
		}
		if w.disks != nil && w.synced == nil {
			w.disks.checkNewest(h, f)
		}
	}
}

// continued creates the history of a cluster.
func (w *world) continued(f *codec.Founding) *history {
	c, rev := w.check, cmp.Or(f.Journal.Known, f.Journal.Rev) // votes may have more than that
	before := c.histories[f.Journal.Cluster]
	if f.Journal.Known > 0 { // the survivors together may know decisions that none of them has applied
		rev = min(rev, before.newest())
	}
	h := c.historyOf(f.Cluster)
	*h = *before.forked(f.Cluster, rev)
	h.adoptedRev = h.firstRev
	w.synced.check(h)
	w.comebacks.noteMade(h)
	w.comebacks.killSource(f)
	clear(h.slots)
	clear(h.voters)
	clear(h.addrs)
	c.current = h
	w.escapes++
	w.escapedAt, w.lastFault = w.now, w.now
	w.trace("%s goes on from rev %d of %s, in memory: %v", f.Cluster, rev, f.Journal.Cluster, f.Journal.Memory)
	return h
}

// checkKept checks that a cluster begins with what its parent had as of the fork, but for files that votes have changed.
func (h *history) checkKept(n *node, tree *store.Snapshot) {
	files := h.parent.files(h.fork)
	for _, path := range slices.Sorted(maps.Keys(files)) {
		f, now := files[path], fileAt(tree, path)
		if rev := h.parent.writes[now.mark]; strings.HasPrefix(path, keyDir) && now.mark != markOf([]byte(f.body)) && now.rev > 0 && rev > 0 && rev <= h.fork {
			n.w.fail("%s begins with %s at %s, and %s had %s there at rev %d", h.cluster, now.mark, path, h.parent.cluster, f.body, h.fork)
		}
	}
}
