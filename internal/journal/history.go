package journal

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/ha/doozerd/store"
)

// This file rebuilds the history of a store. Its newest changes are the records after the snapshot. The older ones are
// an undo log in the body of the StateEnd. Earlier segments cannot replace that log: they lack what the host has missed,
// and may end with changes that no later epoch has adopted.

// Builder returns the tree of the state with its revs, its sessions and its history. The limits of the history are those
// of [store.Store.UndoLog]. The tree shares equal values with similar, which may be nil. The file must be an io.ReaderAt.
func (s *State) Builder(similar *store.Snapshot, maxChanges, maxBytes int) (*store.Builder, error) {
	recent, log := s.recentChanges(maxChanges)
	inSnapshot := map[string]change{} // the files that these have replaced
	for _, c := range recent {
		inSnapshot[c.path] = change{}
	}
	for _, c := range s.keys.list {
		inSnapshot[c.path] = change{}
	}
	b := store.NewBuilder(s.Rev)
	b.Reuse(similar)
	for e, err := range s.files(inSnapshot) {
		if err == nil {
			err = b.Add(e)
		}
		if err != nil {
			return nil, err
		}
	}
	if _, err := b.Snapshot(); err != nil {
		return nil, err
	}
	if err := s.addKeyHistory(b, inSnapshot); err != nil {
		return nil, err
	}
	r, size := ReadFrom(nil, Mark{}), 0
	for i := 0; i < len(recent) && size <= maxBytes; i++ { // Trim removes the transaction that exceeds the limit
		u, err := s.readUndo(recent[i], inSnapshot, r)
		if err != nil {
			return nil, err
		}
		log.Changes, size = append(log.Changes, u), size+u.Size()
	}
	if older, err := DecodeUndoLog(s.Begin.Body); err == nil && log.Since == s.Begin.Rev {
		if log.CtlSince == s.Begin.Rev {
			log.CtlSince = older.CtlSince
		}
		log.Changes, log.Since = append(log.Changes, older.Changes...), older.Since
	}
	log.Trim(maxChanges, maxBytes)
	b.BeginPast(log.Since, log.CtlSince)
	for _, u := range log.Changes {
		if b.AddUndo(u) != nil {
			break // the builder drops a wrong history, and the data must still be recovered
		}
	}
	return b, nil
}

// A recentChange says where a Set or Del is in the file, and what it has replaced.
type recentChange struct {
	path       string
	rev, end   int64 // end is the last rev of its transaction
	own        change
	before     change
	isOverride bool // before is valid; otherwise the change has replaced what the snapshot has
}

// noteRecent remembers a change before it enters s.changed.
func (s *State) noteRecent(c recentChange) {
	c.before, c.isOverride = s.changed[c.path]
	list := &s.recent
	if store.IsInCtl(c.path) {
		list = &s.recentInCtl
	}
	if *list = append(*list, c); len(*list) > store.MaxUndoChanges+1 { // one more says where they begin
		*list = (*list)[1:]
	}
}

// recentChanges returns up to n changes outside /ctl and n in it, the newest first, and an empty log with their range.
func (s *State) recentChanges(n int) ([]recentChange, store.UndoLog) {
	since := func(list []recentChange) int64 {
		if dropped := len(list) - min(n, store.MaxUndoChanges); dropped > 0 {
			return list[dropped-1].end
		}
		return s.Begin.Rev
	}
	log := store.UndoLog{Since: since(s.recent), CtlSince: since(s.recentInCtl)}
	all := slices.DeleteFunc(slices.Concat(s.recent, s.recentInCtl), func(c recentChange) bool {
		return c.rev <= log.Since || c.rev <= log.CtlSince && store.IsInCtl(c.path)
	})
	slices.SortFunc(all, func(a, b recentChange) int { return cmp.Compare(b.rev, a.rev) })
	return all, log
}

func (s *State) readUndo(c recentChange, inSnapshot map[string]change, r *Reader) (store.Undo, error) {
	own, err := s.read(c.own, r)
	if err != nil || store.IsInCtl(c.path) {
		return undoOf(own, Record{}), err
	}
	if !c.isOverride {
		c.before = inSnapshot[c.path]
	}
	var before Record
	if own.Body = nil; c.before.size > 0 {
		before, err = s.read(c.before, r)
	}
	return undoOf(own, before), err
}

func undoOf(own, before Record) store.Undo {
	u := store.Undo{Event: eventOf(own), Before: eventOf(before)}
	u.Event.More, u.Event.Author = own.More, store.NewAuthor(own.User, own.Addr)
	if own.Kind == Del {
		u.Event.Op = store.Del
	}
	return u
}

// EncodeUndoLog returns the body of a StateEnd: Since and CtlSince as varints, and then for each change its record and
// that of the file before, each behind its length.
func EncodeUndoLog(log store.UndoLog) []byte {
	body := binary.AppendUvarint(binary.AppendUvarint(nil, uint64(log.Since)), uint64(log.CtlSince))
	var buf []byte
	for _, u := range log.Changes {
		for _, e := range []*store.Event{&u.Event, &u.Before} {
			r := RecordOf(e)
			buf = r.append(buf[:0])
			body = protowire.AppendBytes(body, buf)
		}
	}
	return body
}

// DecodeUndoLog reads the body of a StateEnd. It fails for an empty body, which backups and the journals of other processes have.
func DecodeUndoLog(body []byte) (log store.UndoLog, err error) {
	for _, rev := range []*int64{&log.Since, &log.CtlSince} {
		v, n := protowire.ConsumeVarint(body)
		if n < 0 {
			return log, fmt.Errorf("%w: %w", errMalformed, protowire.ParseError(n))
		}
		*rev, body = int64(v), body[n:]
	}
	for len(body) > 0 {
		var pair [2]Record
		for i := range pair {
			encoded, n := protowire.ConsumeBytes(body)
			if n < 0 || len(log.Changes) == 2*store.MaxUndoChanges {
				return log, errMalformed
			}
			if pair[i], err = decodeRecord(encoded); err != nil {
				return log, err
			}
			body = body[n:]
		}
		log.Changes = append(log.Changes, undoOf(pair[0], pair[1]))
	}
	return log, nil
}
