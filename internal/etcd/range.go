package etcd

import (
	"bytes"
	"cmp"
	"context"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/ha/doozerd/internal/keyspace"
)

// Range reads keys.
func (s *service) Range(ctx context.Context, r *pb.RangeRequest) (*pb.RangeResponse, error) {
	resp, keys, err := s.read(ctx, r)
	if err != nil {
		return nil, err
	}
	a := answer{service: s}
	if resp.Kvs, err = a.keyValues(keys, r.KeysOnly); err != nil {
		return nil, err
	}
	return resp, nil
}

// RangeStream is Range in parts, without a limit for the size. Only the last part has more than keys.
func (s *service) RangeStream(r *pb.RangeRequest, stream pb.KV_RangeStreamServer) error {
	last, keys, err := s.read(stream.Context(), r)
	for err == nil {
		n := firstChunk(keys, sizeOfKey)
		kvs := keyValues(keys[:n], r.KeysOnly)
		if keys = keys[n:]; len(keys) == 0 {
			last.Kvs = kvs
			return stream.Send(&pb.RangeStreamResponse{RangeResponse: last})
		}
		err = stream.Send(&pb.RangeStreamResponse{RangeResponse: &pb.RangeResponse{Kvs: kvs}})
	}
	return err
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

// read returns the answer to r, and apart from it the keys.
func (s *service) read(ctx context.Context, r *pb.RangeRequest) (*pb.RangeResponse, []*keyspace.Key, error) {
	if err := checkRange(r); err != nil {
		return nil, nil, err
	}
	if !r.Serializable {
		if err := s.barrier(ctx); err != nil {
			return nil, nil, err
		}
	}
	now := s.view()
	return readRange(now, r, s.header(now.Revision()))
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

// rangeOf returns the keys that a request names.
func rangeOf(r interface {
	GetKey() []byte
	GetRangeEnd() []byte
}) keyspace.Range {
	return keyspace.Range{Key: r.GetKey(), End: r.GetRangeEnd()}
}

// readRange is read for a given state. In the order of keys, a page costs its own size and not that of the range.
func readRange(from keyspace.Reader, r *pb.RangeRequest, h *pb.ResponseHeader) (*pb.RangeResponse, []*keyspace.Key, error) {
	set, err := from.At(r.Revision, rangeOf(r))
	if err != nil {
		return nil, nil, nodeError(err)
	}
	resp := &pb.RangeResponse{Header: h, Count: int64(set.Count(rangeOf(r)))} // as in etcd, with what isWanted excludes
	if r.CountOnly {
		return resp, nil, nil
	}
	limit := int(resp.Count)
	if r.Limit > 0 {
		limit = int(min(r.Limit, resp.Count))
	}
	isSorted, scan := r.SortTarget == pb.RangeRequest_KEY, set.Ascend
	if isSorted && r.SortOrder == pb.RangeRequest_DESCEND {
		scan = set.Descend
	}
	keys := make([]*keyspace.Key, 0, limit+1)
	for k := range scan(rangeOf(r)) {
		if isWanted(r, k) {
			keys = append(keys, k)
		}
		if isSorted && len(keys) > limit {
			break
		}
	}
	if !isSorted {
		sortKeys(r, keys)
	}
	resp.More = len(keys) > limit
	return resp, keys[:min(limit, len(keys))], nil
}

func isWanted(r *pb.RangeRequest, k *keyspace.Key) bool {
	within := func(n, least, most int64) bool { return n >= least && (most == 0 || n <= most) }
	return within(k.Modified, r.MinModRevision, r.MaxModRevision) && within(k.Created, r.MinCreateRevision, r.MaxCreateRevision)
}

var sortTargets = [...]func(a, b *keyspace.Key) int{
	pb.RangeRequest_VERSION: func(a, b *keyspace.Key) int { return cmp.Compare(a.Version, b.Version) },
	pb.RangeRequest_CREATE:  func(a, b *keyspace.Key) int { return cmp.Compare(a.Created, b.Created) },
	pb.RangeRequest_MOD:     func(a, b *keyspace.Key) int { return cmp.Compare(a.Modified, b.Modified) },
	pb.RangeRequest_VALUE:   func(a, b *keyspace.Key) int { return bytes.Compare(a.Value, b.Value) },
}

// sortKeys sorts by a target other than the key, which breaks ties. No order means an ascending one, as in etcd.
func sortKeys(r *pb.RangeRequest, keys []*keyspace.Key) {
	by, direction := sortTargets[r.SortTarget], 1
	if r.SortOrder == pb.RangeRequest_DESCEND {
		direction = -1
	}
	slices.SortFunc(keys, func(a, b *keyspace.Key) int {
		if order := by(a, b); order != 0 {
			return direction * order
		}
		return bytes.Compare(a.Key, b.Key)
	})
}
