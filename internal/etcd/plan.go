package etcd

import (
	"bytes"
	"cmp"
	"maps"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/ha/doozerd/internal/etcd/etcdfile"
	"github.com/ha/doozerd/store"
)

// A plan is what a transaction of etcd does, given one version of the tree.
type plan struct {
	store   *store.Store // for ranges at a revision
	tree    *store.Snapshot
	read    map[string]bool // the keys that have decided something
	writes  []write
	written map[string]bool // their keys

	// reads complete the answers of operations that read, given the trees before and after the transaction.
	reads []func(before, after *store.Snapshot) error
	size  int // of these answers
}

// A write sets a key, or deletes it if put is nil.
type write struct {
	key     []byte
	old     *file
	put     *pb.PutRequest
	session string
}

func newPlan(s *store.Store) *plan {
	return &plan{store: s, tree: s.Snapshot(), read: map[string]bool{}, written: map[string]bool{}}
}

// find returns the file of a key. The transaction will fail if another write comes first.
func (p *plan) find(key []byte) *file {
	p.read[string(key)] = true
	return find(p.tree, key)
}

// holds reports whether the result of a comparison is true. All of them refer to the tree before the transaction.
func (p *plan) holds(c *pb.Compare) bool {
	kv := p.find(c.Key).keyValue()
	var order int
	switch c.Target {
	case pb.Compare_VALUE:
		if kv == nil {
			return false
		}
		order = bytes.Compare(kv.Value, c.GetValue())
	case pb.Compare_CREATE:
		order = cmp.Compare(kv.GetCreateRevision(), c.GetCreateRevision())
	case pb.Compare_MOD:
		order = cmp.Compare(kv.GetModRevision(), c.GetModRevision())
	case pb.Compare_VERSION:
		order = cmp.Compare(kv.GetVersion(), c.GetVersion())
	case pb.Compare_LEASE:
		order = cmp.Compare(kv.GetLease(), c.GetLease())
	}
	switch c.Result {
	case pb.Compare_EQUAL:
		return order == 0
	case pb.Compare_NOT_EQUAL:
		return order != 0
	case pb.Compare_GREATER:
		return order > 0
	case pb.Compare_LESS:
		return order < 0
	}
	return true
}

// add adds what r does, and returns its answer, which the reads complete.
func (p *plan) add(r *pb.TxnRequest) (*pb.TxnResponse, error) {
	resp := &pb.TxnResponse{Succeeded: true}
	for _, c := range r.Compare {
		if resp.Succeeded = p.holds(c); !resp.Succeeded {
			break
		}
	}
	operations := r.Success
	if !resp.Succeeded {
		operations = r.Failure
	}
	for _, op := range operations {
		answer, err := p.operation(op)
		if err != nil {
			return nil, err
		}
		resp.Responses = append(resp.Responses, answer)
	}
	return resp, nil
}

func (p *plan) operation(op *pb.RequestOp) (*pb.ResponseOp, error) {
	switch op := op.Request.(type) {
	case *pb.RequestOp_RequestRange:
		answer := new(pb.ResponseOp_ResponseRange)
		return &pb.ResponseOp{Response: answer}, p.addRange(op.RequestRange, answer)
	case *pb.RequestOp_RequestPut:
		resp, err := p.put(op.RequestPut)
		return &pb.ResponseOp{Response: &pb.ResponseOp_ResponsePut{ResponsePut: resp}}, err
	case *pb.RequestOp_RequestDeleteRange:
		return &pb.ResponseOp{Response: &pb.ResponseOp_ResponseDeleteRange{ResponseDeleteRange: p.delete(op.RequestDeleteRange)}}, nil
	case *pb.RequestOp_RequestTxn:
		resp, err := p.add(op.RequestTxn)
		return &pb.ResponseOp{Response: &pb.ResponseOp_ResponseTxn{ResponseTxn: resp}}, err
	}
	return new(pb.ResponseOp), nil
}

