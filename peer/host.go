package peer

import (
	"github.com/ha/doozerd/internal/backend"
	"github.com/ha/doozerd/peer/internal/transfer"
)

// A host is the nodeState as jobs and transfers see it. A Node embeds the nodeState, so exported methods there would
// be public.
type host struct{ e *nodeState }

var _ transfer.Host = host{}

func (h host) Run(work func())                      { h.e.run(work) }
func (h host) Wake()                                { h.e.wake() }
func (h host) ReplayStorage() backend.ReplayStorage { return h.e.replayStorage() }
func (h host) AddrOf(id string) string              { return h.e.router.addrs[id] }

func (h host) Installed(isSnapshot, isReplaced bool) {
	if isSnapshot || isReplaced {
		h.e.snapshots++
	}
	if isReplaced {
		h.e.noteReplaced()
	}
}
