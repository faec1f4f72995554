package etcd

import (
	"context"
	"log/slog"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/bmizerany/assert"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"github.com/ha/doozerd/internal/test/etcdtest"
)

// A leavingNode can give up its vote while it serves.
type leavingNode struct {
	*etcdtest.Node
	hasLeft atomic.Bool
}

func (n *leavingNode) Writable() bool { return !n.hasLeft.Load() }

// A stopRig has a server and a gRPC client on a simulated clock.
type stopRig struct {
	*Server
	node *leavingNode
	conn *grpc.ClientConn
}

func withStopRig(t *testing.T, voters []string, test func(*testing.T, stopRig)) {
	synctest.Test(t, func(t *testing.T) {
		node := &leavingNode{Node: etcdtest.NewNode()}
		for _, id := range voters {
			register(node.Node, id, "addr", id+":8046", "slot", id)
		}
		s, err := New(Config{Node: node, Logger: slog.New(slog.DiscardHandler), MaxValue: 1 << 20})
		assert.Equal(t, nil, err)
		l := newQueue(new(net.TCPAddr))
		go s.Serve(l)
		defer s.Close()
		dial := func(context.Context, string) (net.Conn, error) {
			near, far, err := newPipe()
			l.put(far)
			return near, err
		}
		conn, err := grpc.NewClient("passthrough:///node", grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithContextDialer(dial))
		assert.Equal(t, nil, err)
		defer conn.Close()
		r := stopRig{s, node, conn}
		assert.Equal(t, codes.OK, r.putWithin(time.Second))
		test(t, r)
	})
}

func (r stopRig) putWithin(timeout time.Duration) codes.Code {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	_, err := pb.NewKVClient(r.conn).Put(ctx, &pb.PutRequest{Key: []byte("k")}, grpc.WaitForReady(true))
	return status.Code(err)
}

var twoVoters = []string{"N", "OTHER"}

// The node answered "node is an observer", and clients did not try another node.
func TestNodeThatGivesUpItsVoteGetsNoWrites(t *testing.T) {
	withStopRig(t, twoVoters, func(t *testing.T, r stopRig) {
		r.BeginShutdown()
		r.node.hasLeft.Store(true)
		assert.Equal(t, codes.DeadlineExceeded, r.putWithin(2*handOverTimeout))
	})
}

func TestLastVoterServesGRPCAgain(t *testing.T) {
	withStopRig(t, twoVoters, func(t *testing.T, r stopRig) {
		r.BeginShutdown()
		assert.Equal(t, codes.DeadlineExceeded, r.putWithin(handOverTimeout/2))
		assert.Equal(t, codes.OK, r.putWithin(handOverTimeout))
	})
}

func TestOnlyVoterKeepsItsClients(t *testing.T) {
	withStopRig(t, []string{"N"}, func(t *testing.T, r stopRig) {
		r.BeginShutdown()
		assert.Equal(t, codes.OK, r.putWithin(handOverTimeout/2))
	})
}

// A watch stands for a call in progress. The node must wait for such calls, but a stream may never end.
func TestDrainWaitsForCallsAndKeepsStreams(t *testing.T) {
	withStopRig(t, twoVoters, func(t *testing.T, r stopRig) {
		stream, err := pb.NewWatchClient(r.conn).Watch(t.Context())
		assert.Equal(t, nil, err)
		watch := func() {
			create := &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{Key: []byte("k")}}
			assert.Equal(t, nil, stream.Send(&pb.WatchRequest{RequestUnion: create}))
			answer, err := stream.Recv()
			assert.T(t, answer.GetCreated(), err)
		}
		watch()
		began := time.Now()
		r.BeginShutdown()
		assert.Equal(t, drainTimeout, time.Since(began))
		watch()
	})
}
