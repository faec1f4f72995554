package peer

import (
	"github.com/ha/doozerd/internal/journal/diskmark"
)

// Without a disk quorum, a recovery must assume that clients have seen more than any journal has. The exception is a
// cluster that has shrunk to one voter, which has then stopped with everything in its journal. The next cluster is founded
// as always, but keeps revs, sessions, history and the identity.

// CleanStop closes the node. It returns false unless the node was the only voter of a cluster without a disk quorum.
func (n *Node) CleanStop() (diskmark.CleanStop, bool) {
	if n.Close() != nil {
		return diskmark.CleanStop{}, false
	}
	return n.cleanStop()
}

func (d *driver) cleanStop() (diskmark.CleanStop, bool) {
	s, ok := d.stage.(*running)
	if !ok || !s.core.DecidesAlone() || !s.core.HasLevel3() || s.core.Disks().Commits() {
		return diskmark.CleanStop{}, false
	}
	return diskmark.CleanStop{Cluster: s.core.Cluster(), LastChange: s.core.Disks().LastChange(), Rev: d.store.Snapshot().Rev()}, true
}
