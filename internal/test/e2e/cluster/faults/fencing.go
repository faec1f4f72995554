package faults

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"
)

// A storage is what the locks protect. It refuses writes with a lower fencing token than it has seen. It also finds holders that
// had a lock at the same time.
type storage struct {
	uses   map[string][]use // by lock
	newest map[string]int64 // token
	stops  map[int]stop     // the last one of each holder
	errs   []error
}

// A use is the time from the first to the last write of a holder with one token.
type use struct {
	token    int64
	holder   int
	from, to time.Duration
}

// A stop is a time in which a process was stopped. It was longer than the ttl of its session.
type stop struct{ from, to time.Duration }

func newStorage() *storage {
	return &storage{uses: map[string][]use{}, newest: map[string]int64{}, stops: map[int]stop{}}
}

// write reports whether the storage accepts a write, and whether it is the first one with this token.
func (s *storage) write(holder int, m message) (accepted, first bool) {
	uses := s.uses[m.Lock]
	k := len(uses) - 1
	for k >= 0 && (uses[k].token != m.Token || uses[k].holder != holder) {
		k--
	}
	if first = k < 0; first {
		k = len(uses)
		uses = append(uses, use{m.Token, holder, m.Time, m.Time})
		s.uses[m.Lock] = uses
	}
	uses[k].to = m.Time
	if t := s.stops[holder]; uses[k].from < t.from && t.to < m.Time {
		s.errs = append(s.errs, fmt.Errorf("holder %d was stopped for %v, and still believes that it has %s", holder, t.to-t.from, m.Lock))
	}
	s.newest[m.Lock] = max(s.newest[m.Lock], m.Token)
	return m.Token == s.newest[m.Lock], first
}

// check returns an error for each two holders that had a lock at the same time, or whose tokens are not in the order of time.
func (s *storage) check() error {
	errs := slices.Clone(s.errs)
	for lock, uses := range s.uses {
		uses = slices.SortedFunc(slices.Values(uses), func(a, b use) int { return cmp.Compare(a.token, b.token) })
		for k := 1; k < len(uses); k++ {
			if a, b := uses[k-1], uses[k]; a.token == b.token || a.to >= b.from {
				errs = append(errs, fmt.Errorf("two holders of %s at once: %+v and %+v", lock, a, b))
			}
		}
	}
	return errors.Join(errs...)
}
