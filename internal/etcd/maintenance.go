package etcd

import (
	"context"
	"encoding/binary"
	"hash/crc32"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

// Status describes this node. Without a quorum it names no leader.
func (s *service) Status(context.Context, *pb.StatusRequest) (*pb.StatusResponse, error) {
	tree := s.store.Snapshot()
	h, size := s.header(tree.Rev()), tree.Size()
	resp := &pb.StatusResponse{
		Header: h, Version: version, RaftTerm: h.RaftTerm, RaftIndex: uint64(h.Revision), RaftAppliedIndex: uint64(h.Revision),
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
	now := s.store.Snapshot()
	tree, err := treeFor(s.store, now, r.Revision)
	if err != nil {
		return nil, err
	}
	resp := &pb.HashKVResponse{Header: s.header(now.Rev()), HashRevision: now.Rev(), CompactRevision: -1}
	if r.Revision > 0 {
		resp.HashRevision = r.Revision
	}
	if revision, _ := compacted(now); revision > 0 {
		resp.CompactRevision = revision
	}
	sum := crc32.New(crc32.MakeTable(crc32.Castagnoli))
	var b []byte
	for _, f := range (interval{[]byte{0}, []byte{0}}).list(tree) {
		kv := f.keyValue()
		b = b[:0]
		for _, n := range []int64{kv.CreateRevision, kv.ModRevision, kv.Version, kv.Lease, int64(len(kv.Key)), int64(len(kv.Value))} {
			b = binary.AppendVarint(b, n)
		}
		sum.Write(append(b, kv.Key...))
		sum.Write(kv.Value)
	}
	resp.Hash = sum.Sum32()
	return resp, nil
}
