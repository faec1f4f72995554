package peer

import (
	"slices"

	"github.com/ha/doozerd/peer/internal/core"
	"github.com/ha/doozerd/peer/internal/disks"
	"github.com/ha/doozerd/store"
)

// This file offers the calls of package disks to users of this package.

// SyncTimeout is how long a write waits for a majority of the disks.
const SyncTimeout = disks.SyncTimeout

// mustWait reports whether the answer to some changes waits for the disks. Files that are bound to a session, such as locks, end with it
// anyway.
func (n *Node) mustWait(changes ...store.Change) bool {
	return n.config.Durable && slices.ContainsFunc(changes, func(c store.Change) bool {
		return c.Op == store.Set && c.Session == "" || c.Op == store.Del && n.store.Snapshot().SessionOf(c.Path) == ""
	})
}

// Sync calls done when a majority of the disks has everything up to rev: see [Core.Sync].
func (n *Node) Sync(rev int64, done func(error)) {
	n.withCore(func(c *core.Core) { c.Sync(rev, done) }, func() { done(ErrNoMajority) })
}

// AwaitSync calls done as soon as somebody waits for the disks, or after a while.
func (n *Node) AwaitSync(done func(wanted bool)) {
	n.withCore(func(c *core.Core) { c.AwaitSync(done) }, func() { done(false) })
}

// ChangeDisks is [Core.ChangeDisks].
func (n *Node) ChangeDisks(add, remove []string) error {
	answer := make(chan error, 1)
	n.withCore(func(c *core.Core) { answer <- c.ChangeDisks(add, remove) }, func() { answer <- ErrReadOnly })
	return <-answer
}

// DiskQuorum is [Core.DiskQuorum]. The result is the zero value between two epochs.
func (n *Node) DiskQuorum() DiskQuorum {
	answer := make(chan DiskQuorum, 1)
	n.withCore(func(c *core.Core) { answer <- c.DiskQuorum() }, func() { answer <- DiskQuorum{} })
	return <-answer
}

// withCore makes the loop call use, or fail if the node is no member.
func (n *Node) withCore(use func(*core.Core), fail func()) {
	ok := n.runOnLoop(func() {
		if s, ok := n.stage.(*running); ok && s.core.Joined() {
			use(s.core)
		} else {
			fail()
		}
	})
	if !ok {
		fail()
	}
}
