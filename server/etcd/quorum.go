package etcd

import (
	"context"
	"slices"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/metadata"
)

// A client that requires a leader wants to leave a member that is cut off. Here, "a leader" means a quorum.

// requiresLeader reports whether a call must fail without a quorum.
func requiresLeader(ctx context.Context) bool {
	return slices.Contains(metadata.ValueFromIncomingContext(ctx, rpctypes.MetadataRequireLeaderKey), rpctypes.MetadataHasLeader)
}

// A quorumMonitor cancels streams after the node has lost its quorum. It polls only while there are such streams.
type quorumMonitor struct {
	hasQuorum func() bool

	mu      sync.Mutex
	streams map[context.Context]context.CancelCauseFunc
	stop    chan struct{} // stops the polling; nil while there is no stream
}

func newQuorumMonitor(hasQuorum func() bool) *quorumMonitor {
	return &quorumMonitor{hasQuorum: hasQuorum, streams: map[context.Context]context.CancelCauseFunc{}}
}

// whileQuorum returns a context that is cancelled with [rpctypes.ErrGRPCNoLeader] after noQuorumTimeout without a
// quorum. The caller must call release once.
func (m *quorumMonitor) whileQuorum(parent context.Context) (ctx context.Context, release func()) {
	ctx, cancel := context.WithCancelCause(parent)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.streams[ctx] = cancel
	if m.stop == nil {
		m.stop = make(chan struct{})
		go m.poll(m.stop)
	}
	return ctx, func() {
		cancel(nil)
		m.mu.Lock()
		defer m.mu.Unlock()
		if delete(m.streams, ctx); len(m.streams) == 0 {
			close(m.stop)
			m.stop = nil
		}
	}
}

func (m *quorumMonitor) poll(stop <-chan struct{}) {
	ticker := time.NewTicker(quorumInterval)
	defer ticker.Stop()
	for lost := time.Duration(0); ; { // counts polls, so that a pause of this process does not count
		select {
		case <-ticker.C:
		case <-stop:
			return
		}
		if m.hasQuorum() {
			lost = 0
		} else if lost += quorumInterval; lost >= noQuorumTimeout {
			m.cancelAll()
		}
	}
}

func (m *quorumMonitor) cancelAll() {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, cancel := range m.streams {
		cancel(rpctypes.ErrGRPCNoLeader)
	}
}
