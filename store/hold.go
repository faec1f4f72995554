package store

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"
)

// A Hold keeps a snapshot readable after it has left history, for a reader that takes its time. Such a snapshot keeps
// every file in memory that has been overwritten or deleted since. If that exceeds [Limits.HeldBytes], the store revokes
// the oldest holds.
type Hold struct {
	holds    *holds
	held     *heldVersion // nil if the hold was released or revoked
	snapshot *Snapshot    // likewise. Other holds of the same rev may have other parts of the tree
}

// Hold holds a snapshot that the store has just returned. The caller must not keep the snapshot itself, and must call
// Release.
func (s *Store) Hold(snapshot *Snapshot) *Hold { return s.holds.add(snapshot) }

// Snapshot returns the snapshot. The error is ErrTooLate if the hold was revoked or released.
func (h *Hold) Snapshot() (*Snapshot, error) {
	h.holds.mu.Lock()
	defer h.holds.mu.Unlock()
	if h.held == nil {
		return nil, ErrTooLate
	}
	return h.snapshot, nil
}

// Release ends the hold. Any goroutine may call it, also more than once.
func (h *Hold) Release() {
	s := h.holds
	s.mu.Lock()
	defer s.mu.Unlock()
	v := h.held
	if h.held, h.snapshot = nil, nil; v == nil {
		return
	}
	if delete(v.readers, h); len(v.readers) == 0 {
		i, _ := s.search(v.rev)
		s.remove(i)
	}
}

// A heldVersion is shared by all holds of one rev.
type heldVersion struct {
	rev, size int64
	readers   map[*Hold]bool

	retained int64 // size of its files that are no longer in history
	charged  int64 // the part of retained that no older held version has, or more
}

// holds counts the memory that only held versions keep. A file that several of them have is charged to the oldest.
type holds struct {
	limit, treeBytes int64       // see Limits
	any              atomic.Bool // there are versions; spares the writer the lock

	mu       sync.Mutex
	versions []*heldVersion // the oldest first
	charged  int64          // their sum
}

func (s *holds) search(rev int64) (i int, found bool) {
	return slices.BinarySearchFunc(s.versions, rev, func(v *heldVersion, rev int64) int { return cmp.Compare(v.rev, rev) })
}

func (s *holds) add(snapshot *Snapshot) *Hold {
	s.mu.Lock()
	defer s.mu.Unlock()
	i, found := s.search(snapshot.rev)
	if !found {
		s.versions = slices.Insert(s.versions, i, &heldVersion{rev: snapshot.rev, readers: map[*Hold]bool{}})
		s.any.Store(true)
	}
	v := s.versions[i]
	h := &Hold{s, v, snapshot}
	v.readers[h], v.size = true, max(v.size, snapshot.size)
	return h
}

// remove forgets the i-th version. The next one takes over its charge, as far as it may have the same files.
func (s *holds) remove(i int) {
	v := s.versions[i]
	s.charged -= v.charged
	for h := range v.readers {
		h.held, h.snapshot = nil, nil
	}
	if s.versions = slices.Delete(s.versions, i, i+1); i < len(s.versions) {
		next := s.versions[i]
		s.charge(next, min(v.charged, next.retained-next.charged))
	}
	s.any.Store(len(s.versions) > 0)
}

func (s *holds) charge(v *heldVersion, size int64) {
	v.charged += size
	s.charged += size
}

// noteEvicted counts the file that v has replaced, because v leaves history.
func (s *holds) noteEvicted(v *version) {
	if v == nil || v.replaced.size == 0 {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	first, _ := s.search(v.replaced.rev)
	end, _ := s.search(v.snapshot.rev)
	if first >= end {
		return
	}
	for _, held := range s.versions[first:end] {
		held.retained += v.replaced.size
	}
	s.charge(s.versions[first], v.replaced.size)
}

// noteRestart counts all files, because history begins again with a tree that may share none of them.
func (s *holds) noteRestart(treeSize int64) {
	defer s.revoke(treeSize)
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, v := range s.versions {
		v.retained = v.size
		s.charge(v, v.retained-v.charged)
	}
}

// revoke revokes the oldest versions while they have no room beside a tree of this size.
func (s *holds) revoke(treeSize int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for unused := max(s.treeBytes-treeSize, 0); s.charged-unused > s.limit; {
		s.remove(0)
	}
}
