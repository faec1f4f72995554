package web

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/ha/doozerd/store"
)

const (
	// momentInterval is the time between two moments.
	momentInterval = time.Minute

	// maxMoments limits the moments that are remembered: those of a week.
	maxMoments = int(7 * 24 * time.Hour / momentInterval)

	// maxMomentBytes limits what the trees of old moments occupy beside the present one. With more, the oldest tree is dropped.
	maxMomentBytes = 32 << 20

	// fileOverhead is about what a file occupies beside its path and value, in bytes.
	fileOverhead = 200

	// momentSpacing says how exact old moments are: the trees of two neighbours are at most their age / momentSpacing apart.
	momentSpacing = 10

	// momentCost limits the processor time for moments to a part of all time: in a tree of a million files, they are further apart.
	momentCost = 200
)

// A moment says at which rev this node was at a time, and what the tree was then.
type moment struct {
	at   time.Time
	rev  int64
	tree *store.Hold // nil if it was dropped
	kept int         // about the bytes that only this tree has, compared with the next one
}

// files returns the tree, or nil if it was dropped. The store revokes it when too much has changed since.
func (t *moment) files() (tree *store.Snapshot) {
	if t.tree != nil {
		tree, _ = t.tree.Snapshot()
	}
	return tree
}

func (t *moment) drop() {
	if t.tree != nil {
		t.tree.Release()
	}
	t.tree, t.kept = nil, 0
}

// moments remember the tree of the last week beyond the history of the store. Trees share what is the same in both, so they
// occupy only what has changed. Of the older ones, only some are kept.
type moments struct {
	history history

	mu  sync.Mutex
	all []moment // the oldest first
}

// run adds a moment every momentInterval, until ctx ends.
func (m *moments) run(ctx context.Context) {
	defer m.forgetAll()
	m.add(time.Now())
	t := time.NewTicker(momentInterval)
	defer t.Stop()
	var next time.Time
	for {
		select {
		case now := <-t.C:
			if now.Before(next) {
				continue
			}
			m.add(now)
			next = now.Add(momentCost * time.Since(now))
		case <-ctx.Done():
			return
		}
	}
}

// add remembers the present tree, unless no file outside /ctl has changed.
func (m *moments) add(now time.Time) {
	tree := m.history.Snapshot()
	m.mu.Lock()
	defer m.mu.Unlock()
	if n := len(m.all); n > 0 {
		last := &m.all[n-1]
		if cmp.Or(m.history.lastChange(tree.Rev()).Rev, tree.Rev()) <= last.rev {
			last.rev = tree.Rev()
			return
		}
		last.kept = keptBy(last.files(), tree)
	}
	m.all = append(m.all, moment{at: now, rev: tree.Rev(), tree: m.history.Hold(tree)})
	m.keepLast(maxMoments)
	m.thinOut(now)
}

// keepLast forgets all but the last n moments. The caller holds m.mu.
func (m *moments) keepLast(n int) {
	for ; len(m.all) > n; m.all = m.all[1:] {
		m.all[0].drop()
	}
}

func (m *moments) forgetAll() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.keepLast(0)
}

// thinOut drops the trees that are closer to each other than their age requires, and then the oldest ones that have no room.
func (m *moments) thinOut(now time.Time) {
	var with []int // the moments with a tree
	for i := range m.all {
		if m.all[i].files() != nil {
			with = append(with, i)
		}
	}
	for k := 1; k+1 < len(with); k++ {
		before, this, after := &m.all[with[k-1]], &m.all[with[k]], &m.all[with[k+1]]
		if after.at.Sub(before.at) <= now.Sub(after.at)/momentSpacing {
			this.drop()
			before.kept = keptBy(before.files(), after.files())
			with = slices.Delete(with, k, k+1)
			k--
		}
	}
	sum := 0
	for _, i := range slices.Backward(with) {
		if sum += m.all[i].kept; sum > maxMomentBytes {
			m.all[i].drop()
		}
	}
}

// treeAt returns the newest tree at or before a time, and its time. Without one, it returns the oldest tree, and nil if there is none.
func (m *moments) treeAt(at time.Time) (tree *store.Snapshot, from time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, t := range m.all {
		if files := t.files(); files != nil && (tree == nil || !t.at.After(at)) {
			tree, from = files, t.at
		}
	}
	return tree, from
}

// timeOf returns a time at which a rev was applied already, at most momentInterval later. It is zero if that is unknown.
func (m *moments) timeOf(rev int64) time.Time {
	m.mu.Lock()
	defer m.mu.Unlock()
	i, _ := slices.BinarySearchFunc(m.all, rev, func(t moment, rev int64) int { return int(min(max(t.rev-rev, -1), 1)) })
	if i == 0 || i == len(m.all) {
		return time.Time{}
	}
	return m.all[i].at
}

// keptBy returns about how many bytes an old tree occupies beside a newer one.
func keptBy(old, newer *store.Snapshot) (sum int) {
	if old == nil || newer == nil { // revoked
		return 0
	}
	for d := range differences(old, newer, allFiles) {
		if d.before != nil {
			sum += len(d.before.Body) + len(d.before.Path) + fileOverhead
		}
	}
	return sum
}
