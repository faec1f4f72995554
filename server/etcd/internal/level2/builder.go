package level2

import (
	"slices"

	"github.com/ha/doozerd/internal/keyspace/etcdfile"
	"github.com/ha/doozerd/store"
)

// A builder makes the transaction of the store.
type builder struct {
	tree         *store.Snapshot
	checks       store.Transaction
	changes      store.Transaction
	descriptions []described
	absent       bool // a key did not exist
	moved        bool // a key gets its other name
}

// A described is a key's description that cannot be encoded yet, because it must record how many changes follow in the transaction.
type described struct {
	description
	index int // of the file of the description in changes
}

// transaction returns the transaction of the store. It fails if a key was written since the plan was made.
func (p *Plan) transaction() store.Transaction {
	t := p.build(p.writes)
	if len(t) > store.MaxChanges {
		// One change less is needed if the last one writes the first value of its key, which has no description then.
		isNew := func(w write) bool { return w.old == nil }
		isOld := func(w write) bool { return w.old != nil }
		t = p.build(slices.Concat(slices.DeleteFunc(slices.Clone(p.writes), isNew), slices.DeleteFunc(slices.Clone(p.writes), isOld)))
	}
	return t
}

func (p *Plan) build(writes []write) store.Transaction {
	b := builder{tree: p.view.Tree, changes: make(store.Transaction, 0, 2*len(writes))}
	for key := range p.read {
		if !p.written[key] {
			b.check([]byte(key))
		}
	}
	for i, w := range writes {
		if w.isDelete {
			b.delete(etcdfile.Name(w.key), "")
		} else {
			b.put(w, i == len(writes)-1)
		}
	}
	for _, d := range b.descriptions {
		d.behind = int64(len(b.changes) - d.index - 2)
		b.changes[d.index].Body = d.text()
	}
	t := slices.Insert(b.changes, 0, b.checks...)
	// A key that did not exist could have come and got its other name since, where no guard looks.
	if !b.moved && !b.absent {
		return t
	}
	op := store.Check
	if b.moved {
		op = store.Set
	}
	return slices.Insert(t, 0, guarded(op, movedPath, b.revOf(movedPath)))
}

// guarded returns a change that fails unless the file has exactly this rev, or does not exist if rev is 0.
func guarded(op store.Op, path string, rev int64) store.Change {
	return store.Change{Op: op, Path: path, Guard: rev, Exact: rev > 0}
}

// revOf returns the rev of a file, or 0 if there is none.
func (b *builder) revOf(path string) int64 {
	_, rev, _ := b.tree.Get(path)
	return rev
}

// check checks that nobody has written the key.
func (b *builder) check(key []byte) {
	first := etcdfile.Name(key)
	revs := [2]int64{b.revOf(etcdfile.Dir + first), b.revOf(etcdfile.Dir + first + etcdfile.OtherName)}
	b.checks = append(b.checks, guarded(store.Check, etcdfile.Dir+first, revs[0]))
	if revs[1] > 0 {
		b.checks = append(b.checks, guarded(store.Check, etcdfile.Dir+first+etcdfile.OtherName, revs[1]))
	}
	b.absent = b.absent || revs == [2]int64{}
}

// delete deletes the files of a key, except those with the name kept.
func (b *builder) delete(first, kept string) {
	names := slices.DeleteFunc([]string{first, first + etcdfile.OtherName}, func(name string) bool { return name == kept })
	for _, name := range names {
		if b.revOf(descriptionDir+name) > 0 {
			b.changes = append(b.changes, store.Change{Op: store.Del, Path: descriptionDir + name, Guard: store.Clobber})
		}
	}
	for _, name := range names {
		switch rev := b.revOf(etcdfile.Dir + name); {
		case rev > 0:
			b.changes = append(b.changes, guarded(store.Del, etcdfile.Dir+name, rev))
		case name == first:
			b.checks = append(b.checks, guarded(store.Check, etcdfile.Dir+name, 0))
		}
	}
}

func (b *builder) put(w write, last bool) {
	first := etcdfile.Name(w.key)
	name, rev, session := first, store.Missing, "" // of the file of the value
	d := description{version: 1}
	if w.old != nil {
		old := w.old.asKey()
		name, rev, session = w.old.name, w.old.rev, w.old.session
		d.created, d.version = old.Created, old.Version+1
	} else {
		b.absent = true
	}
	if w.session == "" && (session != "" || b.tree.SessionOf(descriptionDir+name) != "") {
		b.moved = true
		if name == first {
			name += etcdfile.OtherName
		} else {
			name = first
		}
		rev = b.revOf(etcdfile.Dir + name)
	}
	b.delete(first, name)
	if d.version > 1 || !last || b.revOf(descriptionDir+name) > 0 {
		b.descriptions = append(b.descriptions, described{d, len(b.changes)})
		b.changes = append(b.changes, store.Change{Op: store.Set, Path: descriptionDir + name, Guard: store.Clobber, Session: w.session})
	}
	c := guarded(store.Set, etcdfile.Dir+name, rev)
	c.Body, c.Session = w.value, w.session
	b.changes = append(b.changes, c)
}
