package store

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"

	"github.com/ha/doozerd/internal/keyspace"
	"github.com/ha/doozerd/internal/keyspace/etcdfile"
)

// A keyBuilder is the part of a Builder for a tree of level 3.
type keyBuilder struct {
	counters keyspace.Counters
	files    []*entry
	state    *keyState // set when the tree is complete

	lacksCounters bool // see addKey

	// The history so far, the newest first.
	changes  []keyspace.Change
	undone   map[string]*keyspace.Key // what these changes have replaced, by key; without the creations in newest
	newest   newestFiles
	since    int64 // all changes from this revision on are there
	isClosed bool  // no more changes are taken
	hasLog   bool  // state has its history already
}

// addKey returns the entry for e, with its attributes, or nil if e is no key. LevelPath comes before all keys.
//
// A client of an earlier release writes backups without attributes. Then each key counts as created by its last change.
func (b *Builder) addKey(e *Event) *entry {
	if e.RaisesLevel() {
		b.keys = &keyBuilder{lacksCounters: e.Key == nil}
		b.keys.counters.Note(e.Key)
	}
	if b.keys == nil {
		return nil
	}
	name, isKey := etcdfile.KeyOf(e.Path)
	if !isKey {
		return nil
	}
	k := keyOfEvent(name, e)
	file := b.sameKeyFile(e, k.Attrs)
	if file == nil {
		if !isPackable(k.Key, k.Value) {
			k.Value = b.keep(*e)
		}
		file = newKeyFile(e.Rev, e.Changed, e.Session, &k)
	}
	b.keys.files = append(b.keys.files, file)
	b.keys.counters.Note(&file.key().Attrs)
	b.size += keySize(&k)
	return file
}

// sameKeyFile returns the file of the similar tree if that is the key e with these attributes, or nil. A file with a
// session is not shared, because bindToLease may change it.
func (b *Builder) sameKeyFile(e *Event, attrs keyspace.Attrs) *entry {
	if b.similar == nil || e.Session != "" {
		return nil
	}
	file := b.similar.find(e.Path)
	k := file.key()
	if k == nil || k.Attrs != attrs || !bytes.Equal(k.Value, e.Body) {
		return nil
	}
	if file.rev != e.Rev || file.changed != e.Changed || file.session() != "" {
		return nil
	}
	return file
}

// keyOfEvent returns the key that a Set has made.
func keyOfEvent(name []byte, e *Event) keyspace.Key {
	k := keyspace.Key{Key: name, Value: e.Body, Attrs: keyspace.Attrs{Created: e.Rev, Modified: e.Rev, Version: 1}}
	if e.Key != nil && e.Key.Version > 0 {
		k.Attrs = *e.Key
	}
	return k
}

// bindToLease gives keys the lease that a client of an earlier release has recorded as their session. It returns false
// if lease is 0, or a file is no key.
func (b *Builder) bindToLease(lease int64, paths []string) bool {
	for _, path := range paths {
		e := b.root.find(path[1:])
		if lease == 0 || e.key() == nil {
			return false
		}
		e.bound.session, e.bound.key.Lease = "", lease // nobody else has the tree yet
		if path == b.set.Path {
			b.set.Session, b.set.Key = "", attrsOf(e.key())
		}
	}
	return true
}

// complete derives the indexes of a tree. b may be nil.
func (b *keyBuilder) complete(tree *Snapshot) error {
	if b == nil {
		return nil
	}
	for _, e := range b.files {
		if k := e.key(); k.Lease != 0 && !tree.hasFile(keyspace.LeasePath(k.Lease)) {
			return fmt.Errorf("%w: %s has the lease %x, which is missing", ErrBadSnapshot, pathOf(k), uint64(k.Lease))
		}
	}
	if b.lacksCounters {
		b.counters.Note(keyspace.Counters{Revision: tree.rev + 1, Compacted: tree.rev + 1}.Attrs())
	}
	if c := b.counters; c.Compacted > c.Revision {
		return fmt.Errorf("%w: keys of revision %d are compacted to %d", ErrBadSnapshot, c.Revision, c.Compacted)
	}
	b.since = b.counters.Revision + 1
	b.state = newKeyState(b.counters, b.files, b.since)
	b.files, b.undone = nil, map[string]*keyspace.Key{}
	return nil
}

// describe adds what no file shows to the event that made the tree.
func (b *keyBuilder) describe(e *Event) {
	if _, isKey := etcdfile.KeyOf(e.Path); isKey && e.Op == Del {
		e.Key = &keyspace.Attrs{Modified: b.state.Revision}
	} else if e.Path == keyspace.CompactedPath {
		e.Key = b.state.Attrs()
	}
}

// AddKeyHistory adds the next older changes of keys. No more files can be added. The caller may stop after any part. An
// error wraps ErrBadSnapshot. The version can still be installed then, with a shorter history. It is for the servers in
// this module.
func (b *Builder) AddKeyHistory(p keyspace.HistoryPart) error {
	if _, err := b.version(); err != nil || b.keys == nil || b.keys.isClosed {
		return err
	}
	k := b.keys
	if len(k.changes) == 0 && !p.IsLast { // sorting does not pay for a short history
		k.newest = sortByRev(k.state.byKey)
	}
	for _, u := range p.Undos {
		if !k.undo(u) {
			k.isClosed = true
			return fmt.Errorf("%w: the change of a key at revision %d does not lead to the tree", ErrBadSnapshot, u.Revision)
		}
	}
	if p.IsLast {
		k.since, k.isClosed = min(k.since, p.Since), true
	}
	return nil
}

