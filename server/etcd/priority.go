package etcd

import (
	"context"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"
)

// awaitSlice lets members and renewals go before a call if the node is overloaded.
func (s *service) awaitSlice(ctx context.Context) error {
	return status.FromContextError(s.slices.Wait(ctx)).Err()
}

// readBarrier waits for a barrier, and then for a time slice: one decision can end the wait of any number of calls.
func (s *service) readBarrier(ctx context.Context) error {
	if err := s.barrier(ctx); err != nil {
		return err
	}
	return s.awaitSlice(ctx)
}

// isUrgent reports whether a lease may depend on a method.
func isUrgent(method string) bool {
	return method == pb.Lease_LeaseKeepAlive_FullMethodName || method == healthpb.Health_Check_FullMethodName
}
