package etcd

import (
	"bytes"
	"cmp"
	"context"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/ha/doozerd/store"
)

var errAnswerTooLarge = status.Errorf(codes.ResourceExhausted, "doozerd: the answer would have more than %d bytes: ask for fewer keys at once", maxAnswer)

// Range reads keys.
func (s *service) Range(ctx context.Context, r *pb.RangeRequest) (*pb.RangeResponse, error) {
	resp, err := s.read(ctx, r)
	if err != nil {
		return nil, err
	}
	if sizeOfKeys(resp.Kvs...) > maxAnswer {
		return nil, errAnswerTooLarge
	}
	return resp, nil
}

// RangeStream is Range in parts, without a limit for the size. Only the last part has more than keys.
func (s *service) RangeStream(r *pb.RangeRequest, stream pb.KV_RangeStreamServer) error {
	resp, err := s.read(stream.Context(), r)
	if err != nil {
		return err
	}
	for {
		n := firstChunk(resp.Kvs, func(kv *mvccpb.KeyValue) int { return sizeOfKeys(kv) })
		if n == len(resp.Kvs) {
			return stream.Send(&pb.RangeStreamResponse{RangeResponse: resp})
		}
		if err := stream.Send(&pb.RangeStreamResponse{RangeResponse: &pb.RangeResponse{Kvs: resp.Kvs[:n]}}); err != nil {
			return err
		}
		resp.Kvs = resp.Kvs[n:]
	}
}

// sizeOfKeys returns about how many bytes keys take in an answer. They may be nil.
func sizeOfKeys(kvs ...*mvccpb.KeyValue) (size int) {
	for _, kv := range kvs {
		size += len(kv.GetKey()) + len(kv.GetValue()) + keyOverhead
	}
	return size
}

// firstChunk returns how many items at the start fit into maxChunk bytes. The first item always fits.
func firstChunk[T any](items []T, sizeOf func(T) int) int {
	size := 0
	for i, item := range items {
		if size += sizeOf(item); size > maxChunk && i > 0 {
			return i
		}
	}
	return len(items)
}

// read returns the answer to r, whose values share the memory of the store.
func (s *service) read(ctx context.Context, r *pb.RangeRequest) (*pb.RangeResponse, error) {
	if err := checkRange(r); err != nil {
		return nil, err
	}
	if !r.Serializable {
		if err := s.barrier(ctx); err != nil {
			return nil, err
		}
	}
	now := s.store.Snapshot()
	tree, err := treeFor(s.store, now, r.Revision)
	if err != nil {
		return nil, err
	}
	resp := answerRange(r, interval{r.Key, r.RangeEnd}.list(tree))
	resp.Header = s.header(now.Rev())
	return resp, nil
}

func checkRange(r *pb.RangeRequest) error {
	_, order := pb.RangeRequest_SortOrder_name[int32(r.SortOrder)]
	_, target := pb.RangeRequest_SortTarget_name[int32(r.SortTarget)]
	switch {
	case len(r.Key) == 0:
		return rpctypes.ErrGRPCEmptyKey
	case !order || !target:
		return rpctypes.ErrGRPCInvalidSortOption
	}
	return nil
}

// answerRange returns the answer to r, given the files of its interval.
func answerRange(r *pb.RangeRequest, files []*file) *pb.RangeResponse {
	resp := &pb.RangeResponse{Count: int64(len(files))} // as in etcd, this counts what the bounds for revisions exclude
	if r.CountOnly {
		return resp
	}
	limit := len(files)
	if r.Limit > 0 {
		limit = int(min(r.Limit, int64(limit)))
	}
	chosen := choosesByDescription(r)
	if !chosen {
		resp.More, files = limit < len(files), files[:limit]
	}
	kvs := make([]*mvccpb.KeyValue, 0, len(files))
	for _, f := range files {
		if kv := f.keyValue(); isWanted(r, kv) {
			kvs = append(kvs, kv)
		}
	}
	if chosen {
		sortKeys(r, kvs)
		limit = min(limit, len(kvs))
		resp.More, kvs = limit < len(kvs), kvs[:limit]
	}
	for _, kv := range kvs {
		if r.KeysOnly {
			kv.Value = nil
		}
	}
	resp.Kvs = kvs
	return resp
}

// choosesByDescription reports whether the limit of r applies to keys that are chosen or sorted by more than their names.
func choosesByDescription(r *pb.RangeRequest) bool {
	return r.SortOrder == pb.RangeRequest_DESCEND || r.SortTarget != pb.RangeRequest_KEY ||
		r.MinModRevision > 0 || r.MaxModRevision > 0 || r.MinCreateRevision > 0 || r.MaxCreateRevision > 0
}

func isWanted(r *pb.RangeRequest, kv *mvccpb.KeyValue) bool {
	return !(r.MinModRevision > 0 && kv.ModRevision < r.MinModRevision || r.MaxModRevision > 0 && kv.ModRevision > r.MaxModRevision ||
		r.MinCreateRevision > 0 && kv.CreateRevision < r.MinCreateRevision || r.MaxCreateRevision > 0 && kv.CreateRevision > r.MaxCreateRevision)
}

// sortKeys sorts kvs, which are in the order of their keys. A target without an order means an ascending one, as in etcd.
func sortKeys(r *pb.RangeRequest, kvs []*mvccpb.KeyValue) {
	by := map[pb.RangeRequest_SortTarget]func(a, b *mvccpb.KeyValue) int{
		pb.RangeRequest_KEY:     func(a, b *mvccpb.KeyValue) int { return bytes.Compare(a.Key, b.Key) },
		pb.RangeRequest_VERSION: func(a, b *mvccpb.KeyValue) int { return cmp.Compare(a.Version, b.Version) },
		pb.RangeRequest_CREATE:  func(a, b *mvccpb.KeyValue) int { return cmp.Compare(a.CreateRevision, b.CreateRevision) },
		pb.RangeRequest_MOD:     func(a, b *mvccpb.KeyValue) int { return cmp.Compare(a.ModRevision, b.ModRevision) },
		pb.RangeRequest_VALUE:   func(a, b *mvccpb.KeyValue) int { return bytes.Compare(a.Value, b.Value) },
	}[r.SortTarget]
	slices.SortStableFunc(kvs, func(a, b *mvccpb.KeyValue) int {
		if r.SortOrder == pb.RangeRequest_DESCEND {
			return by(b, a)
		}
		return by(a, b)
	})
}

// A view is what an operation in the middle of a transaction sees: the tree before it, and the keys that were written so far.
type view struct {
	before, after *store.Snapshot
	written       map[string]bool // keys
}

func (v view) list(i interval) []*file {
	if len(v.written) == 0 {
		return i.list(v.before)
	}
	files := slices.DeleteFunc(i.list(v.before), func(f *file) bool { return v.written[string(f.key)] })
	for key := range v.written {
		if i.has([]byte(key)) {
			if f := find(v.after, []byte(key)); f != nil {
				files = append(files, f)
			}
		}
	}
	slices.SortFunc(files, func(a, b *file) int { return bytes.Compare(a.key, b.key) })
	return files
}
