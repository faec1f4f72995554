package store

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"github.com/ha/doozerd/internal/keyspace"
	"github.com/ha/doozerd/internal/keyspace/etcdfile"
)

// A Replay continues a tree with the events that another store has applied, as a journal has them. Pulses are left out,
// so revs may be missing. Nobody reads the tree before Finish, so it is changed in place. A Replay is for the servers in
// this module, and for one goroutine.
type Replay struct {
	tree Snapshot
	run  int64
	err  error // the first one

	maxChanges, maxBytes int     // of the history: see Store.UndoLog
	older                UndoLog // the history before recent
	recent               []Undo  // the oldest first
	recentBytes          int
	paths                *pathLog // of the changes outside /ctl up to older.Since
	receipts             receipts

	keyChanges []keyspace.Change // of the present transaction
	indexed    int               // changes since the indexes of keys were derived
}

func (r *Replay) nextRun() { r.run = lastRun.Add(1) }

// Replay continues from the version of b, which log has led to. The replay keeps a history with the limits of
// [Store.UndoLog]. The error is that of [Builder.Snapshot].
func (b *Builder) Replay(log UndoLog, maxChanges, maxBytes int) (*Replay, error) {
	v, err := b.version()
	if err != nil {
		return nil, err
	}
	r := &Replay{tree: v.snapshot, older: log, maxChanges: maxChanges, maxBytes: maxBytes}
	r.paths = &pathLog{since: log.Since}
	r.receipts = receiptsOf(log)
	r.tree.keys = b.keys.forStore()
	r.nextRun()
	return r, nil
}

// Replay continues from the newest version, and leaves s as it is. Only the writer may call it.
func (s *Store) Replay(maxChanges, maxBytes int) *Replay {
	tree := s.Snapshot()
	r := &Replay{tree: *tree, older: s.UndoLog(tree.rev, maxChanges, maxBytes), maxChanges: maxChanges, maxBytes: maxBytes}
	r.paths = s.history().paths.Load().upTo(r.older.Since, maxPathLogBytes)
	r.receipts = s.receipts.upTo(tree.rev)
	if k := tree.keys; k != nil {
		r.tree.keys = &keyState{k.Counters, k.byKey, k.byLease, k.log.fork(k.Counters)}
	}
	r.nextRun()
	return r
}

// Snapshot returns the tree so far.
func (r *Replay) Snapshot() *Snapshot {
	r.nextRun()
	r.reindex()
	tree := r.tree
	if tree.keys != nil {
		r.tree.keys = new(*tree.keys)
	}
	return &tree
}

// Fork returns a replay that continues from the same tree and history, and leaves r as it is.
func (r *Replay) Fork() *Replay {
	tree := r.Snapshot()
	fork := *r
	fork.tree = *tree
	fork.older.Changes = slices.Clone(r.older.Changes)
	fork.recent = slices.Clone(r.recent)
	fork.paths = r.paths.upTo(r.older.Since, maxPathLogBytes)
	fork.receipts = r.receipts.upTo(tree.rev)
	fork.keyChanges = slices.Clone(r.keyChanges)
	if k := tree.keys; k != nil {
		fork.tree.keys = &keyState{k.Counters, k.byKey, k.byLease, k.log.fork(k.Counters)}
	}
	fork.nextRun()
	return &fork
}

// Apply applies a Set or a Del, and keeps its body. An error wraps ErrBadSnapshot: the event cannot have followed the
// others. All further calls then return it, too.
func (r *Replay) Apply(e Event) error {
	if r.err != nil || IsPulse(e.Path) {
		return r.err
	}
	if err := r.apply(&e); err != nil {
		r.err = fmt.Errorf("%w: the change of rev %d: %w", ErrBadSnapshot, e.Rev, err)
	}
	if !e.More {
		r.endTransaction()
	}
	return r.err
}

func (r *Replay) apply(e *Event) error {
	if err := CheckPath(e.Path); err != nil {
		return err
	}
	if e.Rev <= r.tree.rev || e.Rev > maxRev || e.Op != Set && e.Op != Del || len(e.Body) > MaxBody || e.Key != nil && !e.Key.IsValid() {
		return ErrBadMutation
	}
	d := r.editOf(e)
	if err := r.edit(&d); err != nil {
		return err
	}
	r.tree.rev = e.Rev
	r.remember(e, d.old)
	r.receipts.note(e)
	switch k := r.tree.keys; {
	case k != nil:
		k.Note(e.Key)
		r.index(e, d.old.key(), d.made)
	case e.RaisesLevel():
		return r.raise(e)
	}
	return nil
}

