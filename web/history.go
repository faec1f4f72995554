package web

import (
	"sort"

	"github.com/ha/doozerd/internal/access"
	"github.com/ha/doozerd/store"
)

// history reads the versions and events that the store keeps, and watches for new ones. It has only what a client may see.
type history struct{ access.Tree }

// historyOf returns all that any page may show of a store.
func historyOf(s *store.Store) history { return history{access.DataTree(s)} }

// allFiles matches every file.
var allFiles = store.MustParseGlob("/**")

// lastChange returns the last change outside /ctl up to a rev, or the zero event if it is unknown.
func (h history) lastChange(rev int64) store.Event {
	for e := range h.LastChanges(rev) {
		return e
	}
	return store.Event{}
}

// oldEvent returns the event of an applied rev, and whether it is known. Changes outside /ctl are known for longer than history has
// them.
func (h history) oldEvent(rev int64) (found store.Event, known bool) {
	if e := h.lastChange(rev); e.Rev == rev {
		return e, true
	}
	h.eachMatching(allFiles, rev, rev, func(e store.Event) { found, known = e, true })
	return found, known
}

// watch returns a channel with the events from rev on that match g and happen after the returned version. Each element has
// the events of whole transactions. It is nil if the receiver must read history, because it is slower than the store or
// because revs are missing. The caller calls stop at the end.
func (h history) watch(g *store.Glob, rev int64) (live <-chan []store.Event, now *store.Snapshot, stop func()) {
	groups := make(chan []store.Event, 2)
	watcher, now := h.Watch(g, max(rev, 1), func(events []store.Event, err error) {
		if err != nil || len(groups) > 0 {
			events = nil
		}
		select {
		case groups <- events:
		default: // the second one is nil already
		}
	})
	return groups, now, watcher.Cancel
}

// eventsAtOnce is how many bytes of events are read from history at once.
const eventsAtOnce = 64 << 10

// eachMatching calls visit for the events between two revs that match g, in order. Events
// that leave history meanwhile are skipped.
func (h history) eachMatching(g *store.Glob, from, to int64, visit func(store.Event)) {
	for from <= to {
		events, next, err := h.Events(g, from, to, eventsAtOnce)
		if err != nil && g.MayMatchCtl() {
			next = max(from+1, h.oldestRev())
		} else if err != nil {
			next = max(from+1, h.oldestFilesRev())
		}
		for _, e := range events {
			if e.Rev <= to {
				visit(e)
			}
		}
		from = next
	}
}

// filesAt returns a version for reading p. Outside /ctl, the store has more versions than those in history.
func (h history) filesAt(rev int64, p string) (*store.Snapshot, error) {
	if store.IsInCtl(p) {
		return h.At(rev)
	}
	return h.FilesAt(rev)
}

// filesFrom is filesAt for a rev or, if that has left the history, for the oldest rev that has not.
func (h history) filesFrom(rev int64, p string) (*store.Snapshot, error) {
	for {
		snap, err := h.filesAt(rev, p)
		if err == nil {
			return snap, nil
		}
		oldest := h.oldestRevOf(p) // the next write moves it on
		if oldest <= rev {
			return nil, err
		}
		rev = oldest
	}
}

// oldestRevOf returns the oldest rev at which p can be read.
func (h history) oldestRevOf(p string) int64 {
	if store.IsInCtl(p) {
		return h.oldestRev()
	}
	return h.oldestFilesRev()
}

// oldestFilesRev returns the oldest rev at which the files outside /ctl can be read.
func (h history) oldestFilesRev() int64 {
	return 1 + int64(sort.Search(int(h.Rev()-1), func(i int) bool {
		return h.HasFiles(1 + int64(i))
	}))
}

// oldestRev returns the oldest rev in history.
func (h history) oldestRev() int64 {
	newest := h.Rev()
	first := max(1, newest-store.MaxHistory+1)
	n := sort.Search(int(newest-first), func(i int) bool {
		return h.Has(first + int64(i))
	})
	return first + int64(n)
}
