package server

import (
	"github.com/ha/doozerd/internal/access"
	"github.com/ha/doozerd/internal/wire"
	"github.com/ha/doozerd/store"
)

// This file serves journals in other processes. They store a change before it is committed, so they cannot use the view
// that all other clients get.

// An appliedNode is a [Node] whose store may be behind what it has applied.
type appliedNode interface {
	Applied() *store.Store

	// EpochCluster returns the id of the epoch to which Applied belongs, or "" while that has no data.
	EpochCluster() string
}

// appliedFor returns the node if r asks for uncommitted changes and may see them, and otherwise nil.
func (c *conn) appliedFor(r *request) appliedNode {
	if !r.applied || r.rights.Level() < access.Reader {
		return nil
	}
	node, _ := c.node.(appliedNode)
	return node
}

// storeFor returns the store that r reads.
func (c *conn) storeFor(r *request) *store.Store {
	if node := c.appliedFor(r); node != nil {
		return node.Applied()
	}
	return c.node.Store()
}

func (c *conn) pinnedFor(r *request) *pinnedSnapshots {
	if c.appliedFor(r) != nil {
		return &c.srv.pinnedApplied
	}
	return &c.srv.pinned
}

// uncommitted is an appliedNode as journals see it.
type uncommitted struct{ Node }

// Store returns what the node has applied.
func (n uncommitted) Store() *store.Store { return n.Node.(appliedNode).Applied() }

// isReadyFor reports whether the node serves a request. An epoch serves no client until journals have stored its
// beginning, so these come first. An operator may always ask what the node waits for.
func (c *conn) isReadyFor(m *wire.Request) bool {
	if ready := c.config().Ready; ready == nil || ready() {
		return true
	}
	node, ok := c.node.(appliedNode)
	if !ok || !m.GetApplied() {
		return false
	}
	switch m.GetVerb() {
	case wire.Request_ACCESS:
		return true
	case wire.Request_GET:
		return m.GetPath() == wire.StatusPath || node.EpochCluster() != ""
	case wire.Request_REV, wire.Request_STAT, wire.Request_WALK, wire.Request_WATCH, wire.Request_CANCEL, wire.Request_STORED:
		return node.EpochCluster() != ""
	}
	return false
}
