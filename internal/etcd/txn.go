package etcd

import (
	"context"
	"errors"
	"iter"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/ha/doozerd/store"
)

// Txn compares, and then reads and writes by the result.
//
// It decides on the newest tree of this node, and proposes a transaction of the store that fails if any key that it has read was
// written since. Then it decides again.
func (s *service) Txn(ctx context.Context, r *pb.TxnRequest) (*pb.TxnResponse, error) {
	if err := s.checkTxn(r); err != nil {
		return nil, err
	}
	return s.run(ctx, r)
}

// run is Txn for a valid request.
func (s *service) run(ctx context.Context, r *pb.TxnRequest) (*pb.TxnResponse, error) {
	for current := false; ; {
		p := newPlan(s.store)
		resp, err := p.add(r)
		if !current && (err != nil || len(p.writes) == 0) {
			// Nothing will be proposed that fails if this node is behind. A lock would seem to be taken when it is free.
			if err := s.barrier(ctx); err != nil {
				return nil, err
			}
			current = true
			continue
		}
		if err != nil {
			return nil, err
		}
		last, before, after := p.tree.Rev(), p.tree, p.tree
		if len(p.writes) > 0 {
			t := p.transaction()
			last, err = s.transact(ctx, t)
			if errors.Is(err, store.ErrRevMismatch) {
				current = false
				continue
			}
			if err != nil {
				return nil, err
			}
			if len(p.reads) > 0 { // other transactions may have come between the tree of the plan and this one
				if before, after, err = around(s.store, last, writesIn(t)); err != nil {
					return nil, errDoneUnread
				}
			}
		}
		for _, read := range p.reads {
			if err := read(before, after); err != nil {
				return nil, err
			}
		}
		return withHeader(resp, s.header(last)), nil
	}
}

// around returns the trees before and after a transaction with n revs, the last of which is last.
func around(s *store.Store, last int64, n int) (before, after *store.Snapshot, err error) {
	before, err = treeAt(s, last-int64(n))
	if err != nil {
		return nil, nil, err
	}
	after, err = s.FilesAt(last)
	return before, after, err
}

func writesIn(t store.Transaction) (n int) {
	for _, c := range t {
		if c.Op != store.Check {
			n++
		}
	}
	return n
}

// withHeader adds the header to r and to all answers in it: clients read the revision there.
func withHeader(r *pb.TxnResponse, h *pb.ResponseHeader) *pb.TxnResponse {
	r.Header = h
	for _, op := range r.Responses {
		switch op := op.Response.(type) {
		case *pb.ResponseOp_ResponseRange:
			op.ResponseRange.Header = h
		case *pb.ResponseOp_ResponsePut:
			op.ResponsePut.Header = h
		case *pb.ResponseOp_ResponseDeleteRange:
			op.ResponseDeleteRange.Header = h
		case *pb.ResponseOp_ResponseTxn:
			withHeader(op.ResponseTxn, h)
		}
	}
	return r
}

// Put writes a key.
func (s *service) Put(ctx context.Context, r *pb.PutRequest) (*pb.PutResponse, error) {
	if err := s.checkPut(r); err != nil {
		return nil, err
	}
	resp, err := s.run(ctx, &pb.TxnRequest{Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestPut{RequestPut: r}}}})
	if err != nil {
		return nil, err
	}
	return resp.Responses[0].GetResponsePut(), nil
}

// DeleteRange deletes keys, in steps if they are many: a transaction of the store has a limit.
func (s *service) DeleteRange(ctx context.Context, r *pb.DeleteRangeRequest) (*pb.DeleteRangeResponse, error) {
	if len(r.Key) == 0 {
		return nil, rpctypes.ErrGRPCEmptyKey
	}
	if len(r.RangeEnd) > 0 { // this node may not have a key that another one has just written
		if err := s.barrier(ctx); err != nil {
			return nil, err
		}
	}
	all, size := new(pb.DeleteRangeResponse), 0
	for step := range deleteSteps(s.store.Snapshot(), r) {
		resp, err := s.run(ctx, &pb.TxnRequest{Success: step})
		if err != nil {
			return nil, err
		}
		all.Header = resp.Header
		for _, op := range resp.Responses {
			deleted := op.GetResponseDeleteRange()
			all.Deleted += deleted.Deleted
			if size += sizeOfKeys(deleted.PrevKvs...); size <= maxAnswer {
				all.PrevKvs = append(all.PrevKvs, deleted.PrevKvs...)
			}
		}
	}
	if size > maxAnswer {
		return nil, errAnswerTooLarge
	}
	return all, nil
}

// deleteSteps yields the operations of each transaction that r needs. For a large range they name single keys, so that
// the range is listed once and not for each step.
func deleteSteps(tree *store.Snapshot, r *pb.DeleteRangeRequest) iter.Seq[[]*pb.RequestOp] {
	operation := func(r *pb.DeleteRangeRequest) *pb.RequestOp {
		return &pb.RequestOp{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: r}}
	}
	return func(yield func([]*pb.RequestOp) bool) {
		files := interval{r.Key, r.RangeEnd}.list(tree)
		if len(files) <= deleteStep {
			yield([]*pb.RequestOp{operation(r)})
			return
		}
		for chunk := range slices.Chunk(files, deleteStep) {
			step := make([]*pb.RequestOp, len(chunk))
			for i, f := range chunk {
				step[i] = operation(&pb.DeleteRangeRequest{Key: f.key, PrevKv: r.PrevKv})
			}
			if !yield(step) {
				return
			}
		}
	}
}
