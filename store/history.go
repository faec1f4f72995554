package store

import (
	"cmp"
	"math"
	"sync/atomic"
)

// MaxHistory is the maximum number of revs that a store can retain.
const MaxHistory = 1 << 24

// A version is the result of one rev.
type version struct {
	snapshot Snapshot
	event    Event // empty at rev 0, and at the rev of a leap
	lost     bool  // the event of this rev is unknown
	first    bool  // history begins here
	number   int64 // in changes; 0 if it is not there

	before *version // in a run, for tree; otherwise nil

	// Only the writer uses these.
	replaced replacedFile
	garbage  int64 // about the memory that the version before has and this one does not, with the version itself

	// The garbage that history and changes had counted when this version was added, except for what it keeps in memory.
	// Everything that they count later stays in memory as long as they have this version.
	historyMark, changesMark int64
}

// versionOverhead is about the memory of a version, in bytes.
const versionOverhead = 256

// A garbageMeter measures the memory that a sequence of versions keeps besides the newest tree.
type garbageMeter struct {
	limit int64
	total int64 // of all versions so far
	mark  int64 // of the oldest version when it was last looked at, which is too slow to do for each change
}

func (m *garbageMeter) exceeded() bool { return m.total-m.mark > m.limit }

// hasEvent reports whether this rev has an event and it is known.
func (v *version) hasEvent() bool { return v.event.Rev != 0 }

// history keeps the newest versions in a ring. Only the writer adds to it. Readers need no lock.
type history struct {
	ring   []atomic.Pointer[version] // rev r is at r modulo the length, until a newer one replaces it
	newest atomic.Pointer[version]   // stored after the ring, so every rev up to it has been in the ring

	changes changes
	holds   holds

	// Only the writer uses these.
	garbage garbageMeter
	oldest  int64 // all revs before it have left the ring, and perhaps later ones
}

func newHistory(length int, limits Limits) *history {
	h := &history{ring: make([]atomic.Pointer[version], length), changes: changes{ring: make([]atomic.Pointer[version], length), oldest: 1, recent: 1, maxSize: maxOldValues}}
	h.garbage.limit = cmp.Or(limits.HistoryBytes, math.MaxInt64)
	h.changes.garbage.limit = h.garbage.limit
	h.holds.limit = cmp.Or(limits.HeldBytes, math.MaxInt64)
	h.holds.treeBytes = limits.TreeBytes
	h.oldest = 1
	v := &version{snapshot: Snapshot{root: emptyDir()}}
	h.changes.add([]*version{v})
	h.newest.Store(v)
	return h
}

func (h *history) slot(rev int64) *atomic.Pointer[version] {
	return &h.ring[rev%int64(len(h.ring))]
}

// add makes the last of these versions the newest one. Readers see all of them at the same moment. The versions belong either to
// one transaction, or each to a mutation of its own.
func (h *history) add(versions []*version, transaction bool) {
	h.shrink() // before the new versions count: watchers read these and their predecessor, however large they are
	h.measure(versions, transaction)
	if transaction {
		h.changes.add(versions)
	}
	for i, v := range versions {
		if !transaction {
			h.changes.add(versions[i : i+1])
		}
		h.replace(v.snapshot.rev, v)
	}
	newest := versions[len(versions)-1]
	h.newest.Store(newest)
	if h.holds.any.Load() {
		h.holds.revoke(newest.snapshot.size)
	}
	h.changes.trim(newest.snapshot.rev - int64(len(h.ring)) + 1)
}

// replace puts v, which may be nil, into the slot of rev.
func (h *history) replace(rev int64, v *version) {
	slot := h.slot(rev)
	if h.holds.any.Load() {
		h.holds.noteEvicted(slot.Load())
	}
	slot.Store(v)
}

// measure counts the garbage of versions that are about to be added, and sets their marks.
func (h *history) measure(versions []*version, transaction bool) {
	history, changes := &h.garbage, &h.changes.garbage
	historyBefore, changesBefore := history.total, changes.total
	kept := changesOutsideCtl(versions)
	for _, v := range versions {
		history.total += v.garbage
		if kept {
			changes.total += v.garbage
		} else if v.replaced.rev <= h.changes.lastRev { // a file in /ctl that the last change still has
			changes.total += v.replaced.size
		}
	}
	for i, v := range versions {
		if transaction || i == len(versions)-1 {
			v.historyMark, v.changesMark = history.total, changes.total
		} else { // it keeps its whole run in memory, and the tree before that
			v.historyMark, v.changesMark = historyBefore, changesBefore
		}
	}
}

// shrink drops the oldest versions while history takes too much memory. The newest one stays.
func (h *history) shrink() {
	for h.garbage.exceeded() {
		h.oldest = h.oldestRev()
		if h.garbage.mark = h.slot(h.oldest).Load().historyMark; h.garbage.exceeded() {
			h.replace(h.oldest, nil)
			h.oldest++
		}
	}
	h.changes.shrink()
}

// oldestRev returns the oldest rev in the ring. Only the writer may call it.
func (h *history) oldestRev() int64 {
	return max(h.oldest, h.newest.Load().snapshot.rev-int64(len(h.ring))+1)
}

// begin makes v the newest and only version of the ring, and past the changes before it. Until it returns, a reader of an
// earlier version may get ErrTooLate.
func (h *history) begin(v *version, past ...*version) {
	v.first = true
	for i := range h.ring {
		h.ring[i].Store(nil)
	}
	h.changes.clear()
	for _, old := range past {
		h.changes.garbage.total += old.garbage
		old.changesMark = h.changes.garbage.total
		h.changes.push(old)
	}
	h.holds.noteRestart()
	h.oldest, h.garbage.mark = v.snapshot.rev, h.garbage.total
	h.add([]*version{v}, true)
}

// at returns the version of rev. A rev below 1 means 1. The error is ErrTooLate or ErrFuture.
func (h *history) at(rev int64) (*version, error) {
	rev = max(rev, 1)
	if rev > h.newest.Load().snapshot.rev {
		return nil, ErrFuture
	}
	v := h.slot(rev).Load()
	if v == nil || v.snapshot.rev != rev {
		return nil, ErrTooLate
	}
	return v, nil
}

// find returns the first version between the revs from and to, both included, whose event matches g. If g is nil,
// it returns the first version. It returns nil if there is none. The error is ErrTooLate.
func (h *history) find(g *Glob, from, to int64) (*version, error) {
	if g != nil && !g.MayMatchCtl() {
		return h.changes.find(g, from, to)
	}
	for rev := from; rev <= to; rev++ {
		v, err := h.at(rev)
		if err != nil {
			return nil, err
		}
		switch {
		case g == nil:
			return v, nil
		case v.lost:
			return nil, ErrTooLate
		case v.hasEvent() && g.Match(v.event.Path):
			return v, nil
		}
	}
	return nil, nil
}
