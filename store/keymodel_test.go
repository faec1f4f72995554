package store

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/keyspace"
	"github.com/ha/doozerd/internal/keyspace/etcdfile"
	"github.com/ha/doozerd/internal/test/threshold"
)

// A modelKey is a key in plain values. Its Version is 0 if it is missing.
type modelKey struct {
	key, value string
	keyspace.Attrs
}

func plainKey(k *keyspace.Key) modelKey {
	if k == nil {
		return modelKey{}
	}
	return modelKey{string(k.Key), string(k.Value), k.Attrs}
}

func plainKeys(keys []*keyspace.Key) (plain []modelKey) {
	for _, k := range keys {
		plain = append(plain, plainKey(k))
	}
	return plain
}

type modelChange struct {
	revision      int64
	before, after modelKey
}

// A keyModel does with maps and loops what the store does with keys.
type keyModel struct {
	keys                map[string]modelKey
	leases              map[int64]bool
	changes             []modelChange
	revision, compacted int64
}

type modelResult struct {
	succeeded bool
	revision  int64
	keys      []modelKey // that were read or replaced
	ops       []modelResult
}

func (m keyModel) at(revision int64, r keyspace.Range) (found []modelKey) {
	keys := maps.Clone(m.keys)
	for _, c := range slices.Backward(m.changes) {
		if revision > 0 && c.revision > revision {
			keys[cmp.Or(c.before.key, c.after.key)] = c.before
		}
	}
	from, end := string(r.Key), string(r.End)
	for name, k := range keys {
		if k.Version > 0 && (name == from && end == "" || name >= from && (end == "\x00" || name < end)) {
			found = append(found, k)
		}
	}
	slices.SortFunc(found, func(a, b modelKey) int { return cmp.Compare(a.key, b.key) })
	return found
}

func (m keyModel) fails(c keyspace.Compare) bool {
	keys := m.at(0, c.Range)
	if len(keys) == 0 {
		keys = []modelKey{{}}
	}
	return slices.ContainsFunc(keys, func(k modelKey) bool {
		order := cmp.Compare([]int64{k.Version, k.Created, k.Modified, 0, k.Lease}[c.Target], c.Number)
		if c.Target == keyspace.Value {
			order = cmp.Compare(k.value, string(c.Value))
		}
		return c.Target == keyspace.Value && k.Version == 0 || []bool{order != 0, order <= 0, order >= 0, order == 0}[c.Relation]
	})
}

func (m *keyModel) put(revision int64, key, value string, lease int64) {
	old := m.keys[key]
	m.keys[key] = modelKey{key, value, keyspace.Attrs{Created: cmp.Or(old.Created, revision), Modified: revision, Version: old.Version + 1, Lease: lease}}
	m.revision, m.changes = revision, append(m.changes, modelChange{revision, old, m.keys[key]})
}

func (m *keyModel) delete(revision int64, keys []modelKey) []modelKey {
	for _, k := range keys {
		delete(m.keys, k.key)
		m.revision, m.changes = revision, append(m.changes, modelChange{revision: revision, before: k})
	}
	return keys
}

func (m keyModel) leased(id int64) (keys []modelKey) {
	for _, k := range m.at(0, keyspace.Everything()) {
		if k.Lease == id {
			keys = append(keys, k)
		}
	}
	return keys
}

func (m *keyModel) txn(before keyModel, t *keyspace.Txn) (r modelResult, err error) {
	ops := t.Else
	if r.succeeded = !slices.ContainsFunc(t.If, before.fails); r.succeeded {
		ops = t.Then
	}
	for _, op := range ops {
		one, err := m.op(before, op)
		if err != nil {
			return r, err
		}
		one.revision = m.revision
		r.ops = append(r.ops, one)
	}
	r.revision = m.revision
	return r, nil
}

func (m *keyModel) op(before keyModel, op keyspace.Op) (r modelResult, err error) {
	old, next := m.keys[string(op.Key)], before.revision+1
	switch {
	case op.Kind == keyspace.Nested:
		return m.txn(before, op.Txn)
	case op.Kind == keyspace.Advance:
		m.revision = max(m.revision, op.Revision)
	case op.Revision > before.revision:
		err = keyspace.ErrFuture
	case op.Revision > 0 && op.Revision < m.compacted, op.Kind == keyspace.Compact && op.Revision <= m.compacted:
		err = keyspace.ErrCompacted
	case op.Kind == keyspace.Compact:
		m.compacted = op.Revision
	case op.Kind == keyspace.Get:
		r.keys = m.at(op.Revision, op.Range)
	case op.Kind == keyspace.Delete:
		r.keys = m.delete(next, m.at(0, op.Range))
	case op.Kind == keyspace.Grant && m.leases[op.Lease]:
		err = keyspace.ErrLeaseExists
	case op.Kind == keyspace.Grant:
		m.leases[op.Lease] = true
	case op.Lease != 0 && !m.leases[op.Lease]:
		err = keyspace.ErrNoLease
	case op.Kind == keyspace.Revoke:
		delete(m.leases, op.Lease)
		r.keys = m.delete(next, m.leased(op.Lease))
	case (op.KeepLease || op.KeepValue) && old.Version == 0:
		err = keyspace.ErrNoKey
	default:
		if op.KeepLease {
			op.Lease = old.Lease
		}
		if op.KeepValue {
			op.Value = []byte(old.value)
		}
		if m.put(next, string(op.Key), string(op.Value), op.Lease); old.Version > 0 {
			r.keys = []modelKey{old}
		}
	}
	return r, err
}

