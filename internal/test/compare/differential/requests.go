package main

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
)

// A generator makes random requests. It learns from etcd's answers, so that many guards hold and many revisions exist.
type generator struct {
	*rand.Rand
	revision  int64
	compacted int64
	seen      []*mvccpb.KeyValue // all keys, some requests ago
}

// A key is a stem and a tail. They have bytes that a path cannot have, and they sort differently once these are escaped.
var (
	stems = []string{"/", "/a", "/a/", "/a-", "a", "a:", "/b/c/", "\xff"}
	tails = []string{"", "0", "b", "B", "/b", ".", "..", "_", "%2f", " ", "*", "\x00", "é", "\xff"}
)

const (
	leaseIDs = 6
	maxDepth = 2 // of nested transactions
	noEnd    = "\x00"
)

func pick[T any](g *generator, of ...T) T { return of[g.IntN(len(of))] }

func (g *generator) oneIn(n int) bool { return g.IntN(n) == 0 }

func (g *generator) key() []byte {
	switch {
	case g.oneIn(300):
		return nil
	case len(g.seen) > 0 && g.oneIn(3):
		return pick(g, g.seen...).Key
	}
	return []byte(pick(g, stems...) + pick(g, tails...))
}

// span returns a range of keys in one of n cases, and otherwise a single key.
func (g *generator) span(n int) (key, end []byte) {
	if !g.oneIn(n) {
		return g.key(), nil
	}
	switch g.IntN(10) {
	case 0:
		return []byte(noEnd), []byte(noEnd)
	case 1:
		return g.key(), []byte(noEnd)
	case 2, 3, 4:
		return g.key(), g.key() // half of these are empty
	}
	key = []byte(pick(g, stems...))
	end = slices.Clone(key)
	end[len(end)-1]++
	return key, end
}

func (g *generator) value() []byte {
	if g.oneIn(200) {
		return bytes.Repeat([]byte{byte('a' + g.IntN(26))}, g.IntN(50_000))
	}
	return []byte(pick(g, "", "x", "\x00\xff\n", fmt.Sprint(g.IntN(10)), fmt.Sprint(g.Uint32())))
}

func (g *generator) lease() int64 {
	id := 1 + g.Int64N(leaseIDs)
	if id%2 == 0 {
		return id << 60
	}
	return id
}

// someRevision prefers both ends of the history.
func (g *generator) someRevision() int64 {
	return max(1, pick(g, g.revision+1-g.Int64N(4), g.compacted-1+g.Int64N(3), g.retained(), g.retained(), g.retained()))
}

func (g *generator) retained() int64 { return max(1, g.compacted+g.Int64N(g.revision-g.compacted+1)) }

func (g *generator) rangeRequest() *pb.RangeRequest {
	r := &pb.RangeRequest{Serializable: g.oneIn(5), KeysOnly: g.oneIn(6), CountOnly: g.oneIn(10)}
	r.Key, r.RangeEnd = g.span(pick(g, 1, 2))
	if g.oneIn(3) {
		r.Limit = g.Int64N(12) - 1
	}
	if g.oneIn(4) {
		r.Revision = g.someRevision()
	}
	for _, bound := range []*int64{&r.MinModRevision, &r.MaxModRevision, &r.MinCreateRevision, &r.MaxCreateRevision} {
		if g.oneIn(16) {
			*bound = max(1, g.revision-g.Int64N(100))
		}
	}
	if g.oneIn(3) {
		r.SortTarget, r.SortOrder = pb.RangeRequest_SortTarget(g.IntN(5)), pb.RangeRequest_SortOrder(g.IntN(3))
	}
	if r.SortTarget != pb.RangeRequest_KEY && r.SortOrder == pb.RangeRequest_NONE {
		r.Limit = 0 // etcd would sort only the first limit+1 keys
	}
	if r.SortTarget == pb.RangeRequest_VALUE {
		r.KeysOnly = false // the answer would not show the ties
	}
	return r
}

func (g *generator) put() *pb.PutRequest {
	r := &pb.PutRequest{Key: g.key(), PrevKv: g.oneIn(3), IgnoreValue: g.oneIn(20), IgnoreLease: g.oneIn(20)}
	if !r.IgnoreValue || g.oneIn(10) {
		r.Value = g.value()
	}
	if g.oneIn(5) {
		r.Lease = g.lease()
	}
	return r
}

func (g *generator) deleteRange() *pb.DeleteRangeRequest {
	r := &pb.DeleteRangeRequest{PrevKv: g.oneIn(2)}
	r.Key, r.RangeEnd = g.span(10)
	return r
}

