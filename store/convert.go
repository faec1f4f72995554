package store

import (
	"bytes"
	"iter"
	"slices"
	"strings"

	"github.com/ha/doozerd/internal/keyspace"
	"github.com/ha/doozerd/internal/keyspace/etcdfile"
)

// This file converts the keys of level 2. There a key has a description in a second file, and perhaps a second name, and a
// lease is a session.

// An oldKey is a key of level 2.
type oldKey struct {
	keyspace.Key
	file     Event // that has the value
	shadowed Event // an older file with the other name, or the zero Event
}

func (s *Snapshot) oldKeys() iter.Seq[oldKey] {
	return func(yield func(oldKey) bool) {
		for e := range s.filesIn(etcdfile.Dir) {
			first := strings.TrimSuffix(e.Path, etcdfile.OtherName)
			name, isKey := etcdfile.KeyOf(first)
			if !isKey || first != e.Path && s.hasFile(first) {
				continue
			}
			k := oldKey{file: s.setOf(first), shadowed: s.setOf(first + etcdfile.OtherName)}
			if k.shadowed.Rev > k.file.Rev {
				k.file, k.shadowed = k.shadowed, k.file
			}
			about := s.setOf(etcdfile.AboutPath(k.file.Path))
			attrs := keyspace.Description{Text: about.Body, Rev: about.Rev}.Attrs(k.file.Rev, k.file.Session)
			if k.Key = (keyspace.Key{Key: name, Value: k.file.Body, Attrs: attrs}); !yield(k) {
				return
			}
		}
	}
}

// raise applies d, the mutation of RaiseLevel. The first one converts the tree. The conversion is an ordinary transaction,
// so journals and watchers need not know of it. It gives each key's file a new rev, so the guards of a transaction of
// level 2 that is decided later fail.
func (w *draft) raise(d *edit) error {
	if w.tree.keys == nil {
		w.convert()
	}
	if err := w.edit(d); err != nil {
		return err
	}
	w.last().event.Key = w.tree.keys.Attrs()
	return nil
}

// isOfLevel2Keys reports whether t creates a key or a lease in the form of level 2. No guard makes that fail after the
// conversion.
func (t Transaction) isOfLevel2Keys() bool {
	return len(t) > 1 && t[0].Path == etcdfile.MovedPath && t[0].Op != Del || slices.ContainsFunc(t, func(c Change) bool {
		_, isLease := keyspace.LeaseOfSession(c.Path, c.Body)
		return isLease && c.Guard == Missing
	})
}

func (w *draft) convert() {
	old := w.before
	for e := range old.filesIn(etcdfile.AboutDir) {
		if _, isKey := etcdfile.Key(e.Path[len(etcdfile.AboutDir):]); isKey {
			must(w.edit(deleting(e.Path)))
		}
	}
	for _, path := range []string{etcdfile.CompactedPath, etcdfile.MovedPath} {
		if old.hasFile(path) {
			must(w.edit(deleting(path)))
		}
	}
	isLease := map[string]bool{} // by the id of the session
	for e := range old.filesIn(SessionDir) {
		if l, ok := keyspace.LeaseOfSession(e.Path, e.Body); ok {
			// If a client's file is in the way, the keys stay with their session and expire with it.
			isLease[e.Path[len(SessionDir):]] = w.edit(setting(keyspace.LeasePath(l.ID), l.Op(keyspace.Grant).Value)) == nil
		}
	}
	c := keyspace.Counters{Revision: old.rev + 1} // no client has seen it, and no key changes at it
	var files []*entry
	for k := range old.oldKeys() {
		if e := w.convertKey(k, isLease[k.file.Session]); e != nil {
			files, c.Revision = append(files, e), max(c.Revision, k.Created+1, k.Modified+1)
		}
	}
	for e := range old.filesIn(SessionDir) {
		if isLease[e.Path[len(SessionDir):]] && len(w.tree.find(e.Path).files()) == 0 {
			must(w.edit(deleting(e.Path)))
		}
	}
	if old.mayHaveHadKeys() {
		c.Compacted = c.Revision
	}
	w.tree.keys = newKeyState(c, files, c.Compacted)
}

// convertKey returns the file of a key. It returns nil if the key must remain a plain file, because its first name is
// that of a directory.
func (w *draft) convertKey(k oldKey, hasLease bool) *entry {
	path := strings.TrimSuffix(k.file.Path, etcdfile.OtherName)
	if e := w.tree.find(path); e != nil && e.isDir() {
		return nil
	}
	if second := path + etcdfile.OtherName; w.tree.hasFile(second) {
		must(w.edit(deleting(second)))
	}
	d := setting(path, k.Value)
	if d.key, d.unbinds, d.movesBinding = new(k.Key), true, true; !hasLease {
		d.key.Lease, d.Session = 0, k.file.Session
	}
	must(w.edit(d))
	return d.made
}

// mayHaveHadKeys is false for a new cluster, whose clients may read and watch from revision 1.
func (s *Snapshot) mayHaveHadKeys() bool {
	_, err := s.Walk(MustParseGlob(ctlDir+"/node/*/etcd"), 0)
	return err == nil || s.find("/etcd") != nil
}

// withDescriptions returns a tree of level 2 in which no key's version or creation depends on the revs of files, which a
// jump is about to replace.
func (s *Snapshot) withDescriptions() Snapshot {
	w := s.draft(turn{})
	for k := range s.oldKeys() {
		if k.shadowed.Rev != Missing {
			must(w.edit(deleting(k.shadowed.Path)))
		}
		d := setting(etcdfile.AboutPath(k.file.Path), keyspace.Describe(k.Attrs))
		if w.now.changed = k.file.Changed; len(d.Path) <= MaxPath && !bytes.Equal(d.Body, s.setOf(d.Path).Body) {
			_ = w.edit(d) // it fails if a client's file is in the way, and then no key has a description
		}
		w.versions = w.versions[:0]
	}
	return w.tree
}