// undo takes a change back, and reports whether that is possible.
func (b *keyBuilder) undo(u keyspace.Undo) bool {
	after, isNewest := b.keyBeforeChanges(u.Before.Key)
	c := keyspace.Change{Revision: u.Revision, After: after}
	if u.Revision < 1 || u.Revision >= b.since || c.After != nil && c.After.Modified != u.Revision {
		return false
	}
	if u.Before.Version > 0 || c.After == nil {
		if c.Before = keyBefore(u, c.After); c.Before == nil {
			return false
		}
	}
	if isNewest {
		b.newest.pop()
	}
	if !isNewest || c.Before != nil {
		b.undone[string(c.Key())] = c.Before
	}
	b.changes, b.since = append(b.changes, c), u.Revision+1
	return true
}

// keyBeforeChanges returns a key as it was before the changes so far, or nil. isNewest says that it is the next one of
// b.newest.
func (b *keyBuilder) keyBeforeChanges(name []byte) (k *keyspace.Key, isNewest bool) {
	if before, isUndone := b.undone[string(name)]; isUndone {
		return before, false
	}
	if next := b.newest.next(); next != nil && bytes.Equal(next.Key, name) {
		return next, true
	}
	file := b.state.byKey.get(string(name))
	if file == nil || b.newest.isPopped(file) { // a popped key that is not in undone was created by its change
		return nil, false
	}
	return file.key(), false
}

// newestFiles has the files of keys in the order in which history takes back their last changes. So the last change of
// a key needs no search, and its creation needs no entry in a map. The zero value is empty.
type newestFiles struct {
	files  []fileAtRev // the newest last
	popped int64       // the files from this rev on have been popped; 0 if none has
}

type fileAtRev struct {
	rev int64
	key *keyspace.Key
}

func sortByRev(byKey *node) newestFiles {
	files := make([]fileAtRev, 0, byKey.entryCount)
	byKey.ascend(0, byKey.entryCount, func(e *entry) bool {
		files = append(files, fileAtRev{e.rev, e.key()})
		return true
	})
	slices.SortFunc(files, func(a, b fileAtRev) int { return cmp.Compare(a.rev, b.rev) })
	return newestFiles{files: files}
}

// next returns the key of the newest file. It returns nil if there is none, or if several files have that rev, as after
// a jump: isPopped could not tell them apart.
func (n *newestFiles) next() *keyspace.Key {
	last := len(n.files) - 1
	if last < 0 {
		return nil
	}
	if last > 0 && n.files[last-1].rev == n.files[last].rev {
		return nil
	}
	return n.files[last].key
}

func (n *newestFiles) pop() {
	last := len(n.files) - 1
	n.popped = n.files[last].rev
	n.files = n.files[:last]
}

func (n *newestFiles) isPopped(file *entry) bool { return n.popped != 0 && file.rev >= n.popped }

// keyBefore returns a copy of the key in u, or nil if it is invalid. It shares its names with after, unless that is nil.
func keyBefore(u keyspace.Undo, after *keyspace.Key) *keyspace.Key {
	k, hasPath := &keyspace.Key{Value: append([]byte{}, u.Before.Value...), Attrs: u.Before.Attrs}, true
	if after != nil {
		k.Key = after.Key
	} else {
		k.Key = bytes.Clone(u.Before.Key)
		_, hasPath = etcdfile.Path(k.Key)
	}
	if isValid := k.IsValid() && k.Version > 0 && k.Modified <= u.Revision; !isValid || !hasPath {
		return nil
	}
	return k
}

// forStore returns the state with a log of its own, which has the whole revisions of the history so far. It has no
// indexes of old revisions: they would take as long to build as all the rest. b may be nil.
func (b *keyBuilder) forStore() *keyState {
	if b == nil {
		return nil
	}
	if b.hasLog {
		return b.state
	}
	k, changes := new(*b.state), slices.Clone(b.changes)
	slices.Reverse(changes)
	k.log = new(keyLog)
	k.log.add(changes, k)
	k.log.history = k.log.history.from(b.since)
	return k
}

// checkKeys checks that the indexes have exactly the keys of the tree.
func (s *Snapshot) checkKeys() error {
	if (s.keys != nil) != s.HasLevel3() {
		return fmt.Errorf("%s does not say whether there is an index of keys", LevelPath)
	}
	if s.keys == nil {
		return nil
	}
	all, leased := 0, 0
	for e := range s.filesIn(etcdfile.Dir) {
		name, isKey := etcdfile.KeyOf(e.Path)
		switch k := s.find(e.Path).key(); {
		case isKey != (k != nil):
			return fmt.Errorf("%s: only keys have attributes, and all of them", e.Path)
		case !isKey:
			continue
		case s.keys.byKey.get(string(name)).key() != k || !bytes.Equal(k.Value, e.Body):
			return fmt.Errorf("%s differs from its key in the index", e.Path)
		case k.Modified > s.keys.Revision:
			return fmt.Errorf("%s is newer than the counter", e.Path)
		case k.Lease == 0:
		case s.keys.byLease.get(leasedName(k.Lease, name)).key() != k || !s.hasFile(keyspace.LeasePath(k.Lease)):
			return fmt.Errorf("%s is not with its lease", e.Path)
		default:
			leased++
		}
		all++
	}
	if all != s.keys.byKey.entryCount || leased != s.keys.byLease.entryCount {
		return fmt.Errorf("%d keys and %d with a lease, but the indexes have %d and %d", all, leased, s.keys.byKey.entryCount, s.keys.byLease.entryCount)
	}
	return nil
}
