package etcd

import (
	"bytes"
	"cmp"
	"context"
	"math"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/protobuf/proto"

	"github.com/ha/doozerd/internal/keyspace"
)

// Range reads keys.
func (s *service) Range(ctx context.Context, r *pb.RangeRequest) (*pb.RangeResponse, error) {
	if err := s.beginRead(ctx, r); err != nil {
		return nil, err
	}
	return respond(ctx, s, func(a *answer) (*pb.RangeResponse, error) {
		now := s.view() // no old values stay in memory while the answer waits for room
		return a.read(now, r, now.Revision())
	})
}

// RangeStream is Range in parts, without a limit for the size. Only the last part has more than keys. Each part is read
// from history, so a slow client keeps no old values in memory, and a compaction can end the stream, as in etcd.
func (s *service) RangeStream(r *pb.RangeRequest, stream pb.KV_RangeStreamServer) error {
	send := func(part *pb.RangeResponse) error { return stream.Send(&pb.RangeStreamResponse{RangeResponse: part}) }
	if r.SortTarget != pb.RangeRequest_KEY || r.SortOrder == pb.RangeRequest_DESCEND { // which etcd refuses
		whole, err := s.Range(stream.Context(), r)
		if err != nil {
			return err
		}
		return send(whole)
	}
	if err := s.beginRead(stream.Context(), r); err != nil {
		return err
	}
	last, rest, left := &pb.RangeResponse{Header: s.headerNow()}, proto.CloneOf(r), cmp.Or(max(r.Limit, 0), math.MaxInt64)
	rest.Revision = cmp.Or(max(r.Revision, 0), last.Header.Revision)
	for {
		rest.Limit = min(left, maxChunkKeys)
		page, keys, err := readRange(s.view(), rest, nil)
		if err != nil {
			return err
		}
		n := firstChunk(keys, sizeOfKey)
		kvs, err := respond(stream.Context(), s, func(a *answer) ([]*mvccpb.KeyValue, error) { return a.keyValues(keys[:n], r.KeysOnly) })
		if err != nil {
			return err
		}
		last.Count, last.More = max(last.Count, page.Count), page.More || n < len(keys)
		if left -= int64(n); left == 0 || !last.More {
			last.Kvs = kvs
			return send(last)
		}
		rest.Key = slices.Concat(kvs[n-1].Key, []byte{0})
		if err := send(&pb.RangeResponse{Kvs: kvs}); err != nil {
			return err
		}
	}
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

// beginRead checks r, and waits until this node may answer it.
func (s *service) beginRead(ctx context.Context, r *pb.RangeRequest) error {
	if err := checkRange(r); err != nil || r.Serializable {
		return err
	}
	return s.readBarrier(ctx)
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

// readRange returns the answer to r, and apart from it the keys. In the order of keys, a page costs its own size
// and not that of the range.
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
