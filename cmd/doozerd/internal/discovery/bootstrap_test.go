package discovery

import (
	"context"
	"log/slog"
	"net"
	"sync/atomic"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/backend"
	"github.com/ha/doozerd/internal/test/testnode"
	"github.com/ha/doozerd/internal/wire"
	"github.com/ha/doozerd/peer"
	"github.com/ha/doozerd/server"
	"github.com/ha/doozerd/store"
)

// A slowDisksNode applies the first write of a path, but answers that the disks lack it.
type slowDisksNode struct {
	*peer.Node
	path   string
	writes atomic.Int32
}

func (n *slowDisksNode) Propose(ctx context.Context, m store.Mutation, done func(store.Event, error)) error {
	if m.Path != n.path || n.writes.Add(1) > 1 {
		return n.Node.Propose(ctx, m, done)
	}
	return n.Node.Propose(ctx, m, func(e store.Event, _ error) { done(e, backend.TimeoutError(wire.DetailNotStored+"slow")) })
}

// The node neither relies on a write that the disks lack, nor takes that write for another node's.
func TestCreatorRepeatsAWriteThatWasNotStored(t *testing.T) {
	c := Config{ID: "A", Addr: "127.0.0.1:0", Cluster: "app", Log: slog.New(slog.DiscardHandler)}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	assert.Equal(t, nil, err)
	dzns := &slowDisksNode{path: c.creatorPath()}
	_, stop, err := testnode.Serve(l, peer.Config{}, func(n *peer.Node) server.Config {
		dzns.Node = n
		return server.Config{Node: dzns}
	})
	assert.Equal(t, nil, err)
	defer stop()
	c.DzNS = func() client.Config { return client.Config{Addrs: []string{l.Addr().String()}} }

	attach, byDzNS, err := Find(t.Context(), c)
	assert.Equal(t, []any{0, true, nil}, []any{len(attach), byDzNS, err})
	assert.Equal(t, int32(2), dzns.writes.Load())
	addr, _, err := dzns.Store().Snapshot().Get(c.ownPath())
	assert.Equal(t, []any{c.Addr, nil}, []any{string(addr), err})
}
