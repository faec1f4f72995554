package store

import (
	"bytes"
	"slices"
	"strings"

	"github.com/ha/doozerd/internal/keyspace"
	"github.com/ha/doozerd/internal/keyspace/etcdfile"
)

// A draft collects the changes of one mutation that is a run of its own. Nothing that others can see changes before finish.
type draft struct {
	before   *Snapshot
	tree     Snapshot // after the changes so far
	now      turn
	indexRun int64 // for the indexes of keys: that of now, or 0 once a read has got the changed ones
	versions []*version
	changes  []keyspace.Change
	lastRev  int64           // of the mutation of a native client; otherwise 0
	deleted  *keyspace.Attrs // of all deletes of keys
}

func (s *Snapshot) draft(now turn) draft {
	return draft{before: s, tree: *s, now: now, indexRun: now.run}
}

// edit applies a change to the files alone, and adds its version.
func (w *draft) edit(d *edit) error {
	d.rev, d.turn = w.tree.rev+1, w.now
	root := d.rebind(d.apply(w.tree.root))
	if d.err != nil || d.Op == Check {
		return d.err
	}
	v := newVersion(d, root, &w.tree)
	w.tree, w.versions = v.snapshot, append(w.versions, &v)
	return nil
}

func setting(path string, body []byte) *edit {
	return &edit{Mutation: Mutation{Op: Set, Path: path, Guard: Clobber, Body: body}}
}

func deleting(path string) *edit {
	return &edit{Mutation: Mutation{Op: Del, Path: path, Guard: Clobber}}
}

func (w *draft) last() *version { return w.versions[len(w.versions)-1] }

// finish returns the versions. Each shows the result of all changes.
func (w *draft) finish() []*version {
	if len(w.changes) > 0 {
		w.tree.keys.log.add(w.changes, w.tree.keys)
	}
	for i, v := range w.versions {
		v.snapshot = w.tree
		v.snapshot.rev, v.event.More = v.event.Rev, i+1 < len(w.versions)
	}
	return w.versions
}

// change applies the change of a native client. On the file of a key, a set is a put that keeps the lease, unless it
// binds the file to a session.
func (w *draft) change(d *edit) error {
	if w.tree.keys == nil || d.Op == Check {
		return w.edit(d)
	}
	name, isKey := etcdfile.KeyOf(d.Path)
	if !isKey {
		return w.edit(d)
	}
	old := keySet{w.tree.keys.byKey}.Get(name)
	if d.Op == Set {
		d.key = new(w.nextKey(old, name, d.Body))
		d.isNewKey = true
		if old != nil && d.Session == "" {
			d.key.Lease = old.Lease
		}
	}
	return w.changeKey(d, old)
}

// revision returns the revision of the changes of keys. After a native write it is the rev that the client is told, as at
// level 2, unless an import has moved the counter past the revs.
func (w *draft) revision() int64 { return max(w.before.keys.Revision+1, w.lastRev) }

// nextKey returns the version after old, which may be nil. That version has no lease.
func (w *draft) nextKey(old *keyspace.Key, name, value []byte) keyspace.Key {
	k := keyspace.Key{Key: name, Value: value}
	k.Attrs = keyspace.Attrs{Created: w.revision(), Modified: w.revision(), Version: 1}
	if old != nil {
		k.Created = old.Created
		k.Version = old.Version + 1
	}
	return k
}

// keyAndValueToKeep is bodyToKeep for a put. Both share one allocation, because the garbage collector visits each one.
func keyAndValueToKeep(op *keyspace.Op, mutation []byte) (key, value []byte) {
	if isPackable(op.Key, op.Value) && !op.KeepValue {
		return op.Key, op.Value // newKeyFile copies them
	}
	if len(op.Value) == 0 || isMostOf(mutation, op.Value) {
		return bytes.Clone(op.Key), bodyToKeep(op.Value, mutation)
	}
	both := slices.Concat(op.Key, op.Value)
	return both[:len(op.Key):len(op.Key)], both[len(op.Key):]
}

// ownKeys returns the state of the keys for a change. It is a copy if the former version or a read has the present one.
func (w *draft) ownKeys() *keyState {
	if w.tree.keys == w.before.keys || w.indexRun == 0 {
		w.tree.keys = new(*w.tree.keys)
	}
	return w.tree.keys
}

