package store

import (
	"bytes"
	"encoding/binary"
	"iter"
	"slices"

	"github.com/ha/doozerd/internal/keyspace"
	"github.com/ha/doozerd/internal/keyspace/etcdfile"
)

// From level 3 on, a file in etcdfile.Dir that is named after a key has the attributes of that key. Names do not sort as
// keys do, so each store derives indexes. This file reads them.

// keyState is what a snapshot has of keys besides their files. It is immutable, except for the log.
type keyState struct {
	keyspace.Counters
	byKey   *node // the entries of the files, named by their keys
	byLease *node // those with a lease, named by leasedName
	log     *keyLog
}

// newKeyState returns the state with the files of these keys, which it sorts. It has no history before since.
func newKeyState(c keyspace.Counters, files []*entry, since int64) *keyState {
	slices.SortFunc(files, func(a, b *entry) int { return bytes.Compare(a.key().Key, b.key().Key) })
	byKey, byLease := newOpenDir(""), emptyNode()
	for _, e := range files {
		k := e.key()
		if byKey.add(string(k.Key), e); k.Lease != 0 {
			byLease = byLease.with(privateRun, leasedName(k.Lease, k.Key), e)
		}
	}
	return &keyState{c, byKey.tree(), byLease, newKeyLog(since)}
}

// leasedName sorts by lease first.
func leasedName(lease int64, key []byte) string {
	return string(binary.BigEndian.AppendUint64(make([]byte, 0, 8), uint64(lease))) + string(key)
}

// leased yields the files of the keys of a lease.
func (k *keyState) leased(id int64) iter.Seq[*entry] {
	return func(yield func(*entry) bool) {
		k.byLease.ascend(k.byLease.filesBefore(leasedName(id, nil)), k.byLease.entryCount, func(e *entry) bool {
			return e.key().Lease == id && yield(e)
		})
	}
}

// key returns the key that the file e is, or nil. e may be nil.
func (e *entry) key() *keyspace.Key {
	if e == nil || e.bound == nil {
		return nil
	}
	return e.bound.key
}

// pathOf returns the path of the file of a stored key. Keys do not keep it: that would add a tenth to their memory.
func pathOf(k *keyspace.Key) string {
	path, _ := etcdfile.Path(k.Key)
	return path
}

func attrsOf(k *keyspace.Key) *keyspace.Attrs {
	if k == nil {
		return nil
	}
	return &k.Attrs
}

func keySize(k *keyspace.Key) int64 {
	if k == nil {
		return 0
	}
	return int64(keyspace.Overhead + 2*len(k.Key))
}

// A keySet implements keyspace.Set with an index by key.
type keySet struct{ index *node }

func (s keySet) Get(key []byte) *keyspace.Key { return s.index.get(string(key)).key() }

// span returns the ranks of the keys of r; to is not included.
func (s keySet) span(r keyspace.Range) (from, to int) {
	switch from = s.index.filesBefore(string(r.Key)); {
	case r.IsKey():
		return from, s.index.filesBefore(string(r.Key) + "\x00")
	case r.IsOpen():
		return from, s.index.entryCount
	}
	return from, max(from, s.index.filesBefore(string(r.End)))
}

func (s keySet) Count(r keyspace.Range) int {
	from, to := s.span(r)
	return to - from
}

func (s keySet) files(r keyspace.Range) iter.Seq[*entry] {
	return func(yield func(*entry) bool) {
		if !r.IsKey() {
			from, to := s.span(r)
			s.index.ascend(from, to, yield)
		} else if e := s.index.get(string(r.Key)); e != nil {
			yield(e)
		}
	}
}

func (s keySet) Ascend(r keyspace.Range) iter.Seq[*keyspace.Key] {
	return func(yield func(*keyspace.Key) bool) {
		s.files(r)(func(e *entry) bool { return yield(e.key()) })
	}
}

func (s keySet) Descend(r keyspace.Range) iter.Seq[*keyspace.Key] {
	return func(yield func(*keyspace.Key) bool) {
		from, to := s.span(r)
		s.index.descend(from, to, func(e *entry) bool { return yield(e.key()) })
	}
}

// A keyView implements keyspace.View.
type keyView struct {
	keySet
	tree *Snapshot
	past keyHistory // up to the revision of the tree
}

// Keys returns the keys and leases of etcd's clients, or nil below [LevelKeys]. It is for the servers in this module.
func (s *Snapshot) Keys() keyspace.View {
	if s.keys == nil {
		return nil
	}
	return &keyView{keySet{s.keys.byKey}, s, s.keys.log.read(s.keys.Counters)}
}

func (v *keyView) Revision() int64       { return v.tree.keys.Revision }
func (v *keyView) LastCompaction() int64 { return v.tree.keys.Compacted }

func (v *keyView) Lease(id int64) (keyspace.Lease, bool) {
	return leaseOf(v.tree.setOf(keyspace.LeasePath(id)))
}

func leaseOf(file Event) (keyspace.Lease, bool) {
	l, ok := keyspace.ParseLease(file.Path, file.Body)
	l.Rev = file.Rev
	return l, ok
}

func (v *keyView) Leases() iter.Seq[keyspace.Lease] {
	return func(yield func(keyspace.Lease) bool) {
		for e := range v.tree.filesIn(keyspace.LeaseDir) {
			if l, ok := leaseOf(e); ok && !yield(l) {
				return
			}
		}
	}
}

// filesIn yields the files directly in dir, which ends with a slash.
func (s *Snapshot) filesIn(dir string) iter.Seq[Event] { return s.All(MustParseGlob(dir + "*")) }

func (s *Snapshot) hasFile(path string) bool {
	e := s.find(path)
	return e != nil && !e.isDir()
}

func (v *keyView) LeaseKeys(id int64) iter.Seq[*keyspace.Key] {
	return func(yield func(*keyspace.Key) bool) {
		v.tree.keys.leased(id)(func(e *entry) bool { return yield(e.key()) })
	}
}

func (v *keyView) Read(t *keyspace.Txn) (*keyspace.Result, error) {
	for op := range t.Ops() {
		if op.Kind != keyspace.Get && op.Kind != keyspace.Nested {
			return nil, ErrBadTransaction
		}
	}
	e := evaluation{draft: v.tree.draft(turn{}), view: v}
	return e.run(t)
}

func (v *keyView) Growth(t *keyspace.Txn) int64 { return max(v.growth(t.Then), v.growth(t.Else)) }

func (v *keyView) growth(ops []keyspace.Op) (sum int64) {
	for i := range ops {
		switch op := &ops[i]; op.Kind {
		case keyspace.Nested:
			sum += v.Growth(op.Txn)
		case keyspace.Grant:
			sum += fileSize(keyspace.LeasePath(op.Lease), len(op.Value))
		case keyspace.Put, keyspace.Restore:
			if old := v.Get(op.Key); old != nil {
				sum += int64(max(len(op.Value)-len(old.Value), 0))
			} else {
				path, _ := etcdfile.Path(op.Key)
				sum += fileSize(path, len(op.Value)) + keySize(&keyspace.Key{Key: op.Key})
			}
		}
	}
	return sum
}
