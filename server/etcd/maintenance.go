package etcd

import (
	"cmp"
	"context"
	"encoding/binary"
	"hash/crc32"
	"path"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/ha/doozerd/internal/keyspace"
)

// Status describes this node. Without a quorum it names no leader.
func (s *service) Status(context.Context, *pb.StatusRequest) (*pb.StatusResponse, error) {
	tree := s.store.Snapshot()
	h, size := s.headerNow(), tree.Size()
	resp := &pb.StatusResponse{
		Header: h, Version: version, RaftTerm: h.RaftTerm, RaftIndex: uint64(tree.Rev()), RaftAppliedIndex: uint64(tree.Rev()),
		DbSize: size, DbSizeInUse: size, IsLearner: !s.config.Node.Writable(),
	}
	if s.config.HasQuorum() {
		resp.Leader = leaderOf(tree)
	}
	if resp.Leader == 0 {
		resp.Errors = []string{rpctypes.ErrNoLeader.Error()}
	}
	s.addQuota(resp)
	return resp, nil
}

// Defragment has nothing to do: the keys are in memory.
func (s *service) Defragment(context.Context, *pb.DefragmentRequest) (*pb.DefragmentResponse, error) {
	return &pb.DefragmentResponse{Header: s.headerNow()}, nil
}

// HashKV returns a checksum of all keys as of a revision. It is the same on all members, but not that of etcd, which
// also covers history.
func (s *service) HashKV(_ context.Context, r *pb.HashKVRequest) (*pb.HashKVResponse, error) {
	now := s.view()
	keys, err := now.At(r.Revision, keyspace.Everything())
	if err != nil {
		return nil, nodeError(err)
	}
	resp := &pb.HashKVResponse{Header: s.header(now.Revision()), HashRevision: now.Revision(), CompactRevision: cmp.Or(now.Compacted(), -1)}
	if r.Revision > 0 {
		resp.HashRevision = r.Revision
	}
	sum := crc32.New(crc32.MakeTable(crc32.Castagnoli))
	var b []byte
	for kv := range keys.Ascend(keyspace.Everything()) {
		b = b[:0]
		for _, n := range []int64{kv.Created, kv.Modified, kv.Version, kv.Lease, int64(len(kv.Key)), int64(len(kv.Value))} {
			b = binary.AppendVarint(b, n)
		}
		sum.Write(append(b, kv.Key...))
		sum.Write(kv.Value)
	}
	resp.Hash = sum.Sum32()
	return resp, nil
}

// Compact drops the history before a revision.
func (s *service) Compact(ctx context.Context, r *pb.CompactionRequest) (*pb.CompactionResponse, error) {
	result, err := s.execute(ctx, keyspace.Do(keyspace.Op{Kind: keyspace.Compact, Revision: max(r.Revision, 0)}))
	if err != nil {
		return nil, err
	}
	return &pb.CompactionResponse{Header: s.header(result.Revision)}, nil
}

// alternatives says what to do in place of the calls that this package lacks.
var alternatives = map[string]string{
	pb.Cluster_MemberAdd_FullMethodName:      "use doozer member add",
	pb.Cluster_MemberPromote_FullMethodName:  "use doozer member add",
	pb.Cluster_MemberRemove_FullMethodName:   "use doozer member remove",
	pb.Cluster_MemberUpdate_FullMethodName:   "use doozer member replace",
	pb.Maintenance_MoveLeader_FullMethodName: "there is no leader, so stop any one member without it",
	pb.Maintenance_Hash_FullMethodName:       "use HashKV",
	pb.Maintenance_Downgrade_FullMethodName:  "doozer status says which releases the members may run",
}

// explained adds the alternative to the error of a call that this package lacks.
func explained(method string, err error) error {
	if status.Code(err) != codes.Unimplemented || alternatives[method] == "" {
		return err
	}
	return status.Errorf(codes.Unimplemented, "doozerd: it has no %s: %s", path.Base(method), alternatives[method])
}
