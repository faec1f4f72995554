package etcd

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/bmizerany/assert"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/ha/doozerd/internal/test/etcdtest"
	"github.com/ha/doozerd/internal/test/overload"
)

type streamWithContext struct {
	grpc.ServerStream
	ctx context.Context
}

func (s streamWithContext) Context() context.Context { return s.ctx }

// 500 clients that read or wrote without a pause lost most of their leases.
func TestCallsWaitUnderOverloadAndRenewalsDoNot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := serviceOf(etcdtest.NewNode())
		waits := make(overload.Slices)
		s.slices = waits
		call := func(ctx context.Context, method string, handle func() (any, error)) error {
			return s.handleCall(s, streamWithContext{ctx: ctx}, &grpc.StreamServerInfo{FullMethod: method}, func(any, grpc.ServerStream) error {
				_, err := handle()
				return err
			})
		}
		ctx, key := t.Context(), []byte("a")
		nothing := func() (any, error) { return nil, nil }
		for method, handle := range map[string]func() (any, error){
			pb.KV_Put_FullMethodName:   func() (any, error) { return s.Put(ctx, &pb.PutRequest{Key: key}) },
			pb.KV_Range_FullMethodName: func() (any, error) { return s.Range(ctx, &pb.RangeRequest{Key: key}) },
			pb.KV_Txn_FullMethodName:   func() (any, error) { return s.Txn(ctx, &pb.TxnRequest{}) },
		} {
			result := make(chan error)
			go func() { result <- call(ctx, method, handle) }()
			waits.Next()()
			afterDecision := waits.Next()
			assert.Equal(t, nil, call(ctx, pb.Lease_LeaseKeepAlive_FullMethodName, nothing))
			afterDecision()
			assert.Equal(t, nil, <-result, method)
		}
		left, leave := context.WithCancel(ctx)
		leave()
		assert.Equal(t, codes.Canceled, status.Code(call(left, pb.KV_Put_FullMethodName, nothing)))
	})
}
