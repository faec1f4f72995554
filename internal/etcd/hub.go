package etcd

import (
	"iter"
	"sync"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/ha/doozerd/internal/etcd/etcdfile"
	"github.com/ha/doozerd/store"
)

// A change is what one transaction has done to keys. All watches share it, so it must not be modified.
type change struct {
	revision int64
	events   []*mvccpb.Event // each with the value before
	size     int
}

// changeOf returns what happened to keys between two trees, given the events of one transaction for their files. A key that got its
// other name has two events there, and one here.
func changeOf(before, after *store.Snapshot, events []store.Event) *change {
	c := &change{revision: events[len(events)-1].Rev}
	seen := make(map[string]bool, len(events))
	for _, e := range events {
		key, ok := etcdfile.Key(e.Path[len(etcdfile.Dir):])
		if !ok || seen[string(key)] {
			continue
		}
		seen[string(key)] = true
		old, now := find(before, key).keyValue(), find(after, key).keyValue()
		switch {
		case now != nil && now.ModRevision != old.GetModRevision():
			c.revision = max(c.revision, now.ModRevision)
			c.events = append(c.events, &mvccpb.Event{Type: mvccpb.Event_PUT, Kv: now, PrevKv: old})
		case now == nil && old != nil:
			c.events = append(c.events, &mvccpb.Event{Type: mvccpb.Event_DELETE, Kv: &mvccpb.KeyValue{Key: key}, PrevKv: old})
		default:
			continue
		}
		c.size += len(key) + len(now.GetValue()) + len(old.GetValue()) + keyOverhead
	}
	for _, e := range c.events {
		if e.Type == mvccpb.Event_DELETE {
			e.Kv.ModRevision = c.revision
		}
	}
	return c
}

// transactions yields the events of one transaction after the other.
func transactions(events []store.Event) iter.Seq[[]store.Event] {
	return func(yield func([]store.Event) bool) {
		begin := 0
		for i, e := range events {
			if !e.More {
				if !yield(events[begin : i+1]) {
					return
				}
				begin = i + 1
			}
		}
	}
}

// A hub follows the keys of the store, and passes each change on to the watches that are up to date. It follows only while there
// are any.
type hub struct {
	store *store.Store

	mu       sync.Mutex
	watching *store.Watcher
	tree     *store.Snapshot            // as of the last change that was passed on
	keys     map[string]map[*watch]bool // watches of one key
	ranges   map[*watch]bool            // other watches
}

func newHub(s *store.Store) *hub {
	return &hub{store: s, keys: map[string]map[*watch]bool{}, ranges: map[*watch]bool{}}
}

// join makes w get all further changes if it already has the ones before. Otherwise it returns the revision up to which w has to read
// them from history.
func (h *hub) join(w *watch, next int64) (upTo int64, ok bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.watching == nil {
		h.watching, h.tree = h.store.Watch(valueGlob, 0, h.deliver)
	}
	if next <= h.tree.Rev() {
		return h.tree.Rev(), false
	}
	if !w.interval.isKey() {
		h.ranges[w] = true
		return 0, true
	}
	key := string(w.interval.from)
	if h.keys[key] == nil {
		h.keys[key] = map[*watch]bool{}
	}
	h.keys[key][w] = true
	return 0, true
}

// leave makes w get no further changes.
func (h *hub) leave(w *watch) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.remove(w)
	if len(h.keys)+len(h.ranges) == 0 {
		h.stop()
	}
}

func (h *hub) remove(w *watch) {
	delete(h.ranges, w)
	key := string(w.interval.from)
	if delete(h.keys[key], w); len(h.keys[key]) == 0 {
		delete(h.keys, key)
	}
}

func (h *hub) stop() {
	if h.watching != nil {
		h.watching.Cancel()
		h.watching, h.tree = nil, nil
	}
}

// deliver gets events from the writer of the store. After an escape or a recovery it gets an error: all revisions have changed, and
// clients have to read again what they watch.
func (h *hub) deliver(events []store.Event, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.watching == nil {
		return
	}
	for t := range transactions(events) {
		last := t[len(t)-1].Rev
		if err != nil || last <= h.tree.Rev() { // the second is for an earlier watch of the hub
			continue
		}
		var after *store.Snapshot
		if after, err = h.store.FilesAt(last); err == nil {
			h.pass(changeOf(h.tree, after, t))
			h.tree = after
		}
	}
	if err != nil {
		h.lose()
	}
}

// lose ends all watches.
func (h *hub) lose() {
	for w := range h.ranges {
		w.lose()
	}
	for _, all := range h.keys {
		for w := range all {
			w.lose()
		}
	}
	clear(h.ranges)
	clear(h.keys)
	h.stop()
}

// pass gives c to the watches that it concerns. One that is full leaves, and reads from history later.
func (h *hub) pass(c *change) {
	for w := range h.ranges {
		if w.concerns(c) && !w.take(c) {
			h.remove(w)
		}
	}
	for _, e := range c.events { // each has another key
		for w := range h.keys[string(e.Kv.Key)] {
			if !w.take(c) {
				h.remove(w)
			}
		}
	}
}

// passed returns a revision up to which each change was passed on.
func (h *hub) passed() int64 {
	delivered := h.store.Delivered()
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.tree != nil {
		return max(delivered, h.tree.Rev())
	}
	return delivered
}
