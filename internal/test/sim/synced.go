package sim

import (
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/ha/doozerd/peer"
	"github.com/ha/doozerd/peer/codec"
	"github.com/ha/doozerd/store"
)

// In the drill "synced", clients wait until a majority of the disks has everything up to a rev. Then any processes end, or all of them, and
// come back in any order. A disk may be replaced by an empty one as soon as all others have what was called stored. No cluster that goes on
// may lack any of it. A journal follows its own node or another one, also the last member of a former cluster.

func planSyncs(p *plan, r *rand.Rand) {
	p.window, p.latency, p.loss = pick(r, 16, 1024), pick(r, "lan", "wan"), pick(r, 0, 0, 0.05)
	p.closesLinks = !oneIn(r, 4)
	p.drawTransactors(r)
}

// synced is the state of the drill. The methods of a nil synced do nothing.
type synced struct {
	*disks
	marks map[string]*simMark // by address
	until map[*history]int64  // what was called stored
	left  int                 // how often processes end
}

// A simMark is the mark of a disk: see package diskmark.
type simMark struct {
	host   bool // a node has marked the disk
	least  int64
	holder *node // reads the journal, or is about to found a cluster with it
	gone   bool  // the disk was replaced
}

func (w *world) startWithDisks() {
	w.disks = newDisks(w, w.rand)
	w.synced = &synced{disks: w.disks, marks: map[string]*simMark{}, until: map[*history]int64{}, left: 1 + w.rand.IntN(3)}
	w.startFounded()
}

func (w *world) startSyncs() {
	d := w.synced
	d.begin()
	w.after(between(d.r, 3*time.Second, 8*time.Second), d.strike)
}

// begin starts the journals, and the clients that wait for them.
func (d *synced) begin() {
	for _, n := range d.w.hostsToRestart() {
		d.marks[n.addr] = &simMark{}
		d.keep(n.addr)
		d.mark(n.addr)
	}
	d.sync()
	if d.w.plan.durable {
		d.probe()
	}
}

// mark marks the disk of a host from time to time, as its node does.
func (d *synced) mark(addr string) {
	d.w.after(between(d.r, 500*time.Millisecond, 1500*time.Millisecond), func() { d.mark(addr) })
	n, m := d.w.at[addr], d.marks[addr]
	if n.dead || n.paused || !n.joined() || d.stopped[addr] {
		return
	}
	if m.host {
		m.least = max(m.least, n.tree().Rev()/store.JumpSize*store.JumpSize)
		return
	}
	n.turn(func() {
		if !n.joined() {
			return
		}
		n.core.Propose(nil, func(_ store.Event, err error) {
			if err == nil && d.marks[addr] == m { // the disk is still the same
				m.host, m.least = true, max(m.least, n.tree().Rev())
				d.noteMark(n)
			}
		})
	})
}

// keep lets the journal of a host follow a node from time to time.
func (d *synced) keep(addr string) {
	d.w.after(between(d.r, 20*time.Millisecond, 300*time.Millisecond), func() { d.keep(addr) })
	n := d.w.at[addr]
	if d.r.IntN(4) == 0 {
		n = pick(d.r, d.w.nodes...)
	}
	d.follow(addr, n)
}

// follow gives the journal of a host all that n has, and reports that to n.
func (d *synced) follow(addr string, n *node) {
	m := d.marks[addr]
	if n.dead || n.paused || !n.joined() || !m.host || m.holder != nil && !m.holder.dead || d.stopped[addr] {
		return
	}
	tree, cluster := n.tree(), n.core.Cluster()
	if tree.Rev() < m.least {
		return
	}
	if j := d.journals[addr]; j != nil && j.tree.Rev() > tree.Rev() {
		return
	}
	d.journals[addr] = journalOf(n)
	if tree.Rev()/store.JumpSize > m.least/store.JumpSize {
		return
	}
	r := codec.JournalReport{Name: addr, Stored: tree.Rev(), Host: addr, Hosts: d.list(), Cluster: cluster}
	n.turn(func() {
		if n.core != nil && n.core.Cluster() == cluster {
			n.core.NoteJournal(r)
		}
	})
}

func (d *synced) list() string { return strings.Join(slices.Sorted(slices.Values(d.w.hostList)), " ") }

// sync waits for the disks at a node from time to time.
func (d *synced) sync() {
	d.w.after(between(d.r, 10*time.Millisecond, 200*time.Millisecond), d.sync)
	d.syncAt(pick(d.r, d.w.nodes...))
}

