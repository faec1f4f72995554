package etcd

import (
	"context"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/ha/doozerd/internal/keyspace"
	"github.com/ha/doozerd/internal/memory"
)

// An answer translates the result of one request, and limits its size. Keys and values share the memory of the store.
type answer struct {
	service  *service
	size     int // once it is encoded
	keys     int
	measures bool // if it gets large, it is only measured
}

// respond returns the response that build makes. A large one is first measured, and built once there is room for it:
// the messages of small keys take more memory than their encoding, and any number of clients may ask at once.
func respond[R any](ctx context.Context, s *service, build func(*answer) (R, error)) (none R, _ error) {
	c := callOf(ctx)
	a := &answer{service: s, measures: c != nil && s.admission.answers != nil}
	resp, err := build(a)
	if err != nil || !a.isOnlyMeasured() {
		return resp, err
	}
	if err := c.reserveAnswer(a.size, a.keys*messageOverhead); err != nil {
		return none, err
	}
	return build(&answer{service: s})
}

func (a *answer) isOnlyMeasured() bool { return a.measures && a.size > memory.LargeMessage }

// add counts an element of a list with its encoded size, and reports whether the caller is to build the element.
func (a *answer) add(size int) bool {
	a.size += size
	a.keys++
	return !a.isOnlyMeasured()
}

// check refuses an answer that is too large. One with all keys fits into the memory that the keys themselves may take.
func (a *answer) check() error {
	c := a.service.config
	limit, size := int64(c.maxAnswer()), int64(a.size)
	if size <= limit && c.Memory > 0 {
		limit, size = memory.Total(c.Memory).OneAnswer(), size+int64(a.keys*messageOverhead)
	}
	if size > limit {
		return status.Errorf(codes.ResourceExhausted, "doozerd: the answer would have more than %d bytes: ask for fewer keys at once", limit)
	}
	return nil
}

func (a *answer) read(from keyspace.Reader, r *pb.RangeRequest, revision int64) (*pb.RangeResponse, error) {
	resp, keys, err := readRange(from, r, a.service.header(revision))
	if err == nil {
		resp.Kvs, err = a.keyValues(keys, r.KeysOnly)
	}
	return resp, err
}

func (a *answer) txn(r *pb.TxnRequest, result *keyspace.Result) (_ *pb.TxnResponse, err error) {
	ops := r.Failure
	if result.Succeeded {
		ops = r.Success
	}
	resp := &pb.TxnResponse{Header: a.service.header(result.Revision), Succeeded: result.Succeeded, Responses: make([]*pb.ResponseOp, len(ops))}
	for i, op := range ops {
		if resp.Responses[i], err = a.operation(op, &result.Ops[i]); err != nil {
			return nil, err
		}
	}
	return resp, nil
}

func (a *answer) operation(op *pb.RequestOp, result *keyspace.Result) (*pb.ResponseOp, error) {
	switch r := requestOf(op).(type) {
	case *pb.RangeRequest:
		resp, err := a.read(result.View, r, result.Revision)
		return &pb.ResponseOp{Response: &pb.ResponseOp_ResponseRange{ResponseRange: resp}}, err
	case *pb.PutRequest:
		resp, err := a.put(r, result)
		return &pb.ResponseOp{Response: &pb.ResponseOp_ResponsePut{ResponsePut: resp}}, err
	case *pb.DeleteRangeRequest:
		resp, err := a.delete(r, result)
		return &pb.ResponseOp{Response: &pb.ResponseOp_ResponseDeleteRange{ResponseDeleteRange: resp}}, err
	}
	resp, err := a.txn(op.GetRequestTxn(), result)
	return &pb.ResponseOp{Response: &pb.ResponseOp_ResponseTxn{ResponseTxn: resp}}, err
}

func (a *answer) put(r *pb.PutRequest, result *keyspace.Result) (*pb.PutResponse, error) {
	resp := &pb.PutResponse{Header: a.service.header(result.Revision)}
	if r.PrevKv && len(result.Prev) > 0 {
		kvs, err := a.keyValues(result.Prev, false)
		if len(kvs) == 0 {
			return nil, err
		}
		resp.PrevKv = kvs[0]
	}
	return resp, nil
}

func (a *answer) delete(r *pb.DeleteRangeRequest, result *keyspace.Result) (_ *pb.DeleteRangeResponse, err error) {
	resp := &pb.DeleteRangeResponse{Header: a.service.header(result.Revision), Deleted: int64(len(result.Prev))}
	if r.PrevKv {
		resp.PrevKvs, err = a.keyValues(result.Prev, false)
	}
	return resp, err
}

func (a *answer) keyValues(keys []*keyspace.Key, keysOnly bool) ([]*mvccpb.KeyValue, error) {
	for _, k := range keys {
		if a.size += sizeOfKey(k); keysOnly {
			a.size -= len(k.Value)
		}
	}
	a.keys += len(keys)
	if err := a.check(); err != nil || a.isOnlyMeasured() {
		return nil, err
	}
	return keyValues(keys, keysOnly), nil
}

func keyValues(keys []*keyspace.Key, keysOnly bool) []*mvccpb.KeyValue {
	kvs, all := make([]*mvccpb.KeyValue, len(keys)), make([]mvccpb.KeyValue, len(keys))
	for i, k := range keys {
		if kvs[i] = fill(&all[i], k); keysOnly {
			kvs[i].Value = nil
		}
	}
	return kvs
}

func fill(kv *mvccpb.KeyValue, k *keyspace.Key) *mvccpb.KeyValue {
	kv.Key, kv.Value, kv.Lease = k.Key, k.Value, k.Lease
	kv.CreateRevision, kv.ModRevision, kv.Version = k.Created, k.Modified, k.Version
	return kv
}

// sizeOfKey returns about how many bytes k takes in an answer. It may be nil.
func sizeOfKey(k *keyspace.Key) int {
	if k == nil {
		return 0
	}
	return len(k.Key) + len(k.Value) + keyOverhead
}
