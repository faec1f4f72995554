package journal

import (
	"io"
	"slices"

	"github.com/ha/doozerd/internal/etcd/etcdfile"
	"github.com/ha/doozerd/internal/keyspace"
	"github.com/ha/doozerd/store"
)

// This file rebuilds what the files do not show of etcd's keys: the counters and the history.

// KeyHistoryPath is the path of the events that KeyHistoryEvent returns. No file has it.
const KeyHistoryPath = "@history"

// keyHistorySize is about how many bytes a KeyHistory record has.
const keyHistorySize = 256 << 10

// KeyHistoryEvent returns a part of the history of a tree's keys, for [FileOf]. The first part has offset 0, and next is 0
// after the last one. The tree must be at level 3.
func KeyHistoryEvent(tree *store.Snapshot, offset int) (e store.Event, next int) {
	p := tree.Keys().HistoryPart(offset, keyHistorySize)
	if !p.IsLast {
		next = offset + len(p.Undos)
	}
	return store.Event{Path: KeyHistoryPath, Body: p.Append(nil)}, next
}

// keyChanges has what the records after the snapshot say of keys.
type keyChanges struct {
	counters keyspace.Counters
	list     []keyChange // those that are not compacted, the oldest first

	// A pass over the snapshot finds these.
	first   int64 // the first revision after the snapshot; 0 if that is below level 3
	history Mark  // behind the last file
}

// A keyChange says where the value is that a put or a delete has replaced.
type keyChange struct {
	path       string
	revision   int64
	before     change
	isOverride bool // see recentChange
	isDel      bool
}

// noteKey remembers a change before it enters s.changed.
func (s *State) noteKey(path string, a *keyspace.Attrs) {
	k := &s.keys
	if k.counters.Note(a); a != nil && !store.IsInCtl(path) {
		before, isOverride := s.changed[path]
		k.list = append(k.list, keyChange{path, a.Modified, before, isOverride, a.Version == 0})
	}
	k.dropCompacted(k.counters.Compacted)
}

// dropCompacted also drops the sets of a conversion and of a leap, which repeat older attributes.
func (k *keyChanges) dropCompacted(revision int64) {
	for len(k.list) > 0 && k.list[0].revision < revision {
		k.list = k.list[1:]
	}
}

// fileOf returns a file of the state. That of the level gets the counters of the state.
func (s *State) fileOf(r Record) store.Event {
	e := eventOf(r)
	if e.Key != nil && e.Path == store.LevelPath {
		s.keys.counters.Note(e.Key)
		e.Key = s.keys.counters.Attrs()
	}
	return e
}

// addKeyHistory gives b the changes after the snapshot, and then the history that the snapshot has. It stops at a change
// that b refuses: the data must be recovered even so.
func (s *State) addKeyHistory(b *store.Builder, inSnapshot map[string]change) error {
	k, r := &s.keys, ReadFrom(nil, Mark{})
	if k.counters.Revision == 0 {
		return nil
	}
	k.dropCompacted(k.counters.Compacted)
	for _, c := range slices.Backward(k.list) {
		if !c.isOverride {
			c.before = inSnapshot[c.path]
		}
		u := keyspace.Undo{Revision: c.revision}
		if u.Before.Key, _ = etcdfile.KeyOf(c.path); c.before.size > 0 {
			before, err := s.read(c.before, r)
			if err != nil || before.Key == nil {
				return err
			}
			u.Before.Value, u.Before.Attrs = before.Body, *before.Key
		} else if c.isDel {
			continue
		}
		if b.AddKeyHistory(keyspace.HistoryPart{Undos: []keyspace.Undo{u}}) != nil {
			return nil
		}
	}
	if k.counters.Compacted < k.first {
		if err := s.addSnapshotHistory(b); err != nil {
			return err
		}
	}
	return b.AddKeyHistory(keyspace.HistoryPart{IsLast: true, Since: max(k.first, k.counters.Compacted)})
}

func (s *State) addSnapshotHistory(b *store.Builder) error {
	at, compacted := s.keys.history, s.keys.counters.Compacted
	if _, err := s.in.Seek(at.Offset, io.SeekStart); err != nil {
		return err
	}
	r := ReadFrom(s.in, at)
	r.last = File
	for {
		record, err := r.next()
		if err != nil || record.Kind != KeyHistory {
			return err
		}
		p, err := keyspace.DecodeHistoryPart(record.Body)
		if i := slices.IndexFunc(p.Undos, func(u keyspace.Undo) bool { return u.Revision < compacted }); i >= 0 {
			p = keyspace.HistoryPart{Undos: p.Undos[:i], IsLast: true, Since: compacted}
		}
		if err != nil || b.AddKeyHistory(p) != nil || p.IsLast {
			return nil
		}
	}
}
