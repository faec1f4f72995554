package sim

import (
	"math/rand/v2"
	"strings"
	"time"

	"github.com/ha/doozerd/peer"
	"github.com/ha/doozerd/peer/codec"
	"github.com/ha/doozerd/store"
)

// disks have the journals of the hosts, which outlive all processes.
type disks struct {
	w        *world
	r        *rand.Rand
	journals map[string]*journal // by address
	stopped  map[string]bool     // hosts whose journal goes on no more

	clocksReset bool // the wall clock of a process that reads a journal shows the start of the run
}

// journal is a file that tells what a cluster had at some time.
type journal struct {
	cluster  string
	tree     *store.Snapshot
	time     time.Time // of the last event
	logIndex uint64
	isBackup bool
}

// journalOf returns what a journal has that follows n now.
func journalOf(n *node) *journal {
	last := n.core.Store().Last()
	j := &journal{cluster: n.core.Cluster(), tree: n.tree(), time: last.Time, logIndex: last.LogIndex}
	if j.time.IsZero() {
		j.time = beginning.Add(n.memberSince)
	}
	return j
}

func newDisks(w *world, r *rand.Rand) *disks {
	return &disks{w: w, r: r, journals: map[string]*journal{}, stopped: map[string]bool{}}
}

// keepJournal brings the journal of a host up to date from time to time.
func (d *disks) keepJournal(addr string) {
	if n := d.w.at[addr]; n != nil && !n.dead && n.joined() && !d.stopped[addr] {
		d.journals[addr] = journalOf(n)
	}
	d.w.after(between(d.r, 20*time.Millisecond, 500*time.Millisecond), func() { d.keepJournal(addr) })
}

// read returns what n recovers from, or nil.
func (d *disks) read(n *node) *peer.Recovery {
	j := d.journals[n.addr]
	if j == nil {
		return nil
	}
	if d.clocksReset {
		return n.recoveryOf(j, beginning)
	}
	return n.recoveryOf(j, beginning.Add(d.w.now))
}

func (n *node) recoveryOf(j *journal, now time.Time) *peer.Recovery {
	shown := codec.Journal{Cluster: j.cluster, Rev: j.tree.Rev(), Time: j.time.UnixMilli(), LogIndex: j.logIndex, Backup: j.isBackup}
	r, err := peer.NewRecovery(shown, clusterID, now, func(yield func(store.Event, error) bool) {
		for e := range j.tree.Files(0) {
			if !yield(e, nil) {
				return
			}
		}
	})
	if err != nil {
		n.w.fail("%s cannot recover from its journal: %v", n.id, err)
	}
	return r
}

// readJournal reads n's journal, which takes a while.
func (n *node) readJournal() <-chan peer.JournalResult {
	result := make(chan peer.JournalResult, 1)
	hold := n.w.synced.holds(n)
	n.w.after(between(n.w.disks.r, 0, 2*time.Second), func() { result <- peer.JournalResult{Recovery: hold(n.w.disks.read(n))} })
	return result
}

// checkNewest checks that a cluster goes on with all that any journal has. Votes of the last members may have the same as a journal.
func (d *disks) checkNewest(h *history, f *codec.Founding) {
	for _, addr := range d.w.hostList {
		j := d.journals[addr]
		if j == nil || j.cluster == f.Cluster || j.tree.Rev() <= h.fork || f.Journal.Complete && j.tree.Rev() <= f.Journal.Rev {
			continue
		}
		if !f.Journal.Memory || j.cluster != f.Journal.Cluster || h.lacks(j.tree) {
			d.w.fail("%s goes on from %v, and %s has rev %d of %s", f.Cluster, f.Journal, addr, j.tree.Rev(), j.cluster)
		}
	}
}

// lacks reports whether h began without a write that a tree of the cluster before has.
func (h *history) lacks(tree *store.Snapshot) bool {
	for e := range tree.Files(0) {
		if e.Rev > h.fork && strings.HasPrefix(e.Path, keyDir) && h.start[e.Path].body != string(e.Body) && h.unchanged(e.Path) {
			return true
		}
	}
	return false
}
