package etcd

import (
	"context"
	"testing"

	"github.com/bmizerany/assert"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/ha/doozerd/internal/test/etcdtest"
	"github.com/ha/doozerd/internal/wire/recipepb"
)

// A pausingNode hands each barrier to the function in its context, if there is one.
type pausingNode struct{ *etcdtest.Node }

type pauseKey struct{}

func (n pausingNode) Barrier(ctx context.Context, done func(error)) error {
	if pause, ok := ctx.Value(pauseKey{}).(func() error); ok {
		if err := pause(); err != nil {
			return err
		}
	}
	return n.Node.Barrier(ctx, done)
}

func TestCancelledLockLeavesTheKeyThatAnotherCallHasWon(t *testing.T) {
	s := serviceOf(pausingNode{etcdtest.NewNode()})
	_, err := s.LeaseGrant(t.Context(), &pb.LeaseGrantRequest{ID: 0xa, TTL: 60})
	assert.Equal(t, nil, err)
	_, err = s.checkedTxn(t.Context(), nil, opPut("lock/holder", ""))
	assert.Equal(t, nil, err)

	// enqueue pauses a call after its put.
	enqueue := func() (resume func(cause error) error) {
		paused, causes, result := make(chan bool), make(chan error), make(chan error)
		ctx := context.WithValue(t.Context(), callKey{}, &call{client: s.clientOf(t.Context())})
		ctx = context.WithValue(ctx, pauseKey{}, func() error { close(paused); return <-causes })
		go func() {
			_, err := s.lock(ctx, &recipepb.QueueRequest{Name: []byte("lock"), Lease: 0xa})
			result <- err
		}()
		<-paused
		return func(cause error) error { causes <- cause; return <-result }
	}
	first, second := enqueue(), enqueue()
	_, err = s.checkedTxn(t.Context(), nil, opDelete("lock/holder"))
	assert.Equal(t, nil, err)
	assert.Equal(t, nil, first(nil))
	assert.NotEqual(t, nil, second(context.Canceled))

	holder, err := s.leader(t.Context(), &recipepb.QueueRequest{Name: []byte("lock")})
	assert.Equal(t, nil, err)
	assert.Equal(t, int64(0xa), holder.Kv.Lease)
}
