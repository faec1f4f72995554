package etcd

import (
	"context"
	"fmt"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/ha/doozerd/internal/keyspace/etcdfile"
	"github.com/ha/doozerd/internal/memory"
	"github.com/ha/doozerd/store"
)

// QuotaExempt matches what the node must accept above its quota. Operators of etcd compact first when it is full.
func QuotaExempt() []*store.Glob { return []*store.Glob{store.MustParseGlob(etcdfile.CompactedPath)} }

// usage returns the stored bytes and their quota, which is 0 if there is none.
func (s *service) usage() (size, quota int64) {
	if s.config.Quota != nil {
		quota = s.config.Quota()
	}
	return s.store.Snapshot().Size(), quota
}

func (s *service) isFull() bool {
	size, quota := s.usage()
	return quota > 0 && size >= quota
}

// addQuota adds the quota to a status, and the alarm with its remedy.
func (s *service) addQuota(r *pb.StatusResponse) {
	_, r.DbSizeQuota = s.usage()
	if s.isFull() {
		r.Errors = append(r.Errors, fmt.Sprintf("memberID:%d alarm:NOSPACE", s.member),
			"doozerd: the quota is "+memory.Format(r.DbSizeQuota)+": delete keys, or restart the nodes one by one with more memory or a higher -quota")
	}
}

// Alarm lists NOSPACE while the data has reached the quota. The alarm ends by itself, so disarming does nothing.
func (s *service) Alarm(_ context.Context, r *pb.AlarmRequest) (*pb.AlarmResponse, error) {
	resp := &pb.AlarmResponse{Header: s.headerNow()}
	switch {
	case r.Action == pb.AlarmRequest_ACTIVATE:
		return nil, status.Error(codes.Unimplemented, "doozerd: clients cannot raise alarms: to stop writes, take the right away with doozer revoke")
	case r.Action == pb.AlarmRequest_GET && s.isFull():
		resp.Alarms = []*pb.AlarmMember{{MemberID: s.member, Alarm: pb.AlarmType_NOSPACE}}
	}
	return resp, nil
}
