package store

import (
	"cmp"
	"errors"
	"slices"
	"strconv"

	"github.com/ha/doozerd/internal/keyspace"
	"github.com/ha/doozerd/internal/keyspace/etcdfile"
)

// errNoChange is in /ctl/err after a transaction of keys that had nothing to change. That makes a rev, as a failed guard
// does, so its answer is committed like that of any other mutation.
var errNoChange = errors.New("no key was changed")

// KeyResult returns the result of a transaction of keys. Only the event that Apply has returned for it has one. It is for
// the servers in this module.
func (e *Event) KeyResult() (*keyspace.Result, error) {
	if e.result != nil {
		return e.result, nil
	}
	return nil, e.Err
}

// evaluate returns the versions after s that an encoded transaction of keys makes. With errNoChange there is a result.
func (s *Snapshot) evaluate(now turn, mutation []byte) ([]*version, *keyspace.Result, error) {
	t, err := keyspace.DecodeTxn(open(mutation).content)
	if err != nil || s.keys == nil || len(mutation) > MaxBody {
		return nil, nil, ErrBadMutation // as earlier releases do
	}
	e := evaluation{draft: s.draft(now), mutation: mutation}
	result, err := e.run(t)
	switch {
	case err != nil:
		return nil, nil, err
	case len(e.versions) == 0:
		return nil, result, errNoChange
	}
	return e.finish(), result, nil
}

// An evaluation applies a transaction of keys.
type evaluation struct {
	draft
	mutation []byte
	view     keyspace.View // of the state before; nil until a Get needs it
}

func (e *evaluation) run(t *keyspace.Txn) (*keyspace.Result, error) {
	r := new(keyspace.Result)
	if err := e.txn(t, r); err != nil {
		return nil, err
	}
	return r, nil
}

func (e *evaluation) txn(t *keyspace.Txn, r *keyspace.Result) error {
	ops := t.Else
	if r.Succeeded = e.before.satisfies(t.If); r.Succeeded {
		ops = t.Then
	}
	r.Ops = make([]keyspace.Result, len(ops))
	e.versions, e.changes = slices.Grow(e.versions, len(ops)), slices.Grow(e.changes, len(ops))
	for i := range ops {
		if err := e.op(&ops[i], &r.Ops[i]); err != nil {
			return err
		}
		r.Ops[i].Revision = e.tree.keys.Revision
	}
	r.Revision = e.tree.keys.Revision
	return nil
}

func (s *Snapshot) satisfies(compares []keyspace.Compare) bool {
	for i := range compares {
		if !s.holds(&compares[i]) {
			return false
		}
	}
	return true
}

func (s *Snapshot) holds(c *keyspace.Compare) bool {
	if c.Target == keyspace.FileRev {
		return c.Relation.Holds(cmp.Compare(s.setOf(string(c.Key)).Rev, c.Number))
	}
	return c.HoldsIn(keySet{s.keys.byKey})
}

func (e *evaluation) op(op *keyspace.Op, r *keyspace.Result) error {
	switch op.Kind {
	case keyspace.Get:
		return e.get(op.Revision, r)
	case keyspace.Put, keyspace.Restore:
		return e.put(op, r)
	case keyspace.Delete:
		r.Prev = e.deleteKeys(slices.Collect(keySet{e.tree.keys.byKey}.files(op.Range)))
		return nil
	case keyspace.Nested:
		return e.txn(op.Txn, r)
	case keyspace.Grant, keyspace.Checkpoint:
		return e.writeLease(op)
	case keyspace.Revoke:
		return e.revoke(op.Lease, r)
	case keyspace.Compact:
		return e.compact(op.Revision)
	}
	if c := e.tree.keys.Counters; op.Revision > c.Revision { // Advance
		return e.setCounters(keyspace.Counters{Revision: op.Revision, Compacted: c.Compacted})
	}
	return nil
}

