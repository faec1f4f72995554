package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/proto"

	"github.com/ha/doozerd/internal/test/e2e"
)

// A store is one side of the comparison. Its methods take and return revisions that count from the start of the run.
type store struct {
	nodes   []*grpc.ClientConn
	node    *grpc.ClientConn // that gets the requests
	offset  int64            // of the store's own revisions
	watches *watchStream     // at the first node
}

// connect connects to an empty store, and writes revision 1. The connections last as long as ctx.
func connect(ctx context.Context, addrs []string) (*store, error) {
	s := &store{}
	for _, addr := range addrs {
		conn, err := grpc.NewClient(addr, grpc.WithTransportCredentials(insecure.NewCredentials()),
			grpc.WithDefaultCallOptions(grpc.WaitForReady(true), grpc.MaxCallRecvMsgSize(math.MaxInt32)))
		if err != nil {
			return nil, err
		}
		context.AfterFunc(ctx, func() { conn.Close() })
		s.nodes, s.node = append(s.nodes, conn), conn
	}
	first, err := s.call(ctx, &pb.PutRequest{Key: []byte("first")})
	if err != nil {
		return nil, fmt.Errorf("the first put at %v: %w", addrs, err)
	}
	s.offset = revisionOf(first) - 1
	s.watches, err = openWatchStream(ctx, s.nodes[0], s.offset)
	return s, err
}

func revisionOf(answer proto.Message) int64 {
	return answer.(interface{ GetHeader() *pb.ResponseHeader }).GetHeader().GetRevision()
}

// call sends a request, and returns the normal form of the answer.
func (s *store) call(ctx context.Context, request proto.Message) (proto.Message, error) {
	return s.callBy(ctx, request, s.send)
}

func (s *store) callBy(ctx context.Context, request proto.Message, send func(context.Context, proto.Message) (proto.Message, error)) (proto.Message, error) {
	ctx, cancel := context.WithTimeout(ctx, e2e.Patience)
	defer cancel()
	request = proto.Clone(request)
	shift(request, s.offset)
	answer, err := send(ctx, request)
	if err != nil {
		return nil, err
	}
	shift(answer, -s.offset)
	normalize(request, answer)
	return answer, nil
}

func (s *store) send(ctx context.Context, request proto.Message) (proto.Message, error) {
	kv, leases := pb.NewKVClient(s.node), pb.NewLeaseClient(s.node)
	switch r := request.(type) {
	case *pb.RangeRequest:
		return kv.Range(ctx, r)
	case *pb.PutRequest:
		return kv.Put(ctx, r)
	case *pb.DeleteRangeRequest:
		return kv.DeleteRange(ctx, r)
	case *pb.TxnRequest:
		return kv.Txn(ctx, r)
	case *pb.CompactionRequest:
		return kv.Compact(ctx, r)
	case *pb.LeaseGrantRequest:
		return leases.LeaseGrant(ctx, r)
	case *pb.LeaseRevokeRequest:
		return leases.LeaseRevoke(ctx, r)
	case *pb.LeaseTimeToLiveRequest:
		return leases.LeaseTimeToLive(ctx, r)
	case *pb.LeaseLeasesRequest:
		return leases.LeaseLeases(ctx, r)
	case *pb.LeaseKeepAliveRequest:
		stream, err := leases.LeaseKeepAlive(ctx)
		if err != nil {
			return nil, err
		}
		_ = stream.Send(r) // Recv returns the cause of a failure
		return stream.Recv()
	}
	panic(fmt.Sprintf("no call takes a %T", request))
}

// streamRange merges the parts of a streamed range: a server may cut it anywhere.
func (s *store) streamRange(ctx context.Context, request proto.Message) (proto.Message, error) {
	stream, err := pb.NewKVClient(s.node).RangeStream(ctx, request.(*pb.RangeRequest))
	whole := &pb.RangeResponse{}
	for err == nil {
		var part *pb.RangeStreamResponse
		if part, err = stream.Recv(); err == nil {
			proto.Merge(whole, part.RangeResponse)
		}
	}
	if errors.Is(err, io.EOF) {
		return whole, nil
	}
	return nil, err
}
