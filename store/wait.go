package store

import (
	"container/heap"
	"slices"
	"sync"
)

// Waiter is a wait in progress.
type Waiter struct {
	waits *waits
	rev   int64
	glob  *Glob                 // nil if it waits for the version of rev
	fire  func(*version, error) // exactly one argument is nil

	group *group // nil while the wait is in waits.future
	index int    // in group.waiters or in waits.future; inactive if it is in neither
}

// inactive is the index of a Waiter that has fired or was cancelled.
const inactive = -1

// Cancel ends the wait. If it returns true, the wait will never fire. If it returns false, the wait has fired, is
// about to fire, or was cancelled before. It may be called from any goroutine.
func (w *Waiter) Cancel() bool {
	w.waits.mu.Lock()
	defer w.waits.mu.Unlock()
	if w.index == inactive {
		return false
	}
	w.waits.remove(w)
	return true
}

// firePassed fires w because v passes over revs that it needs. If w waits for the version v itself, it gets that.
func (w *Waiter) firePassed(v *version) {
	if w.glob == nil && w.rev == v.snapshot.rev {
		w.fire(v, nil)
		return
	}
	w.fire(nil, ErrTooLate)
}

// waits holds the waits in progress. Its lock is the only one of the store. The writer holds it to add a version,
// and others to register or cancel a wait.
type waits struct {
	mu     sync.Mutex
	future futureWaits       // for the version of a rev to come, or for events from a rev after the next one on
	groups map[string]*group // all others, by glob
	index  radixNode         // the same groups, by the literal parts of their globs
	count  int               // of waits and watches

	matched []*group // the groups whose events takeDeliveries takes; otherwise empty
	found   []*group // memory for take; otherwise empty
}

func newWaits() *waits { return &waits{groups: make(map[string]*group)} }

// add registers w. newest is the newest rev, and w does not match anything up to it.
func (s *waits) add(w *Waiter, newest int64) {
	s.count++
	if w.glob == nil || w.rev > newest+1 {
		heap.Push(&s.future, w)
		return
	}
	s.addToGroup(w)
}

func (s *waits) addToGroup(w *Waiter) {
	g := s.groupOf(w.glob)
	w.group, w.index = g, len(g.waiters)
	g.waiters = append(g.waiters, w)
}

// groupOf returns the group of a glob, and creates it if necessary.
func (s *waits) groupOf(glob *Glob) *group {
	g := s.groups[glob.pattern]
	if g == nil {
		g = &group{glob: glob}
		s.groups[g.glob.pattern] = g
		s.index.add(g)
	}
	return g
}

// remove removes w, which is inactive afterwards.
func (s *waits) remove(w *Waiter) {
	s.count--
	if w.group == nil {
		heap.Remove(&s.future, w.index)
		return
	}
	g := w.group
	last := len(g.waiters) - 1
	g.waiters[w.index] = g.waiters[last]
	g.waiters[w.index].index = w.index
	g.waiters[last] = nil
	g.waiters = g.waiters[:last]
	w.group, w.index = nil, inactive
	s.removeIfEmpty(g)
}

func (s *waits) removeIfEmpty(g *group) {
	if len(g.waiters)+len(g.watchers) == 0 {
		delete(s.groups, g.glob.pattern)
		g.remove()
	}
}

// take removes and returns the waits that v ends. It also notes the event for the watches that match. left is how many versions
// are added together with v, from v on.
func (s *waits) take(v *version, left int) []*Waiter {
	taken := s.takeDue(v.snapshot.rev)
	s.found = s.index.matching(v.event.Path, s.found[:0])
	for _, g := range s.found {
		s.note(g, v.event, left)
		taken = append(taken, s.takeWaiters(g)...)
	}
	clear(s.found) // some may have no waits any more
	return taken
}

// appendEnded is take, and appends the result to ended.
func (s *waits) appendEnded(ended []endedWait, v *version, left int) []endedWait {
	for _, w := range s.take(v, left) {
		ended = append(ended, endedWait{w, v})
	}
	return ended
}

// takeUpTo removes and returns the waits that need a rev up to this one. rev is at least the next one, so all waits
// in groups are among them.
func (s *waits) takeUpTo(rev int64) []*Waiter {
	taken := s.takeDue(rev)
	for _, g := range s.index.allGroups(nil) {
		taken = append(taken, s.takeWaiters(g)...)
	}
	return taken
}

// takeWaiters removes and returns the waits of g.
func (s *waits) takeWaiters(g *group) []*Waiter {
	taken := g.waiters
	if len(taken) == 0 {
		return nil
	}
	g.waiters = nil
	s.count -= len(taken)
	for _, w := range taken {
		w.group, w.index = nil, inactive
	}
	s.removeIfEmpty(g)
	return taken
}

// takePassed removes and returns the waits that miss something in a jump between these revs. Waits for events from
// the next rev on continue, and are moved to their groups.
func (s *waits) takePassed(from, to int64) (taken []*Waiter) {
	for len(s.future) > 0 && s.future[0].rev <= to {
		w := heap.Pop(&s.future).(*Waiter)
		if w.glob != nil && (w.rev == from+1 || w.rev == to) {
			s.addToGroup(w)
			continue
		}
		s.count--
		taken = append(taken, w)
	}
	return taken
}

// takeDue removes and returns the waits for the versions up to rev. It moves those for events from such a rev on to
// their groups.
func (s *waits) takeDue(rev int64) []*Waiter {
	var taken []*Waiter
	for len(s.future) > 0 && s.future[0].rev <= rev {
		w := heap.Pop(&s.future).(*Waiter)
		if w.glob == nil {
			s.count--
			taken = append(taken, w)
		} else {
			s.addToGroup(w)
		}
	}
	return taken
}

// futureWaits is a heap (container/heap) of waits, by rev.
type futureWaits []*Waiter

func (e futureWaits) Len() int           { return len(e) }
func (e futureWaits) Less(i, j int) bool { return e[i].rev < e[j].rev }

func (e futureWaits) Swap(i, j int) {
	e[i], e[j] = e[j], e[i]
	e[i].index, e[j].index = i, j
}

// Push adds w.
func (e *futureWaits) Push(w any) {
	w.(*Waiter).index = len(*e)
	*e = append(*e, w.(*Waiter))
}

// Pop removes the last element.
func (e *futureWaits) Pop() any {
	last := len(*e) - 1
	w := (*e)[last]
	*e = slices.Delete(*e, last, last+1)
	w.index = inactive
	return w
}
