package peer

import (
	"context"

	"github.com/ha/doozerd/internal/backend"
	"github.com/ha/doozerd/internal/health"
	"github.com/ha/doozerd/internal/journal/diskmark"
	"github.com/ha/doozerd/internal/past"
	"github.com/ha/doozerd/peer/internal/core"
	"github.com/ha/doozerd/store"
)

// Backend returns the node as the front ends of this module use it. Other programs must not call the methods of the
// result: they change between releases.
func (n *Node) Backend() backend.Node {
	return nodeBackend{n, past.New(past.Config{History: past.InStore(n.Store(), n.EpochCluster)})}
}

// Backend returns [Node.Backend].
func (d Desk) Backend() backend.Node { return d.Node.Backend() }

var (
	_ backend.Provider = (*Node)(nil)
	_ backend.Provider = Desk{}
)

// nodeBackend adds the abilities that are not public to a node.
type nodeBackend struct {
	*Node
	past *past.Reader
}

func (b nodeBackend) Has(backend.Ability) bool    { return true }
func (b nodeBackend) Durable() bool               { return b.config.Durable }
func (b nodeBackend) Condition() health.Condition { return health.Condition(b.condition.Load()) }
func (b nodeBackend) Past() *past.Reader          { return b.past }

func (b nodeBackend) ReadBarrier(ctx context.Context, done func(error)) error {
	return b.queue.put(ctx, core.Proposal{ViaVoter: true, Done: func(_ store.Event, err error) { done(err) }})
}

// Backend is [Node.Backend] for the simulation of this module.
func (s *Stepper) Backend() backend.Stepper { return stepperBackend{s} }

type stepperBackend struct{ *Stepper }

func (b stepperBackend) CleanStop() (diskmark.CleanStop, bool) { return b.cleanStop() }
