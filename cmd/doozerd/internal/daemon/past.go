package daemon

import (
	"github.com/ha/doozerd/internal/journal/segments"
	"github.com/ha/doozerd/internal/memory"
	"github.com/ha/doozerd/internal/past"
	"github.com/ha/doozerd/peer"
)

// pastOf returns the reader of the past of a node. The client port and the WebView share it, and so its limits.
func (d *daemon) pastOf(node *peer.Node) withPast {
	if d.past == nil {
		d.past = past.New(past.Config{
			History:  past.InStore(node.Store(), node.EpochCluster),
			Journal:  d.Recover,
			Segments: segments.List,
			IsOwn:    true,
			MayLag:   true,
			MaxBytes: memory.Total(d.Memory).Past(),
		})
	}
	return withPast{d.past}
}

// withPast has the method that [past.Of] looks for.
type withPast struct{ reader *past.Reader }

func (w withPast) Past() *past.Reader { return w.reader }

type deskWithPast struct {
	peer.Desk
	withPast
}

type nodeWithPast struct {
	*peer.Node
	withPast
}
