package store

import (
	"iter"
	"slices"
	"sort"
	"sync"
	"sync/atomic"

	"github.com/ha/doozerd/internal/keyspace"
)

// A keyLog is the history of keys. All snapshots since the last Install or Jump share it, and each reads it up to its own
// revision. So an old snapshot keeps nothing in memory that was compacted since. The log never affects the result of a
// mutation: replicas may have logs of different lengths.
type keyLog struct {
	mu      sync.Mutex // only the writer changes history, and it reads without the lock
	history keyHistory
	recent  atomic.Pointer[keyIndex] // of the last costly read: the next page of a list needs it again

	// Only the writer uses these.
	total     int64 // bytes of all changes so far
	dropped   int64 // bytes of the changes that are only in the blocks behind history.changes
	unindexed int   // changes since the newest index
}

// A keyHistory is a part of a log. Its elements never change.
type keyHistory struct {
	since   int64 // it has all changes from this revision on
	changes changeList
	indexes []keyIndex // of some revisions: an old read takes changes back from the next one
}

type keyIndex struct {
	revision int64
	byKey    *node
}

const (
	// changeOverhead is about the memory of a change, with its share of an index, besides key and value.
	changeOverhead = 256

	// An index is kept after minIndexDistance changes, but not before there were indexShare-th as many changes as keys.
	// Random changes leave two indexes no node in common, so a fixed distance would cost kilobytes for each change.
	minIndexDistance = 256
	indexShare       = 4

	// droppedShare limits the memory of dropped changes to this fraction of the others.
	droppedShare = 8
)

func newKeyLog(since int64) *keyLog { return &keyLog{history: keyHistory{since: since}} }

func changeSize(c keyspace.Change) int64 {
	size := changeOverhead + indexShare*len(c.Key())
	if c.Before != nil {
		size += len(c.Before.Value)
	}
	return int64(size)
}

func isIndexDue(unindexed int, byKey *node) bool {
	return unindexed >= max(minIndexDistance, byKey.entryCount/indexShare)
}

// add appends changes, which have led to the state k. Its index is nil if that is not up to date.
func (l *keyLog) add(changes []keyspace.Change, k *keyState) {
	h := l.history
	for _, c := range changes {
		l.total += changeSize(c)
		h.changes = h.changes.append(loggedChange{c, l.total})
	}
	if l.unindexed += len(changes); k.byKey != nil && isIndexDue(l.unindexed, k.byKey) {
		h.indexes, l.unindexed = append(h.indexes, keyIndex{k.Revision, k.byKey}), 0
	}
	l.publish(h)
}

func (l *keyLog) publish(h keyHistory) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.history = h
}

// read returns the history of the snapshot with these counters.
func (l *keyLog) read(c keyspace.Counters) keyHistory {
	l.mu.Lock()
	h := l.history
	l.mu.Unlock()
	return h.from(c.Compacted).upTo(c.Revision)
}

// fork returns a log of its own with the history of the snapshot with these counters.
func (l *keyLog) fork(c keyspace.Counters) *keyLog {
	h := l.read(c)
	h.changes, h.indexes = h.changes.detached(), slices.Clip(h.indexes)
	own := &keyLog{history: h, unindexed: l.unindexed}
	if h.changes.length > 0 {
		own.total = h.changes.last().total
	}
	return own
}

// trim drops what is compacted, and what exceeds limit, once readers see the snapshot with these counters.
func (l *keyLog) trim(c keyspace.Counters, limit int64) {
	if c.Compacted <= l.history.since && l.history.bytes() <= limit {
		return
	}
	h := l.history.from(max(c.Compacted, l.history.upTo(c.Revision).beginFor(limit)))
	if l.dropped += l.history.bytes() - h.bytes(); l.dropped > h.bytes()/droppedShare {
		h.changes, h.indexes, l.dropped = h.changes.detached(), clone(h.indexes), 0
		l.recent.Store(nil)
	}
	l.publish(h)
}

// before returns the numbers of the changes and of the indexes before a revision.
func (h keyHistory) before(revision int64) (changes, indexes int) {
	return sort.Search(h.changes.length, func(i int) bool { return h.changes.at(i).Revision >= revision }),
		sort.Search(len(h.indexes), func(i int) bool { return h.indexes[i].revision >= revision })
}

func (h keyHistory) from(revision int64) keyHistory {
	if revision <= h.since {
		return h
	}
	changes, indexes := h.before(revision)
	return keyHistory{revision, h.changes.slice(changes, h.changes.length), h.indexes[indexes:]}
}

func (h keyHistory) upTo(revision int64) keyHistory {
	if h.changes.length > 0 && h.changes.last().Revision > revision {
		changes, indexes := h.before(revision + 1)
		h.changes, h.indexes = h.changes.slice(0, changes), h.indexes[:indexes]
	}
	return h
}

