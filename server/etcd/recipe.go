package etcd

import (
	"context"
	"fmt"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/ha/doozerd/internal/keyspace"
	"github.com/ha/doozerd/internal/wire/recipepb"
)

// A lock or an election is a queue of keys NAME/LEASE, in the order of their creation. The first one holds it. etcd's
// client library uses the same keys, so its users and those of these services exclude each other.

// Clients compare these texts.
var (
	errExpired   = status.Error(codes.Unknown, "mutex: session is expired")
	errNotLeader = status.Error(codes.Unknown, "election: not leader")
	errNoLeader  = status.Error(codes.Unknown, "election: no leader")
	errNoTerm    = status.Error(codes.Unknown, `"leader" field must be provided`)
)

// defaultQueueTTL is the ttl in seconds for a client that names no lease. Nobody renews that lease.
const defaultQueueTTL = 60

func (s *service) lock(ctx context.Context, r *recipepb.QueueRequest) (*recipepb.Locked, error) {
	r.Value = nil
	won, err := s.campaign(ctx, r)
	if err != nil {
		return nil, err
	}
	return &recipepb.Locked{Header: won.Header, Key: won.Leader.Key}, nil
}

func (s *service) unlock(ctx context.Context, r *recipepb.KeyRequest) (*recipepb.Done, error) {
	return done(s.checkedTxn(ctx, nil, deleteOp(&pb.DeleteRangeRequest{Key: r.Key})))
}

// campaign joins a queue, and returns when the client is the first in it.
func (s *service) campaign(ctx context.Context, r *recipepb.QueueRequest) (*recipepb.Elected, error) {
	if r.Lease == 0 {
		granted, err := s.LeaseGrant(ctx, &pb.LeaseGrantRequest{TTL: defaultQueueTTL})
		if err != nil {
			return nil, err
		}
		r.Lease = granted.ID
	}
	key := fmt.Appendf(nil, "%s/%x", r.Name, r.Lease)
	patient := context.WithoutCancel(ctx) // without the outcome of the put, its key could not be removed
	resp, err := s.checkedTxn(patient, nil, putOp(&pb.PutRequest{Key: key, Value: r.Value, Lease: r.Lease}),
		rangeOp(&pb.RangeRequest{Key: key}), rangeOp(firstInQueue(r.Name)))
	if err != nil {
		return nil, err
	}
	r.Value = nil
	callOf(ctx).pass.Release() // a waiter must not take the room of writes
	own, header := foundBy(resp.Responses[1]), resp.Header
	term := &recipepb.Term{Name: r.Name, Key: key, Rev: own.GetCreateRevision(), Lease: r.Lease}
	if foundBy(resp.Responses[2]).GetCreateRevision() < term.Rev {
		header, err = s.awaitTurn(ctx, term, own.GetModRevision())
	}
	if err != nil {
		// A client that has lost its connection may have asked again elsewhere. That call has written the key, and owns it.
		unchanged := &pb.Compare{Key: key, Target: pb.Compare_MOD, TargetUnion: &pb.Compare_ModRevision{ModRevision: own.GetModRevision()}}
		_, _ = s.checkedTxn(patient, unchanged, deleteOp(&pb.DeleteRangeRequest{Key: key})) // otherwise it expires with its lease
		return nil, err
	}
	return &recipepb.Elected{Header: recipeHeader(header), Leader: term}, nil
}

// awaitTurn waits until no key of the queue is older than that of t, which this call has put at the revision written.
func (s *service) awaitTurn(ctx context.Context, t *recipepb.Term, written int64) (*pb.ResponseHeader, error) {
	previous := firstInQueue(t.Name)
	previous.SortOrder, previous.MaxCreateRevision = pb.RangeRequest_DESCEND, t.Rev-1
	for {
		resp, err := s.checkedTxn(ctx, isInQueue(t), rangeOp(previous), rangeOp(&pb.RangeRequest{Key: t.Key, KeysOnly: true}))
		if err != nil {
			return nil, err
		}
		if !resp.Succeeded {
			return nil, errExpired
		}
		ahead := foundBy(resp.Responses[0])
		if ahead == nil {
			if foundBy(resp.Responses[1]).GetModRevision() != written {
				return s.reclaim(ctx, t)
			}
			return resp.Header, nil
		}
		if err := s.followUntil(ctx, resp.Header.Revision+1, isDelete, keyspace.Range{Key: ahead.Key}, keyspace.Range{Key: t.Key}); err != nil {
			return nil, err
		}
	}
}

// reclaim writes the key of a winner again. Otherwise a later call with the same lease would delete it when it is cancelled.
func (s *service) reclaim(ctx context.Context, t *recipepb.Term) (*pb.ResponseHeader, error) {
	resp, err := s.checkedTxn(context.WithoutCancel(ctx), isInQueue(t), putOp(&pb.PutRequest{Key: t.Key, IgnoreValue: true, IgnoreLease: true}))
	if err == nil && !resp.Succeeded {
		return nil, errExpired
	}
	return resp.GetHeader(), err
}