// get judges a revision by the agreed compaction, never by the history that this store happens to have.
func (e *evaluation) get(revision int64, r *keyspace.Result) error {
	switch c := e.before.keys.Counters; {
	case revision > c.Revision:
		return keyspace.ErrFuture
	case revision > 0 && revision < c.Compacted:
		return keyspace.ErrCompacted
	case revision <= 0 && len(e.changes) > 0:
		k := e.tree.keys
		e.indexRun = 0
		r.View = &keyView{keySet{k.byKey}, new(e.tree), keyHistory{since: k.Revision + 1}}
		return nil
	case e.view == nil:
		e.view = e.before.Keys()
	}
	r.View = e.view
	return nil
}

func (e *evaluation) put(op *keyspace.Op, r *keyspace.Result) error {
	if err := e.tree.checkLease(op.Lease); err != nil {
		return err
	}
	old := keySet{e.tree.keys.byKey}.Get(op.Key)
	if old == nil && (op.KeepValue || op.KeepLease) {
		return keyspace.ErrNoKey
	}
	path, ok := etcdfile.Path(op.Key)
	if !ok {
		return keyspace.ErrBadKey
	}
	name, value := keyAndValueToKeep(op, e.mutation)
	d := setting(path, value)
	k := new(e.nextKey(old, name, value))
	d.key = k
	d.isNewKey = true
	restoresValue := op.Kind == keyspace.Restore && op.Lease == 0 && old != nil // as a native set does
	keepsLease := op.KeepLease || restoresValue
	if k.Lease = op.Lease; keepsLease {
		k.Lease = old.Lease
	}
	if op.KeepValue {
		k.Value = old.Value
	} else if k.Value == nil {
		k.Value = []byte{} // only a missing file has no body
	}
	if old != nil {
		r.Prev = []*keyspace.Key{old}
	} else if op.Kind == keyspace.Restore && op.Revision > 0 {
		k.Created, k.Version = min(op.Revision, k.Modified), max(op.Version, 1)
	}
	d.Body, d.unbinds = k.Value, !keepsLease
	return e.changeKey(d, old)
}

// checkLease returns why no key can get a lease, or nil. 0 stands for none.
func (s *Snapshot) checkLease(id int64) error {
	if id == 0 {
		return nil
	}
	file := s.setOf(keyspace.LeasePath(id))
	if file.Rev == Missing {
		return keyspace.ErrNoLease
	}
	if s.find(SuspendedPath) == nil {
		return nil
	}
	if l, _ := leaseOf(file); l.TTL <= keyspace.ShortTTL {
		return keyspace.ErrSuspended
	}
	return nil
}

func (e *evaluation) writeLease(op *keyspace.Op) error {
	path, isGrant := keyspace.LeasePath(op.Lease), op.Kind == keyspace.Grant
	switch exists := e.tree.hasFile(path); {
	case isGrant && exists:
		return keyspace.ErrLeaseExists
	case !isGrant && !exists:
		return keyspace.ErrNoLease
	}
	if err := e.edit(setting(path, append([]byte{}, op.Value...))); err != nil || !isGrant {
		return err
	}
	return e.tree.checkLease(op.Lease)
}

func (e *evaluation) revoke(id int64, r *keyspace.Result) error {
	path := keyspace.LeasePath(id)
	if id == 0 || !e.tree.hasFile(path) {
		return keyspace.ErrNoLease
	}
	r.Prev = e.deleteKeys(slices.Collect(e.tree.keys.leased(id)))
	return e.edit(deleting(path))
}

func (e *evaluation) compact(revision int64) error {
	switch c := e.tree.keys.Counters; {
	case revision <= c.Compacted:
		return keyspace.ErrCompacted
	case revision > c.Revision:
		return keyspace.ErrFuture
	default:
		return e.setCounters(keyspace.Counters{Revision: c.Revision, Compacted: revision})
	}
}

func (e *evaluation) setCounters(c keyspace.Counters) error {
	if err := e.edit(setting(keyspace.CompactedPath, strconv.AppendInt(nil, c.Compacted, 10))); err != nil {
		return err
	}
	e.ownKeys().Counters, e.last().event.Key = c, c.Attrs()
	return nil
}