// editOf returns the edit that repeats an event. A journal that a client of an earlier release has written lacks the
// attributes of keys: see Builder.addKey and Builder.bindToLease.
func (r *Replay) editOf(e *Event) edit {
	d := edit{Mutation: Mutation{Op: e.Op, Path: e.Path, Guard: Clobber, Body: e.Body, Session: e.Session}, rev: e.Rev, turn: turn{r.run, e.Changed}}
	d.unbinds, d.movesBinding, d.endsSession = true, true, true
	if e.Op == Del || e.Key == nil && r.tree.keys == nil {
		return d
	}
	name, isKey := etcdfile.KeyOf(e.Path)
	if !isKey {
		return d
	}
	d.key = new(keyOfEvent(name, e))
	d.isNewKey = true
	if lease := keyspace.LeaseNamed(e.Session); lease != 0 && !r.tree.hasFile(SessionDir+e.Session) {
		d.Session, d.key.Lease = "", lease
	}
	return d
}

func (r *Replay) edit(d *edit) error {
	root := d.rebind(d.apply(r.tree.root))
	if d.err == nil {
		r.tree.root, r.tree.size = root, r.tree.size+d.grown
	}
	return d.err
}

// index notes that the file made, which may be nil, has replaced the key old, which may be nil.
func (r *Replay) index(e *Event, old *keyspace.Key, made *entry) {
	c, k := keyspace.Change{Revision: e.Rev, Before: old, After: made.key()}, r.tree.keys
	if c.Before == nil && c.After == nil {
		return
	}
	if e.Key != nil {
		c.Revision = e.Key.Modified
	}
	k.Revision = max(k.Revision, c.Revision)
	if c.Revision >= k.log.history.since { // the sets of a jump repeat older attributes
		r.keyChanges = append(r.keyChanges, c)
	}
	if r.indexed++; k.byKey == nil || r.indexed > k.byKey.entryCount/reindexShare {
		k.byKey, k.byLease = nil, nil
		return
	}
	k.byKey = k.byKey.with(r.run, string(c.Key()), made)
	if lease := leaseIn(c.Before); lease != 0 {
		k.byLease = k.byLease.with(r.run, leasedName(lease, c.Key()), nil)
	}
	if lease := leaseIn(c.After); lease != 0 {
		k.byLease = k.byLease.with(r.run, leasedName(lease, c.Key()), made)
	}
}

// After one change for reindexShare keys, it costs less to drop their indexes, and to derive them again at the end.
const reindexShare = 16

// reindex derives the indexes of keys if they were dropped.
func (r *Replay) reindex() {
	k := r.tree.keys
	if k == nil || k.byKey != nil {
		return
	}
	var files []*entry
	if dir := r.tree.find(strings.TrimSuffix(etcdfile.Dir, "/")); dir != nil && dir.isDir() {
		dir.sub.ascend(0, dir.sub.entryCount, func(e *entry) bool {
			if e.key() != nil {
				files = append(files, e)
			}
			return true
		})
	}
	derived := newKeyState(k.Counters, files, 0)
	k.byKey, k.byLease, r.indexed = derived.byKey, derived.byLease, 0
}

// raise derives the indexes of keys, once the conversion to level 3 is complete.
func (r *Replay) raise(level *Event) error {
	b := NewBuilder(r.tree.rev)
	b.Reuse(&r.tree)
	for e := range r.tree.Files(0) {
		if e.Path == LevelPath {
			e.Key = level.Key
		}
		if err := b.Add(e); err != nil {
			return err
		}
	}
	v, err := b.version()
	if err != nil {
		return err
	}
	r.tree = v.snapshot
	r.tree.keys.log = newKeyLog(r.tree.keys.Compacted)
	return nil
}

// remember adds a change to the history. old is the file that it has replaced, or nil.
func (r *Replay) remember(e *Event, old *entry) {
	u := Undo{Event: *e}
	if !IsInCtl(e.Path) {
		if u.Event.Body = nil; old != nil {
			u.Before = old.event("")
		}
	}
	r.recent, r.recentBytes = append(r.recent, u), r.recentBytes+u.Size()
}

func (r *Replay) endTransaction() {
	if k := r.tree.keys; k != nil {
		if len(r.keyChanges) > 0 {
			k.log.add(r.keyChanges, k)
			if r.keyChanges = r.keyChanges[:0]; k.log.unindexed == 0 { // the log keeps the index
				r.nextRun()
			}
		}
		k.log.trim(k.Counters, noLimit)
	}
	if len(r.recent) > 4*r.maxChanges || r.recentBytes > r.maxBytes {
		r.trimHistory()
	}
}