// A keyPair gives the same mutations to a store and to the model.
type keyPair struct {
	t      *testing.T
	choose func(n int) int
	store  *Store
	model  keyModel

	crossed threshold.Record // may be nil
}

func newKeyPair(t *testing.T, choose func(n int) int) *keyPair {
	return &keyPair{t, choose, keyStore(), keyModel{keys: map[string]modelKey{}, leases: map[int64]bool{}, revision: 1}, nil}
}

// key returns one of 155 keys, or rarely one that needs a compact name. Their files have another order.
func (p *keyPair) key() (key []byte) {
	for range 1 + min(p.choose(6), 2) {
		key = append(key, "\x00/0a\xff"[p.choose(5)])
	}
	if p.choose(200) == 1 {
		key = append(key, strings.Repeat(" ", MaxPath/3)...)
	}
	return key
}

func (p *keyPair) keys() keyspace.Range {
	return keyspace.Range{Key: p.key(), End: [][]byte{nil, nil, {0}, p.key()}[p.choose(4)]}
}

func (p *keyPair) value() []byte {
	return []byte(strings.Repeat("v", []int{0, 1, 2, 0, 1, 2, maxPacked - 2, 5 * maxPacked}[p.choose(8)]))
}

func (p *keyPair) lease() int64    { return []int64{1, 2, -1}[p.choose(3)] }
func (p *keyPair) revision() int64 { return max(p.model.revision+1-int64(p.choose(60)), 1) }

func (p *keyPair) txn(depth int) *keyspace.Txn {
	t := new(keyspace.Txn)
	for range p.choose(3) {
		c := keyspace.Compare{Range: p.keys(), Target: keyspace.Target(p.choose(5)), Relation: keyspace.Relation(p.choose(4)), Value: p.value()}
		c.Number = []int64{0, 1, 2, p.revision()}[p.choose(4)]
		t.If = append(t.If, c)
	}
	for range p.choose(4) {
		t.Then, t.Else = append(t.Then, p.op(depth)), append(t.Else, p.op(depth))
	}
	return t
}

func (p *keyPair) op(depth int) keyspace.Op {
	op := keyspace.Op{Kind: keyspace.Put, Range: keyspace.Range{Key: p.key()}, Value: p.value()}
	switch n := p.choose(12); {
	case n < 2:
		return keyspace.Op{Kind: keyspace.Get, Range: p.keys(), Revision: int64(n) * p.revision()}
	case n == 2:
		return keyspace.Op{Kind: keyspace.Delete, Range: p.keys()}
	case n == 3 && depth < 2:
		return keyspace.Op{Kind: keyspace.Nested, Txn: p.txn(depth + 1)}
	case n == 4:
		op.KeepValue, op.KeepLease = p.choose(2) == 0, p.choose(2) == 0
	case n == 5:
		op.Lease = p.lease()
	}
	return op
}

func (p *keyPair) apply(t *keyspace.Txn) {
	next := p.model
	next.keys, next.leases = maps.Clone(next.keys), maps.Clone(next.leases)
	want, wantErr := next.txn(p.model, t)
	got, err := do(p.store, t)
	if assert.Equal(p.t, wantErr, err); err == nil {
		p.model = next
		assert.Equal(p.t, want, p.plain(keyspace.Op{Txn: t}, got))
	}
}

func (p *keyPair) plain(op keyspace.Op, r *keyspace.Result) modelResult {
	plain := modelResult{succeeded: r.Succeeded, revision: r.Revision, keys: plainKeys(r.Prev)}
	p.crossed.Note("minBulk", len(r.Prev) > minBulk)
	if op.Kind == keyspace.Get {
		plain.keys = keysAt(p.t, r.View, op.Revision, op.Range)
	}
	for i := range r.Ops {
		ops := op.Txn.Else
		if r.Succeeded {
			ops = op.Txn.Then
		}
		plain.ops = append(plain.ops, p.plain(ops[i], &r.Ops[i]))
	}
	return plain
}