func (g *generator) compare() *pb.Compare {
	c := &pb.Compare{Target: pb.Compare_CompareTarget(g.IntN(5)), Result: pb.Compare_CompareResult(g.IntN(4))}
	c.Key, c.RangeEnd = g.span(4)
	with := &mvccpb.KeyValue{}
	if len(g.seen) > 0 && !g.oneIn(3) {
		with = pick(g, g.seen...)
		if c.RangeEnd == nil && !g.oneIn(4) {
			c.Key = with.Key
		}
	}
	switch c.Target {
	case pb.Compare_VERSION:
		c.TargetUnion = &pb.Compare_Version{Version: with.Version}
	case pb.Compare_CREATE:
		c.TargetUnion = &pb.Compare_CreateRevision{CreateRevision: with.CreateRevision}
	case pb.Compare_MOD:
		c.TargetUnion = &pb.Compare_ModRevision{ModRevision: with.ModRevision}
	case pb.Compare_VALUE:
		c.TargetUnion = &pb.Compare_Value{Value: with.Value}
	case pb.Compare_LEASE:
		c.TargetUnion = &pb.Compare_Lease{Lease: with.Lease}
	}
	return c
}

// txn returns a transaction whose result the protocol defines.
func (g *generator) txn() *pb.TxnRequest {
	for {
		if t := g.nestedTxn(0); !hasUncheckedOverlap(t.Success) && !hasUncheckedOverlap(t.Failure) {
			return t
		}
	}
}

func (g *generator) nestedTxn(depth int) *pb.TxnRequest {
	t := &pb.TxnRequest{Success: g.branch(depth), Failure: g.branch(depth)}
	for range pick(g, 0, 1, 1, 1, 2, 3) {
		t.Compare = append(t.Compare, g.compare())
	}
	return t
}

func (g *generator) branch(depth int) []*pb.RequestOp {
	ops := make([]*pb.RequestOp, g.IntN(5-depth))
	for i := range ops {
		ops[i] = &pb.RequestOp{}
		switch n := g.IntN(10); {
		case n == 0 && depth < maxDepth:
			ops[i].Request = &pb.RequestOp_RequestTxn{RequestTxn: g.nestedTxn(depth + 1)}
		case n < 4:
			ops[i].Request = &pb.RequestOp_RequestRange{RequestRange: g.rangeRequest()}
		case n < 8:
			ops[i].Request = &pb.RequestOp_RequestPut{RequestPut: g.put()}
		default:
			ops[i].Request = &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: g.deleteRange()}
		}
	}
	return ops
}

// hasUncheckedOverlap reports whether a branch puts and deletes one key in a way that etcd may overlook: by a range without an end, or
// in a nested transaction. The protocol forbids every overlap. The others are sent, and both stores must refuse them.
func hasUncheckedOverlap(branch []*pb.RequestOp) bool {
	all := flatten(branch)
	for _, op := range all {
		d := op.GetRequestDeleteRange()
		if d == nil || string(d.RangeEnd) != noEnd && slices.Contains(branch, op) {
			continue
		}
		for _, other := range all {
			if p := other.GetRequestPut(); p != nil && covers(d, p.Key) {
				return true
			}
		}
	}
	return false
}

func flatten(branch []*pb.RequestOp) (all []*pb.RequestOp) {
	for _, op := range branch {
		t := op.GetRequestTxn()
		all = slices.Concat(append(all, op), flatten(t.GetSuccess()), flatten(t.GetFailure()))
	}
	return all
}

func covers(d *pb.DeleteRangeRequest, key []byte) bool {
	if len(d.RangeEnd) == 0 {
		return bytes.Equal(key, d.Key)
	}
	return bytes.Compare(key, d.Key) >= 0 && (string(d.RangeEnd) == noEnd || bytes.Compare(key, d.RangeEnd) < 0)
}

// grant returns a request for a lease that does not expire during a run.
func (g *generator) grant() *pb.LeaseGrantRequest {
	const hour, tooLong = 3600, 9_000_000_001
	return &pb.LeaseGrantRequest{ID: g.lease(), TTL: pick[int64](g, hour, hour+1, 24*hour, 365*24*hour, tooLong)}
}

// watch returns a request for a watch whose start is not compacted.
func (g *generator) watch() *pb.WatchCreateRequest {
	r := &pb.WatchCreateRequest{PrevKv: g.oneIn(2)}
	r.Key, r.RangeEnd = g.span(pick(g, 1, 2))
	r.StartRevision = pick(g, 0, 0, g.retained(), g.compacted, g.revision+g.Int64N(4))
	if g.oneIn(4) {
		r.WatchId = 1 + g.Int64N(4)
	}
	for _, filter := range []pb.WatchCreateRequest_FilterType{pb.WatchCreateRequest_NOPUT, pb.WatchCreateRequest_NODELETE} {
		if g.oneIn(6) {
			r.Filters = append(r.Filters, filter)
		}
	}
	return r
}
