package etcd

import (
	"testing"

	"github.com/bmizerany/assert"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

func TestDuplicateKeyIsReportedLast(t *testing.T) {
	s, put := &service{config: &Config{MaxValue: 1 << 20}}, putOp(&pb.PutRequest{Key: []byte("k")})
	r := &pb.TxnRequest{Success: []*pb.RequestOp{put, put}}
	assert.Equal(t, rpctypes.ErrGRPCDuplicateKey, s.checkTxn(r))
	r.Failure = []*pb.RequestOp{putOp(&pb.PutRequest{})}
	assert.Equal(t, rpctypes.ErrGRPCEmptyKey, s.checkTxn(r))
}
