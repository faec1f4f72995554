package access

import (
	"iter"
	"sync"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/internal/visibility"
	"github.com/ha/doozerd/store"
)

// A Tree is a store as a caller may see it. Its methods are those of [store.Store]. Each call and each event uses the
// rights that the caller has at that moment, also for old revs.
type Tree struct {
	store  *store.Store
	rights func() *Rights
}

// Tree returns the store as c may see it.
func (c *Caller) Tree() Tree { return Tree{c.authority.config.Store, c.Rights} }

var reader = &Rights{level: Reader}

// DataTree returns s without users and roles.
func DataTree(s *store.Store) Tree { return Tree{s, func() *Rights { return reader }} }

// DataTree is like Tree, but has no users and roles even for administrators.
func (c *Caller) DataTree() Tree {
	return Tree{c.authority.config.Store, func() *Rights {
		if r := c.Rights(); !r.IsAdmin() {
			return r
		}
		return reader
	}}
}

// View returns the visible part of any version, which may be nil.
func (t Tree) View(s *store.Snapshot) *store.Snapshot {
	if s == nil {
		return nil
	}
	return t.rights().View(s)
}

// Snapshot returns the visible part of the newest version.
func (t Tree) Snapshot() *store.Snapshot { return t.View(t.store.Snapshot()) }

// Hold keeps a version readable that t has just returned.
func (t Tree) Hold(s *store.Snapshot) *store.Hold { return t.store.Hold(s) }

// Rev returns the newest rev.
func (t Tree) Rev() int64 { return t.store.Snapshot().Rev() }

// At returns the visible part of the version of rev.
func (t Tree) At(rev int64) (*store.Snapshot, error) {
	s, err := t.store.At(rev)
	return t.View(s), err
}

// FilesAt is like At: see [store.Store.FilesAt].
func (t Tree) FilesAt(rev int64) (*store.Snapshot, error) {
	s, err := t.store.FilesAt(rev)
	return t.View(s), err
}

// Has reports whether At succeeds, at less cost.
func (t Tree) Has(rev int64) bool {
	_, err := t.store.At(rev)
	return err == nil
}

// HasFiles reports whether FilesAt succeeds, at less cost.
func (t Tree) HasFiles(rev int64) bool {
	_, err := t.store.FilesAt(rev)
	return err == nil
}

// Delivered returns the newest rev whose events all watchers have got.
func (t Tree) Delivered() int64 { return t.store.Delivered() }

// Waits returns the number of waits and watches of all callers.
func (t Tree) Waits() int { return t.store.Waits() }

// restrict returns g for a wait or a watch of the caller. The loss of a hidden change then causes no store.ErrTooLate, which
// would reveal that its path matches. The events of the store must still be filtered.
func (t Tree) restrict(g *store.Glob) *store.Glob {
	return visibility.Restrict(g, func(path string) bool { return t.rights().SeesAll(path) })
}

// Events returns the visible events. There may be none although next is not beyond to.
func (t Tree) Events(g *store.Glob, from, to int64, size int) (events []store.Event, next int64, err error) {
	r := t.rights()
	g = visibility.Restrict(g, r.SeesAll)
	events, next, err = t.store.Events(g, from, to, size)
	events = r.Filter(events)
	// After a part of a large transaction, More is true only if a visible event follows.
	for err == nil && len(events) > 0 && events[len(events)-1].More {
		rest, after, err := t.store.Events(g, next, to, 1)
		if err != nil || len(rest) == 0 || len(r.Filter(rest)) > 0 {
			break // the next call returns them
		}
		events[len(events)-1].More, next = rest[len(rest)-1].More, after
	}
	return events, next, err
}

// LastChanges yields the visible events outside /ctl up to rev, the newest first. More may be set although the rest of
// the transaction is hidden.
func (t Tree) LastChanges(rev int64) iter.Seq[store.Event] {
	return func(yield func(store.Event) bool) {
		r := t.rights()
		for e := range t.store.LastChanges(rev) {
			if r.Sees(&e) && !yield(e) {
				return
			}
		}
	}
}

// Watch delivers the visible events after the returned version.
func (t Tree) Watch(g *store.Glob, rev int64, deliver func([]store.Event, error)) (*store.Watcher, *store.Snapshot) {
	watcher, s := t.store.Watch(t.restrict(g), rev, func(events []store.Event, err error) {
		if events = t.rights().Filter(events); len(events) > 0 || err != nil {
			deliver(events, err)
		}
	})
	return watcher, t.View(s)
}

// A Waiter is a wait in progress.
type Waiter interface{ Cancel() bool }

// Wait calls fire once, with the first visible event from rev on that matches g.
func (t Tree) Wait(g *store.Glob, rev int64, fire func(store.Event, error)) (Waiter, error) {
	if r := t.rights(); r.bySecret == Admin || r.level == Reader && r.user == nil && !mayBeWithin(g.Prefix(), ctl.AccessDir) {
		return t.store.Wait(g, rev, fire) // no change of the users hides any of these
	}
	w := &waiter{tree: t, glob: t.restrict(g), fire: fire}
	return w, w.from(rev)
}

// A waiter waits again after each hidden event.
type waiter struct {
	tree Tree
	glob *store.Glob
	fire func(store.Event, error)

	mu        sync.Mutex
	current   *store.Waiter
	rev       int64 // of current
	cancelled bool
}

// historyStep is how many bytes of events a waiter reads from history at once.
const historyStep = 64 << 10

// from waits from rev on. The error is store.ErrTooLate.
func (w *waiter) from(rev int64) error {
	current, err := w.tree.store.Wait(w.glob, rev, w.take)
	if err != nil {
		return err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.cancelled {
		current.Cancel()
	} else if w.current == nil || rev > w.rev { // take may have registered a later one already
		w.current, w.rev = current, rev
	}
	return nil
}

// take fires with e or, if that is hidden, with the next visible event.
func (w *waiter) take(e store.Event, err error) {
	if err != nil || w.tree.rights().Sees(&e) {
		w.fire(e, err)
		return
	}
	next := e.Rev + 1
	for newest := w.tree.Rev(); err == nil && next <= newest; { // in a loop, because from would recurse for each event
		var events []store.Event
		if events, next, err = w.tree.Events(w.glob, next, newest, historyStep); len(events) > 0 {
			w.fire(events[0], nil)
			return
		}
	}
	if err == nil {
		err = w.from(next)
	}
	if err != nil {
		w.fire(store.Event{}, err)
	}
}

// Cancel ends the wait. It may still fire if the event is being applied.
func (w *waiter) Cancel() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.cancelled = true
	return w.current != nil && w.current.Cancel()
}
