package level2

import (
	"bytes"
	"errors"
	"maps"
	"slices"
	"strconv"

	"github.com/ha/doozerd/internal/keyspace"
	"github.com/ha/doozerd/store"
)

// ErrNeedsLevel3 reports a transaction that this package cannot make atomic, or cannot store.
var ErrNeedsLevel3 = errors.New("the transaction needs level 3")

// A Plan is what a transaction does, given one version of the tree.
type Plan struct {
	// Changes are to be proposed, if there are any. They fail if a key was written since the plan was made.
	Changes store.Transaction

	view      View
	result    keyspace.Result
	read      map[string]bool // the keys that have decided something
	readRange bool            // a range has, which no guard can protect
	writes    []write
	written   map[string]bool // their keys

	hasGets       bool
	before, after *store.Snapshot // the transaction
}

// A write sets or deletes a key.
type write struct {
	key, value []byte
	old        *file
	session    string
	isDelete   bool
}

// Plan evaluates a transaction of keys, or a compaction. The error is ErrNeedsLevel3, or one of package keyspace.
func (v View) Plan(t *keyspace.Txn) (*Plan, error) {
	p := &Plan{view: v, read: map[string]bool{}, written: map[string]bool{}, before: v.Tree, after: v.Tree}
	if err := p.add(t, &p.result); err != nil || len(p.writes) == 0 {
		return p, err
	}
	if p.Changes = p.transaction(); p.readRange || p.Changes.Validate() != nil {
		return p, ErrNeedsLevel3
	}
	return p, nil
}

// Result returns the result, given the last rev of Changes, or that of the tree if there are none. The error is
// store.ErrTooLate.
func (p *Plan) Result(last int64) (_ *keyspace.Result, err error) {
	if p.hasGets && len(p.Changes) > 0 { // other transactions may have come between the plan and this one
		first := last + 1
		for _, c := range p.Changes {
			if c.Op != store.Check {
				first--
			}
		}
		p.before, p.after, err = around(p.view.Store, first, last)
	}
	setRevision(&p.result, last)
	return &p.result, err
}

func setRevision(r *keyspace.Result, revision int64) {
	r.Revision = revision
	for i := range r.Ops {
		setRevision(&r.Ops[i], revision)
	}
}

func (p *Plan) add(t *keyspace.Txn, r *keyspace.Result) (err error) {
	ops := t.Else
	if r.Succeeded = !slices.ContainsFunc(t.If, p.fails); r.Succeeded {
		ops = t.Then
	}
	r.Ops = make([]keyspace.Result, len(ops))
	for i := 0; i < len(ops) && err == nil; i++ {
		switch op, result := &ops[i], &r.Ops[i]; op.Kind {
		case keyspace.Get:
			g := get{plan: p, written: maps.Clone(p.written)}
			g.past, err = p.view.treeFor(op.Revision)
			result.View, p.hasGets = g, true
		case keyspace.Put:
			result.Prev, err = p.put(op)
		case keyspace.Delete:
			result.Prev = p.delete(op.Range)
		case keyspace.Nested:
			err = p.add(op.Txn, result)
		case keyspace.Compact:
			err = p.compact(op.Revision)
		default:
			err = ErrNeedsLevel3
		}
	}
	return err
}

func (p *Plan) fails(c keyspace.Compare) bool {
	p.read[string(c.Key)], p.readRange = true, p.readRange || !c.IsKey()
	return !c.HoldsIn(listing(list(p.view.Tree, c.Range)))
}

func (p *Plan) write(w write) {
	p.written[string(w.key)] = true
	p.writes = append(p.writes, w)
}

func (p *Plan) put(op *keyspace.Op) (prev []*keyspace.Key, err error) {
	w := write{key: op.Key, value: op.Value, old: find(p.view.Tree, op.Key), session: SessionOf(op.Lease)}
	switch {
	case w.old != nil:
		prev = append(prev, w.old.asKey())
	case op.KeepValue || op.KeepLease:
		return nil, keyspace.ErrNoKey
	}
	if op.KeepValue {
		w.value = w.old.value
	}
	if op.KeepLease {
		w.session = w.old.session
	}
	p.write(w)
	return prev, nil
}

func (p *Plan) delete(r keyspace.Range) (prev []*keyspace.Key) {
	if r.IsKey() {
		p.read[string(r.Key)] = true
	}
	for _, f := range list(p.view.Tree, r) {
		if !p.written[string(f.key)] { // by another delete
			p.write(write{key: f.key, old: f, isDelete: true})
			prev = append(prev, f.asKey())
		}
	}
	return prev
}

// compact makes reads of earlier revisions fail. It frees no memory: the store forgets old revs by itself.
func (p *Plan) compact(revision int64) error {
	before, rev := compacted(p.view.Tree)
	switch {
	case revision <= before:
		return keyspace.ErrCompacted
	case revision > p.view.Revision():
		return keyspace.ErrFuture
	}
	p.Changes = store.Transaction{guarded(store.Set, compactedPath, rev)}
	p.Changes[0].Body = strconv.AppendInt(nil, revision, 10)
	return nil
}

// A get sees the tree just before its transaction, and the keys that this has written so far. If it saw the tree of the
// plan, it could miss a write that came between, and a lock would have two holders.
type get struct {
	plan    *Plan
	written map[string]bool
	past    *store.Snapshot // at the revision of the operation
}

// At returns the keys of r.
func (g get) At(revision int64, r keyspace.Range) (keyspace.Set, error) {
	if revision > 0 {
		return listing(list(g.past, r)), nil
	}
	files := slices.DeleteFunc(list(g.plan.before, r), func(f *file) bool { return g.written[string(f.key)] })
	for key := range g.written {
		if f := find(g.plan.after, []byte(key)); f != nil && r.Has(f.key) {
			files = append(files, f)
		}
	}
	slices.SortFunc(files, func(a, b *file) int { return bytes.Compare(a.key, b.key) })
	return listing(files), nil
}