// noLimit leaves it to the store to limit the history of keys.
const noLimit = 1 << 62

// trimHistory moves the recent changes to the older ones, and applies the limits.
func (r *Replay) trimHistory() {
	slices.Reverse(r.recent)
	log := r.older
	r.recent = append(r.recent, log.Changes...)
	log.Changes = r.recent
	log.Trim(r.maxChanges, r.maxBytes)
	r.keepPaths(r.recent[len(log.Changes):])
	log.trimCtl(r.maxChanges)
	log.Changes = append(r.older.Changes[:0], log.Changes...)
	r.older = log
	clear(r.recent)
	r.recent, r.recentBytes = r.recent[:0], 0
}

// keepPaths notes the paths of changes that leave the history. The newest change comes first.
func (r *Replay) keepPaths(dropped []Undo) {
	for _, u := range slices.Backward(dropped) {
		switch e := &u.Event; {
		case CheckPath(e.Path) != nil: // nothing has checked the undo log with which the replay began
			r.paths = &pathLog{since: e.Rev}
		case !IsInCtl(e.Path):
			r.paths.add(pathEntry{e.Rev, e.More, e.Path}, maxPathLogBytes)
		}
	}
}

// trimCtl leaves out the oldest transactions that change only /ctl, until the others have at most maxChanges.
func (l *UndoLog) trimCtl(maxChanges int) {
	kept, count := l.Changes[:0], 0
	for rest := l.Changes; len(rest) > 0; {
		n := 1
		for n < len(rest) && rest[n].Event.More {
			n++
		}
		transaction := rest[:n]
		rest = rest[n:]
		if !slices.ContainsFunc(transaction, func(u Undo) bool { return !IsInCtl(u.Event.Path) }) {
			if count += n; count > maxChanges {
				l.CtlSince = max(l.CtlSince, transaction[0].Event.Rev)
				continue
			}
		}
		kept = append(kept, transaction...)
	}
	l.Changes = kept
}

var nodeFiles = MustParseGlob(ctlDir + "/node/**")

// Pulses returns the files that journals leave out, in directory order.
func (s *Snapshot) Pulses() []Event {
	return slices.DeleteFunc(slices.Collect(s.All(nodeFiles)), func(e Event) bool { return !IsPulse(e.Path) })
}

// Finish returns the builder of the version at rev, which has these pulses and no others. Only pulses have come between
// the last event and rev. The replay must not be used afterwards. An error wraps ErrBadSnapshot.
func (r *Replay) Finish(rev int64, pulses []Event) (*Builder, error) {
	if r.err != nil {
		return nil, r.err
	}
	isComplete := len(r.recent) == 0 || !r.recent[len(r.recent)-1].Event.More
	if !isComplete || rev < r.tree.rev || rev > maxRev {
		return nil, fmt.Errorf("%w: the changes up to rev %d do not lead to rev %d", ErrBadSnapshot, r.tree.rev, rev)
	}
	if err := r.setPulses(rev, pulses); err != nil {
		return nil, err
	}
	r.reindex()
	b := &Builder{rev: rev, root: r.tree.root, size: r.tree.size, files: r.tree.Len(), receipts: new(r.receipts)}
	if k := r.tree.keys; k != nil {
		b.keys = &keyBuilder{state: k, isClosed: true, hasLog: true}
	}
	r.trimHistory()
	b.BeginPast(r.older.Since, r.older.CtlSince)
	for _, u := range r.older.Changes {
		if b.AddUndo(u) != nil {
			break // the builder drops a wrong history, and the data must still be recovered
		}
	}
	if b.past.isUsable() {
		b.past.paths = r.paths
	}
	return b, nil
}

func (r *Replay) setPulses(rev int64, pulses []Event) error {
	for _, e := range r.tree.Pulses() {
		must(r.edit(&edit{Mutation: Mutation{Op: Del, Path: e.Path, Guard: Clobber}}))
	}
	for _, e := range pulses {
		d := edit{Mutation: Mutation{Op: Set, Path: e.Path, Guard: Clobber, Body: bytes.Clone(e.Body)}, rev: e.Rev, turn: turn{changed: e.Changed}}
		if CheckPath(e.Path) != nil || !IsPulse(e.Path) || e.Rev < 1 || e.Rev > rev || r.edit(&d) != nil {
			return fmt.Errorf("%w: a pulse of rev %d is invalid", ErrBadSnapshot, e.Rev)
		}
	}
	return nil
}
