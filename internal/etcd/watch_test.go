package etcd

import (
	"strings"
	"testing"

	"github.com/bmizerany/assert"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/ha/doozerd/internal/test/etcdtest"
)

// A watch that is far behind leaves the hub, and reads the other changes from history.
func TestSlowWatchLeavesTheHub(t *testing.T) {
	node := etcdtest.NewNode()
	s := serviceOf(node)
	slow := &watch{interval: interval{from: []byte("a")}, notify: make(chan struct{}, 1), next: 1, from: 1, joined: true}
	_, ok := s.hub.join(slow, node.Store().Snapshot().Rev()+1)
	assert.T(t, ok)
	for range 6 {
		_, err := s.Txn(t.Context(), &pb.TxnRequest{Success: []*pb.RequestOp{opPut("a", strings.Repeat("x", maxQueue/4))}})
		assert.Equal(t, nil, err)
	}
	assert.Equal(t, false, slow.follows())
	changes, ok := slow.pending()
	assert.T(t, ok && len(changes) > 0 && len(changes) < 6)
	assert.Equal(t, 0, len(s.hub.keys))
}