// syncAt waits until the disks have all that n has.
func (d *synced) syncAt(n *node) {
	if n.dead || n.paused || !n.joined() || n.history == nil {
		return
	}
	rev, h := n.tree().Rev(), n.history
	n.turn(func() {
		if n.core == nil || n.history != h { // this turn has begun another cluster
			return
		}
		n.core.Sync(rev, func(err error) {
			if err == nil && rev > d.until[h] {
				d.until[h] = rev
				d.w.trace("the disks have rev %d of %s, says %s", rev, h.cluster, n.id)
				d.check(d.w.check.current)
			}
		})
	})
}

// strike ends some processes, or all, and may replace a disk.
func (d *synced) strike() {
	w := d.w
	if !slices.ContainsFunc(w.hostList, func(addr string) bool { return d.has(addr, w.check.current) }) {
		w.after(tickEvery, d.strike) // real clients would notice a cluster of which nobody has a word by its id
		return
	}
	w.lastFault = w.now
	hosts := d.shuffledHosts()
	if d.r.IntN(3) > 0 {
		hosts = hosts[:1+d.r.IntN(len(hosts))]
	}
	spread := pick(d.r, 0, 0, 2*time.Second)
	for _, addr := range hosts {
		w.after(between(d.r, 0, spread), func() {
			if n := w.at[addr]; !n.dead {
				n.kill()
			}
			w.after(between(d.r, 0, pick(d.r, time.Second, assemblyPatience*2/3, assemblyPatience*3/2)), func() {
				if w.at[addr].dead {
					w.startListed(addr)
				}
			})
		})
	}
	w.after(between(d.r, 0, 3*time.Second), d.replace)
	if d.left--; d.left > 0 {
		w.after(between(d.r, 2*time.Second, assemblyPatience), d.strike)
	}
}

func (d *synced) shuffledHosts() []string {
	hosts := slices.Clone(d.w.hostList)
	d.r.Shuffle(len(hosts), func(i, j int) { hosts[i], hosts[j] = hosts[j], hosts[i] })
	return hosts
}

// has reports whether the disk of a host has what was called stored in a cluster, and something of it.
func (d *synced) has(addr string, h *history) bool {
	j := d.journals[addr]
	return j != nil && j.cluster == h.cluster && j.tree.Rev() >= d.until[h]
}

// replace replaces a disk by an empty one, if all others have everything that counts.
func (d *synced) replace() {
	addr := pick(d.r, d.w.hostList...)
	others := without(d.w.hostList, addr)
	if d.r.IntN(2) == 0 || slices.ContainsFunc(others, func(other string) bool { return !d.has(other, d.w.check.current) }) {
		return
	}
	d.erase(addr, false)
}

// erase removes the journal of a host. Its mark stays if somebody has deleted the file, and not if the disk is replaced.
func (d *synced) erase(addr string, keepsMark bool) {
	delete(d.journals, addr)
	if keepsMark {
		d.w.trace("the journal of %s is deleted", addr)
		return
	}
	d.w.trace("the disk of %s is replaced", addr)
	d.marks[addr].gone = true
	d.marks[addr] = &simMark{}
}

// check checks that the newest cluster has everything that was called stored in another one.
func (d *synced) check(h *history) {
	if d == nil {
		return
	}
	for before, rev := range d.until {
		if before == h {
			continue
		}
		child := h
		for child.parent != nil && child.parent != before {
			child = child.parent
		}
		if child.parent == nil || child.fork < rev {
			d.w.fail("%s goes on without rev %d of %s, which most disks had", h.cluster, rev, before.cluster)
		}
	}
}

// holds makes the journal of n stand still, and returns a function that adds the disk to the data.
func (d *synced) holds(n *node) func(*peer.Recovery) *peer.Recovery {
	if d == nil {
		return func(r *peer.Recovery) *peer.Recovery { return r }
	}
	m := d.marks[n.addr]
	m.holder = n
	return func(r *peer.Recovery) *peer.Recovery {
		if r == nil {
			r = &peer.Recovery{}
		}
		if m.host && d.marks[n.addr] == m {
			r.Disk = m
		}
		return r
	}
}

// Least implements peer.Disk.
func (m *simMark) Least() int64 { return m.least }

// Raise implements peer.Disk.
func (m *simMark) Raise(least int64) error {
	if m.gone {
		return errGone
	}
	m.least = max(m.least, least)
	return nil
}

// Release implements peer.Disk.
func (m *simMark) Release() { m.holder = nil }
