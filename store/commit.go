package store

import (
	"math"
	"sync/atomic"
)

// This file has the committed view: a second Store that repeats each step of the first one, at once or when the writer
// commits it. Both share their versions. Each has its own history and waits, so an uncommitted change neither wakes a
// reader of the view nor pushes anything out of its history.

// commits is the part of a store that feeds its view. Only the writer changes it.
type commits struct {
	view     *Store
	deferred bool
	steps    []step       // that the view has not taken yet, the oldest first
	bytes    atomic.Int64 // their sum
}

// A step is an addition or, if restart is set, a new history.
type step struct {
	addition
	restart *restart
	bytes   int64 // about the memory that it keeps
}

// Committed returns the view of s that clients are given. It has the versions up to the last [Store.Commit], or all of
// them unless commits are deferred. It is for reading only, and its callbacks run on the writer of s.
func (s *Store) Committed() *Store { return s.commits.view }

// DeferCommits says whether later versions need a Commit to appear in the view. Turning that off commits everything.
// Only the writer may call it.
func (s *Store) DeferCommits(on bool) {
	if s.commits.deferred = on; !on {
		s.Commit(math.MaxInt64)
	}
}

// Commit shows the versions up to rev in the view, but no part of a transaction. It returns the newest rev of the view.
// Only the writer may call it.
func (s *Store) Commit(rev int64) (visible int64) {
	c := &s.commits
	for len(c.steps) > 0 && c.steps[0].lastRev() <= rev {
		next := c.steps[0]
		c.steps[0], c.steps = step{}, c.steps[1:]
		c.bytes.Add(-next.bytes)
		c.view.take(next)
	}
	if len(c.steps) > 0 && c.steps[0].restart == nil {
		c.view.addUpTo(&c.steps[0].addition, rev)
	}
	return c.view.Snapshot().rev
}

// UncommittedBytes returns about how much memory the versions take that wait for a Commit. The store does not limit it.
func (s *Store) UncommittedBytes() int64 { return s.commits.bytes.Load() }

func (t *step) lastRev() int64 {
	if t.restart != nil {
		return t.restart.history.newest.Load().snapshot.rev
	}
	return t.last().snapshot.rev
}

// forward gives the view a step that the store has taken, or queues it.
func (c *commits) forward(t step) {
	if !c.deferred {
		c.view.take(t)
		return
	}
	t.versions = clone(t.versions) // the caller reuses the slice
	for _, v := range t.versions {
		t.bytes += v.garbage
	}
	c.steps = append(c.steps, t)
	c.bytes.Add(t.bytes)
}

// dropAll forgets the uncommitted steps. A restart must follow.
func (c *commits) dropAll() {
	c.steps = nil
	c.bytes.Store(0)
}

func (s *Store) take(t step) {
	if t.restart != nil {
		s.restart(*t.restart)
	} else {
		s.add(t.addition)
	}
}

// addUpTo adds the versions of a run up to rev, which is before its last one, and removes them from a.
func (s *Store) addUpTo(a *addition, rev int64) {
	first := a.versions[0].snapshot.rev
	if a.transaction || rev < first {
		return
	}
	n, h := rev-first+1, s.history()
	last := *a.versions[n-1]
	last.snapshot = *last.tree() // the newest version must have its tree
	a.versions[n-1] = &last
	s.add(addition{versions: a.versions[:n], ctl: a.ctl, paths: a.paths, historyTotal: h.garbage.total, changesTotal: h.changes.garbage.total})
	a.versions = a.versions[n:]
}