// changeKey applies d, which replaces the key old by d.key. Each may be nil.
func (w *draft) changeKey(d *edit, old *keyspace.Key) error {
	if err := w.edit(d); err != nil || old == d.key {
		return err
	}
	k, v, name := w.ownKeys(), w.last(), string(w.record(old, d.key).Key())
	byKey, namesCost := k.byKey.edit(w.indexRun, name, func(*entry) *entry { return d.made })
	k.byKey = byKey
	k.Revision = w.revision()
	v.garbage += byKey.copyCost() + namesCost
	if from, to := leaseIn(old), leaseIn(d.key); from != 0 || to != 0 {
		if from != 0 && from != to {
			k.byLease = k.byLease.with(w.indexRun, leasedName(from, old.Key), nil)
		}
		if to != 0 {
			k.byLease = k.byLease.with(w.indexRun, leasedName(to, d.key.Key), d.made)
		}
		v.garbage += k.byLease.copyCost() + int64(min(k.byLease.entryCount, fanout)*len(name))
	}
	return nil
}

func leaseIn(k *keyspace.Key) int64 {
	if k == nil {
		return 0
	}
	return k.Lease
}

// record notes that the last version has changed a key.
func (w *draft) record(before, after *keyspace.Key) keyspace.Change {
	if after == nil {
		if w.deleted == nil {
			w.deleted = &keyspace.Attrs{Modified: w.revision()}
		}
		w.last().event.Key = w.deleted
	}
	c := keyspace.Change{Revision: w.revision(), Before: before, After: after}
	w.changes = append(w.changes, c)
	return c
}

// minBulk is the number of keys from which it pays to delete them together.
const minBulk = 8

// deleteKeys deletes these files, which are in the order of their keys, and returns the keys.
func (w *draft) deleteKeys(files []*entry) []*keyspace.Key {
	keys := make([]*keyspace.Key, len(files))
	for i, e := range files {
		keys[i] = e.key()
	}
	w.versions, w.changes = slices.Grow(w.versions, len(keys)), slices.Grow(w.changes, len(keys))
	rest := keys
	if last := len(files) - 1; last >= minBulk { // an ordinary delete follows, which removes empty directories
		w.deleteInBulk(files[:last])
		rest = keys[last:]
	}
	for _, k := range rest {
		must(w.changeKey(deleting(pathOf(k)), k))
	}
	return keys
}

// deleteInBulk copies each node once at most.
func (w *draft) deleteInBulk(files []*entry) {
	names, keys := make([]string, len(files)), make([][]byte, len(files))
	var leased []string
	var block []version
	for i, e := range files {
		k := e.key()
		path := pathOf(k)
		if names[i], keys[i] = path[len(etcdfile.Dir):], k.Key; k.Lease != 0 {
			leased = append(leased, leasedName(k.Lease, k.Key))
		}
		if len(block) == 0 {
			block = make([]version, min(maxRun, len(files)-i))
		}
		d := edit{Mutation: Mutation{Op: Del, Path: path}, before: e.session(), rev: w.tree.rev + 1, turn: w.now}
		d.discard(e)
		block[0] = newVersion(&d, d.rebind(w.tree.root), &w.tree)
		w.tree, w.versions, block = block[0].snapshot, append(w.versions, &block[0]), block[1:]
		w.record(k, nil)
	}
	slices.Sort(names)
	slices.Sort(leased)
	k := w.ownKeys()
	k.byKey, k.byLease = removeAll(k.byKey, keys), removeAll(k.byLease, leased)
	w.tree.root = w.tree.root.withoutFiles(etcdfile.Dir[1:], names)
}

// withoutFiles returns e without these sorted files of the directory dir, which is relative and ends with a slash.
func (e *entry) withoutFiles(dir string, names []string) *entry {
	if dir == "" {
		return &entry{rev: Dir, sub: removeAll(e.sub, names)}
	}
	name, below, _ := strings.Cut(dir, "/")
	return &entry{rev: Dir, sub: e.sub.with(0, name, e.sub.get(name).withoutFiles(below, names))}
}

// must checks the result of a change that cannot fail.
func must(err error) {
	if err != nil {
		panic("store: broken: a change that is known to succeed has failed: " + err.Error())
	}
}