func (p *keyPair) step() {
	switch n := p.choose(40); {
	case n == 0:
		p.apply(keyspace.Do(keyspace.Op{Kind: keyspace.Compact, Revision: p.revision()}))
	case n == 1:
		p.apply(keyspace.Do(keyspace.Op{Kind: keyspace.Advance, Revision: p.revision() + 30}))
	case n == 2:
		p.apply(keyspace.Do(keyspace.Op{Kind: keyspace.Revoke, Lease: p.lease()}))
	case n < 6:
		ttl := keyspace.ShortTTL + int64(p.choose(2))
		p.crossed.Note("ShortTTL", ttl > keyspace.ShortTTL)
		p.apply(keyspace.Do(keyspace.Lease{ID: p.lease(), TTL: ttl}.Op(keyspace.Grant)))
	case n == 6:
		p.store = installed(p.t, carriedWithKeys(p.t, p.store, 1+p.choose(2000)))
	case n == 7:
		p.native()
	case n < 14:
		t, lease := keyspace.Do(), int64(p.choose(3))
		count := 40
		if p.choose(20) == 1 {
			count = maxSmallTransaction + 1
		}
		for range count {
			t.Then = append(t.Then, keyspace.Op{Kind: keyspace.Put, Range: keyspace.Range{Key: p.key()}, Lease: lease})
		}
		p.apply(t)
	default:
		p.apply(p.txn(0))
	}
}

func (p *keyPair) native() {
	key, m := p.key(), &p.model
	if path, _ := etcdfile.Path(key); p.choose(2) == 0 {
		m.put(max(m.revision+1, set(p.store, path, Clobber, "n").Rev), string(key), "n", m.keys[string(key)].Lease)
	} else {
		m.delete(max(m.revision+1, del(p.store, path, Clobber).Rev), m.at(0, keyspace.Range{Key: key}))
	}
}

func (p *keyPair) compare() {
	v, m := checked(p.t, p.store).Snapshot().Keys(), p.model
	assert.Equal(p.t, []int64{m.revision, m.compacted}, []int64{v.Revision(), v.Compacted()})
	assert.Equal(p.t, m.at(0, keyspace.Everything()), keysAt(p.t, v, 0, keyspace.Everything()))
	revision, r, lease := m.compacted, p.keys(), p.lease()
	if len(m.changes) > 0 {
		revision = max(revision, m.changes[p.choose(len(m.changes))].revision-int64(p.choose(2)))
	}
	assert.Equal(p.t, m.at(revision, r), keysAt(p.t, v, revision, r), revision)
	assert.Equal(p.t, m.leased(lease), plainKeys(slices.Collect(v.LeaseKeys(lease))))
	assert.Equal(p.t, len(m.leases), len(slices.Collect(v.Leases())))
	want := slices.DeleteFunc(slices.Clone(m.changes), func(c modelChange) bool { return c.revision < revision })
	assert.T(p.t, slices.Equal(want, changesFrom(p.t, v, revision)), revision)
	p.noteThresholds()
}

func (p *keyPair) noteThresholds() {
	k := p.store.Snapshot().keys
	p.crossed.Note("fanout", !k.byKey.isLeaf())
	p.crossed.Note("minIndexDistance", len(k.log.history.indexes) > 0)
	p.crossed.Note("fewChanges", k.log.recent.Load() != nil)
	p.crossed.Note("maxSmallTransaction", p.store.history().overflow.Load() != nil)
	if k.Compacted > 0 {
		p.crossed.Note("droppedShare", k.log.dropped == 0)
	}
	for _, key := range p.model.keys {
		p.crossed.Note("maxPacked", len(key.key)+len(key.value) > maxPacked)
		p.crossed.Note("compactFrom", len(key.key) > MaxPath/3)
	}
}

func TestKeysAgainstModel(t *testing.T) {
	crossed := threshold.Require(t, "fanout", "minIndexDistance", "fewChanges", "maxSmallTransaction", "droppedShare", "maxPacked",
		"compactFrom", "minBulk", "ShortTTL")
	for seed := range uint64(8) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			p := newKeyPair(t, rand.New(rand.NewPCG(seed, 4)).IntN)
			p.crossed = crossed
			for range 250 {
				p.step()
				p.compare()
			}
		})
	}
}

func FuzzKeysAgainstModel(f *testing.F) {
	f.Add([]byte("\x03\x00\x09\x01the quick brown fox jumps over the lazy dog\x06\x02\x00"))
	f.Fuzz(func(t *testing.T, choices []byte) {
		p := newKeyPair(t, func(n int) (choice int) {
			if len(choices) > 0 {
				choice, choices = int(choices[0])%n, choices[1:]
			}
			return choice
		})
		for len(choices) > 0 {
			p.step()
			p.compare()
		}
	})
}
