package journal

import (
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

// fileOf returns a file of the snapshot. That of the level gets the counters of the snapshot.
func (s *State) fileOf(r Record) store.Event {
	e := eventOf(r)
	if e.Key != nil && e.Path == store.LevelPath {
		s.counters.Note(e.Key)
		e.Key = s.counters.Attrs()
	}
	return e
}

// addKeyHistory gives b the bodies of the KeyHistory records. It stops at a change that b refuses: the data must be
// recovered even so.
func addKeyHistory(b *store.Builder, parts [][]byte) {
	for _, body := range parts {
		p, err := keyspace.DecodeHistoryPart(body)
		if err != nil || b.AddKeyHistory(p) != nil {
			return
		}
	}
}
