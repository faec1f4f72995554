package etcd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/bmizerany/assert"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

const (
	testMethod     = "/test/Call"
	testMaxMessage = 100
)

var bothWays = &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}

func directConnTo(handle func(grpc.ServerStream) error) *directConn {
	c := newDirectConn(testMaxMessage, testMaxMessage)
	c.handlers[testMethod] = handle
	return c
}

func TestDirectAnswerHasALimit(t *testing.T) {
	for size, want := range map[int]codes.Code{testMaxMessage: codes.OK, testMaxMessage + 1: codes.ResourceExhausted} {
		c := directConnTo(func(s grpc.ServerStream) error { return s.SendMsg(&pb.SnapshotResponse{Blob: make([]byte, size-2)}) })
		assert.Equal(t, want, status.Code(c.Invoke(t.Context(), testMethod, new(pb.SnapshotRequest), new(pb.SnapshotResponse))))
	}
}

func TestDirectCallFailsWithAStatus(t *testing.T) {
	for err, want := range map[error]codes.Code{
		rpctypes.ErrGRPCNoLeader: codes.Unavailable, context.DeadlineExceeded: codes.DeadlineExceeded, errors.New("other"): codes.Unknown, io.EOF: codes.Unknown,
	} {
		c := directConnTo(func(s grpc.ServerStream) error {
			assert.Equal(t, nil, s.SendMsg(new(pb.PutResponse))) // does not count
			return err
		})
		got, isStatus := status.FromError(c.Invoke(t.Context(), testMethod, new(pb.PutRequest), new(pb.PutResponse)))
		assert.Equal(t, []any{true, want}, []any{isStatus, got.Code()}, err)
	}
	assert.Equal(t, codes.Unimplemented, status.Code(directConnTo(nil).Invoke(t.Context(), "/test/Other", nil, nil)))
}

func TestDirectCallQueuesOneMessageEachWay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var requests, answers atomic.Int32
		flood := func(send func(any) error, sent *atomic.Int32) error {
			for range 100 {
				if err := send(new(pb.PutRequest)); err != nil {
					return err
				}
				sent.Add(1)
			}
			return nil
		}
		ctx, leave := context.WithCancel(t.Context())
		defer leave() // synctest fails unless both senders end
		stream, err := directConnTo(func(s grpc.ServerStream) error { return flood(s.SendMsg, &answers) }).NewStream(ctx, bothWays, testMethod)
		assert.Equal(t, nil, err)
		go flood(stream.SendMsg, &requests)
		synctest.Wait()
		assert.Equal(t, []int32{1, 1}, []int32{requests.Load(), answers.Load()})
		assert.Equal(t, nil, stream.RecvMsg(new(pb.PutRequest)))
		synctest.Wait()
		assert.Equal(t, int32(2), answers.Load())
	})
}

// A watch reports its progress, and then that the node stops.
func TestDirectStreamDeliversAllAnswersBeforeItsError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stream, err := directConnTo(func(s grpc.ServerStream) error {
			go s.RecvMsg(new(pb.WatchRequest)) // must end with the handler
			for id := range int64(2) {
				assert.Equal(t, nil, s.SendMsg(&pb.WatchResponse{WatchId: id}))
			}
			return rpctypes.ErrGRPCStopped
		}).NewStream(context.Background(), bothWays, testMethod)
		assert.Equal(t, nil, err)
		_, err = stream.Header()
		assert.Equal(t, nil, err)
		synctest.Wait()
		for _, want := range []string{"0 <nil>", "1 <nil>", fmt.Sprint("0 ", rpctypes.ErrGRPCStopped)} {
			answer := new(pb.WatchResponse)
			err := stream.RecvMsg(answer)
			assert.Equal(t, want, fmt.Sprint(answer.WatchId, " ", err))
		}
	})
}

func TestDirectCallCopiesOnlyTheRequest(t *testing.T) {
	request, answer, stored := &pb.PutRequest{Value: []byte("v")}, new(pb.SnapshotResponse), []byte("stored")
	c := directConnTo(func(s grpc.ServerStream) error {
		received := new(pb.PutRequest)
		assert.Equal(t, nil, s.RecvMsg(received))
		received.Value[0]++
		return s.SendMsg(&pb.SnapshotResponse{Blob: stored})
	})
	assert.Equal(t, nil, c.Invoke(t.Context(), testMethod, request, answer))
	assert.Equal(t, "v", string(request.Value))
	assert.T(t, &answer.Blob[0] == &stored[0])
}