func (h keyHistory) bytes() int64 {
	if h.changes.length == 0 {
		return 0
	}
	first := h.changes.at(0)
	return h.changes.last().total - first.total + changeSize(first.Change)
}

// beginFor returns the first revision to keep so that the rest has at most size bytes, but the newest changes stay.
// It returns 0 if that drops nothing.
func (h keyHistory) beginFor(size int64) int64 {
	if h.bytes() <= max(size, 0) {
		return 0
	}
	last := h.changes.last()
	i := sort.Search(h.changes.length-1, func(i int) bool { return last.total-h.changes.at(i).total <= size })
	if begin := min(h.changes.at(i).Revision+1, last.Revision); begin > h.changes.at(0).Revision {
		return begin
	}
	return 0
}

// KeyHistoryBytes returns [Limits.KeyHistoryBytes], or the largest int64 if there is no limit.
func (s *Store) KeyHistoryBytes() int64 { return s.keyHistoryBytes }

// trimKeyLog is called before s shows a snapshot. Only the committed view trims, because it is the last to do so.
func (s *Store) trimKeyLog(shown *Snapshot) {
	if k := shown.keys; k != nil && s.commits.view == nil {
		k.log.trim(k.Counters, s.keyHistoryBytes)
	}
}

func (v *keyView) Compacted() int64               { return v.past.since }
func (v *keyView) HistoryBytes() int64            { return v.past.bytes() }
func (v *keyView) CompactionFor(size int64) int64 { return v.past.beginFor(size) }

func (v *keyView) Changes(from int64) (iter.Seq[keyspace.Change], error) {
	if from < v.past.since && from <= v.Revision() {
		return nil, keyspace.ErrCompacted
	}
	return v.past.from(from).changes.all(), nil
}

func (v *keyView) At(revision int64, r keyspace.Range) (keyspace.Set, error) {
	switch {
	case revision <= 0 || revision == v.Revision():
		return v.keySet, nil
	case revision > v.Revision():
		return nil, keyspace.ErrFuture
	case revision < v.past.since:
		return nil, keyspace.ErrCompacted
	}
	recent := &v.tree.keys.log.recent
	if known := recent.Load(); known != nil && known.revision == revision {
		return keySet{known.byKey}, nil
	}
	next := keyIndex{v.Revision(), v.index}
	if later := v.past.from(revision).indexes; len(later) > 0 {
		next = later[0]
	}
	changes := v.past.from(revision + 1).upTo(next.revision).changes
	if few, ok := fewChangesIn(r, changes); ok {
		return keySet{undoAll(next.byKey, slices.Values(few))}, nil
	}
	whole := undoAll(next.byKey, changes.backward())
	recent.Store(&keyIndex{revision, whole})
	return keySet{whole}, nil
}

// fewChanges is how many changes a read takes back for itself alone.
const fewChanges = 64

// fewChangesIn returns the changes that a read of r must take back, newest first, or false if they are many.
func fewChangesIn(r keyspace.Range, changes changeList) (few []keyspace.Change, ok bool) {
	for c := range changes.all() {
		if !r.Has(c.Key()) {
			continue
		}
		if few = append(few, c); r.IsKey() || len(few) > fewChanges {
			break
		}
	}
	slices.Reverse(few)
	return few, len(few) <= fewChanges
}

func undoAll(byKey *node, newestFirst iter.Seq[keyspace.Change]) *node {
	for c := range newestFirst {
		byKey = undo(privateRun, byKey, c)
	}
	return byKey
}

// undo returns the index before a change. The entry that it puts back has only the key.
func undo(run int64, byKey *node, c keyspace.Change) *node {
	var e *entry
	if c.Before != nil {
		e = &entry{bound: &binding{key: c.Before}}
	}
	return byKey.with(run, string(c.Key()), e)
}

// undoOverhead is the most bytes that the numbers of an encoded keyspace.Undo take.
const undoOverhead = 64

func (v *keyView) HistoryPart(offset, size int) (p keyspace.HistoryPart) {
	left := v.past.changes.slice(0, max(v.past.changes.length-offset, 0))
	for c := range left.backward() {
		if size <= 0 || len(p.Undos) == keyspace.MaxUndos {
			return p
		}
		u := keyspace.Undo{Revision: c.Revision, Before: keyspace.Key{Key: c.Key()}}
		if c.Before != nil {
			u.Before.Value, u.Before.Attrs = c.Before.Value, c.Before.Attrs
		}
		if size -= undoOverhead + len(u.Before.Key) + len(u.Before.Value); size < 0 && len(p.Undos) > 0 {
			return p
		}
		p.Undos = append(p.Undos, u)
	}
	p.IsLast, p.Since = true, v.past.since
	return p
}