// addRange reads when the transaction has its revs. Read earlier, a lock had two holders: the answer would lack a write that came
// between, and its header would say that it has it.
//
// A range at a revision sees no write of the transaction. If that revision is not available, nothing is written.
func (p *plan) addRange(r *pb.RangeRequest, answer *pb.ResponseOp_ResponseRange) error {
	past, err := treeFor(p.store, p.tree, r.Revision)
	if err != nil {
		return err
	}
	written := maps.Clone(p.written)
	p.reads = append(p.reads, func(before, after *store.Snapshot) error {
		v := view{before, after, written}
		if r.Revision > 0 {
			v = view{before: past}
		}
		answer.ResponseRange = answerRange(r, v.list(interval{r.Key, r.RangeEnd}))
		if p.size += sizeOfKeys(answer.ResponseRange.Kvs...); p.size > maxAnswer {
			return errAnswerTooLarge
		}
		return nil
	})
	return nil
}

func (p *plan) write(w write) {
	p.written[string(w.key)] = true
	p.writes = append(p.writes, w)
}

func (p *plan) put(r *pb.PutRequest) (*pb.PutResponse, error) {
	old := find(p.tree, r.Key) // the guard of the write is its check
	w := write{key: r.Key, old: old, put: r, session: sessionOf(r.Lease)}
	if (r.IgnoreValue || r.IgnoreLease) && old == nil {
		return nil, rpctypes.ErrGRPCKeyNotFound
	}
	if r.IgnoreValue {
		w.put = &pb.PutRequest{Key: r.Key, Value: old.value}
	}
	if r.IgnoreLease {
		w.session = old.session
	}
	p.write(w)
	resp := new(pb.PutResponse)
	if r.PrevKv {
		resp.PrevKv = old.keyValue()
	}
	return resp, nil
}

func (p *plan) delete(r *pb.DeleteRangeRequest) *pb.DeleteRangeResponse {
	i := interval{r.Key, r.RangeEnd}
	if i.isKey() {
		p.find(r.Key)
	}
	resp := new(pb.DeleteRangeResponse)
	for _, f := range i.list(p.tree) {
		if p.written[string(f.key)] { // by another delete
			continue
		}
		p.write(write{key: f.key, old: f})
		resp.Deleted++
		if r.PrevKv {
			resp.PrevKvs = append(resp.PrevKvs, f.keyValue())
		}
	}
	return resp
}

// A builder makes the transaction of the store.
type builder struct {
	tree         *store.Snapshot
	checks       store.Transaction
	changes      store.Transaction
	descriptions []described
	absent       bool // a key did not exist
	moved        bool // a key gets its other name
}

// A described value still needs the number of changes after it.
type described struct {
	description
	index int // of the file of the description in changes
}

// transaction returns the transaction of the store. It fails if a key was written since the plan was made.
func (p *plan) transaction() store.Transaction {
	t := p.build(p.writes)
	if len(t) > store.MaxChanges {
		// One change less is needed if the last one writes the first value of its key, which has no description then.
		isNew := func(w write) bool { return w.old == nil }
		isOld := func(w write) bool { return w.old != nil }
		t = p.build(slices.Concat(slices.DeleteFunc(slices.Clone(p.writes), isNew), slices.DeleteFunc(slices.Clone(p.writes), isOld)))
	}
	return t
}

func (p *plan) build(writes []write) store.Transaction {
	b := builder{tree: p.tree, changes: make(store.Transaction, 0, 2*len(writes))}
	for key := range p.read {
		if !p.written[key] {
			b.check([]byte(key))
		}
	}
	for i, w := range writes {
		if w.put == nil {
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
		old := w.old.keyValue()
		name, rev, session = w.old.name, w.old.rev, w.old.session
		d.created, d.version = old.CreateRevision, old.Version+1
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
	c.Body, c.Session = w.put.Value, w.session
	b.changes = append(b.changes, c)
}