func (s *service) proclaim(ctx context.Context, r *recipepb.TermRequest) (*recipepb.Done, error) {
	if r.Leader == nil {
		return nil, errNoTerm
	}
	resp, err := s.checkedTxn(ctx, isInQueue(r.Leader), putOp(&pb.PutRequest{Key: r.Leader.Key, Value: r.Value, IgnoreLease: true}))
	if err == nil && !resp.Succeeded {
		return nil, errNotLeader
	}
	return done(resp, err)
}

func (s *service) resign(ctx context.Context, r *recipepb.TermRequest) (*recipepb.Done, error) {
	if r.Leader == nil {
		return nil, errNoTerm
	}
	return done(s.checkedTxn(ctx, isInQueue(r.Leader), deleteOp(&pb.DeleteRangeRequest{Key: r.Leader.Key})))
}

func (s *service) leader(ctx context.Context, r *recipepb.QueueRequest) (*recipepb.Leading, error) {
	resp, err := s.checkedTxn(ctx, nil, rangeOp(firstInQueue(r.Name)))
	if err != nil {
		return nil, err
	}
	first := foundBy(resp.Responses[0])
	if first == nil {
		return nil, errNoLeader
	}
	return leading(resp.Header, first), nil
}

// observe sends each value that a leader proclaims. If send fails, ctx has ended.
func (s *service) observe(ctx context.Context, r *recipepb.QueueRequest, send func(any) error) error {
	r.Value = nil
	callOf(ctx).pass.Release()
	queue := firstInQueue(r.Name)
	for {
		resp, err := s.checkedTxn(ctx, nil, rangeOp(queue))
		if err != nil {
			return err
		}
		watched, isOver := rangeOf(queue), func(*mvccpb.Event) bool { return true }
		if first := foundBy(resp.Responses[0]); first != nil {
			if err := send(leading(resp.Header, first)); err != nil {
				return err
			}
			watched = keyspace.Range{Key: first.Key}
			isOver = func(e *mvccpb.Event) bool {
				return isDelete(e) || send(leading(s.header(e.Kv.ModRevision), e.Kv)) != nil
			}
		}
		if err := s.followUntil(ctx, resp.Header.Revision+1, isOver, watched); err != nil {
			return err
		}
	}
}

// checkedTxn runs operations if the client of the call may do so now, and the condition holds. That may be nil.
func (s *service) checkedTxn(ctx context.Context, condition *pb.Compare, operations ...*pb.RequestOp) (*pb.TxnResponse, error) {
	r := &pb.TxnRequest{Success: operations}
	if condition != nil {
		r.Compare = []*pb.Compare{condition}
	}
	if err := s.checkRequest(ctx, s.rightsOf(ctx), r); err != nil {
		return nil, nodeError(err)
	}
	if c := callOf(ctx); c != nil {
		defer c.releaseAnswer() // this one is not sent, and the call may wait for a lock next
	}
	return s.Txn(context.WithValue(ctx, requestKey{}, r), r)
}

func firstInQueue(name []byte) *pb.RangeRequest {
	return &pb.RangeRequest{
		Key: append(slices.Clip(name), '/'), RangeEnd: append(slices.Clip(name), '/'+1),
		SortTarget: pb.RangeRequest_CREATE, SortOrder: pb.RangeRequest_ASCEND, Limit: 1,
	}
}

func isInQueue(t *recipepb.Term) *pb.Compare {
	return &pb.Compare{Key: t.Key, Target: pb.Compare_CREATE, TargetUnion: &pb.Compare_CreateRevision{CreateRevision: t.Rev}}
}

func isDelete(e *mvccpb.Event) bool { return e.Type == mvccpb.Event_DELETE }

// foundBy returns the first key that a range has found, or nil.
func foundBy(op *pb.ResponseOp) *mvccpb.KeyValue {
	if kvs := op.GetResponseRange().Kvs; len(kvs) > 0 {
		return kvs[0]
	}
	return nil
}

func done(resp *pb.TxnResponse, err error) (*recipepb.Done, error) {
	if err != nil {
		return nil, err
	}
	return &recipepb.Done{Header: recipeHeader(resp.Header)}, nil
}

func leading(h *pb.ResponseHeader, kv *mvccpb.KeyValue) *recipepb.Leading {
	return &recipepb.Leading{Header: recipeHeader(h), Kv: &recipepb.KeyValue{
		Key: kv.Key, CreateRevision: kv.CreateRevision, ModRevision: kv.ModRevision, Version: kv.Version, Value: kv.Value, Lease: kv.Lease,
	}}
}

func recipeHeader(h *pb.ResponseHeader) *recipepb.Header {
	return &recipepb.Header{ClusterId: h.ClusterId, MemberId: h.MemberId, Revision: h.Revision, RaftTerm: h.RaftTerm}
}
