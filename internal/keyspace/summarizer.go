package keyspace

import (
	"cmp"
	"slices"
	"strings"
)

const (
	maxTouches   = 1024 // prefixes in a summary
	maxTouchSize = 96   // bytes of a prefix
	summaryStep  = 2048 // changes that a Summarizer adds at once
)

// A Summarizer makes the next [Summary] in steps of a few milliseconds.
type Summarizer struct {
	next     Summary
	view     View
	revision int64 // at which the next step begins
	added    int   // changes of that revision: a range delete can have any number
}

// NewSummarizer prepares a compaction of v to a revision. It adds the history of v to old, or takes only that history if
// there is a gap. The summary also has the changes after the compaction, because a burst of writes can make the store drop
// those before the next summary is begun.
func NewSummarizer(old *Summary, v View, compaction int64) *Summarizer {
	next, from := Summary{first: v.Compacted(), last: v.Revision(), compaction: compaction}, v.Compacted()
	if old.reachesHistory(v) {
		next.first, next.touches, from = old.first, old.touches, old.last+1
	}
	return &Summarizer{next: next, view: v, revision: from}
}

// Step adds some changes. It returns the body of TouchedPath, or nil if changes are left.
func (m *Summarizer) Step() []byte {
	all := append(make([]touch, 0, len(m.next.touches)+summaryStep), m.next.touches...)
	changes, _ := m.view.Changes(m.revision) // a view never loses history
	known, isLast := m.added, true
	for c := range changes {
		if known > 0 {
			known--
			continue
		}
		if len(all) == cap(all) {
			isLast = false
			break
		}
		if c.Revision != m.revision {
			m.revision, m.added = c.Revision, 0
		}
		m.added++
		all = append(all, touchOf(c))
	}
	m.next.touches = shorten(newestOfEach(all), maxTouches)
	if !isLast {
		return nil
	}
	return m.next.text()
}

// newestOfEach sorts touches, and keeps the newest one of each prefix.
func newestOfEach(all []touch) []touch {
	slices.SortFunc(all, func(a, b touch) int {
		return cmp.Or(strings.Compare(a.prefix, b.prefix), cmp.Compare(b.revision, a.revision))
	})
	return slices.CompactFunc(all, func(a, b touch) bool { return a.prefix == b.prefix })
}

// shorten replaces sorted touches by at most n. Each branch gets an equal share, so crowded ones lose their details first.
func shorten(all []touch, n int) (few []touch) {
	if len(all) <= n {
		return all
	}
	whole := merge(all)
	branches := branchesOf(all, len(whole.prefix)+1)
	if len(branches) > n {
		return []touch{whole}
	}
	slices.SortStableFunc(branches, func(a, b []touch) int { return len(a) - len(b) })
	for i, branch := range branches {
		share := (n - len(few)) / (len(branches) - i)
		few = append(few, shorten(branch, share)...)
	}
	return few
}

// merge returns the one touch that stands for some sorted ones.
func merge(all []touch) touch {
	whole := all[0]
	for !strings.HasPrefix(all[len(all)-1].prefix, whole.prefix) {
		whole.prefix = whole.prefix[:len(whole.prefix)-1]
	}
	for _, t := range all {
		whole.revision = max(whole.revision, t.revision)
	}
	return whole
}

// branchesOf splits sorted touches into the runs whose first size bytes are equal.
func branchesOf(all []touch, size int) (branches [][]touch) {
	nameOf := func(t touch) string { return t.prefix[:min(len(t.prefix), size)] }
	begin := 0
	for i := 1; i <= len(all); i++ {
		if i == len(all) || nameOf(all[i]) != nameOf(all[begin]) {
			branches = append(branches, all[begin:i])
			begin = i
		}
	}
	return branches
}
