// Package etcdtest has a node for tests of package etcd.
package etcdtest

import (
	"context"
	"sync"
	"time"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/store"
)

// A Node has a real store, and decides at once. Other nodes may have decided something that it has not applied yet.
type Node struct {
	mu    sync.Mutex
	store *store.Store

	Observer   bool
	Behind     []store.Transaction // applied by the next barrier, or before the next transaction
	OnTransact func()              // called once before the next transaction is decided
}

// NewNode returns a node with one file: a cluster has files before it has clients.
func NewNode() *Node {
	n := &Node{store: store.New(2000)}
	n.Set("/first", "")
	return n
}

// Store returns the store of the node.
func (n *Node) Store() *store.Store { return n.store }

// ID returns the id of the process.
func (n *Node) ID() string { return "N" }

// Writable reports whether the node is a voter.
func (n *Node) Writable() bool { return !n.Observer }

// Request applies a change of /ctl.
func (n *Node) Request(m store.Mutation) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.store.Apply(m.Append(nil))
}

// Propose applies a mutation.
func (n *Node) Propose(_ context.Context, m store.Mutation, done func(store.Event, error)) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	done(n.store.Apply(m.Append(nil)), nil)
	return nil
}

// Cluster returns the name of the cluster.
func (n *Node) Cluster() string { return "test" }

// Apply applies a transaction, as if another program had requested it.
func (n *Node) Apply(t store.Transaction) store.Event {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.store.Apply(t.Append(nil))
}

// Set writes a file as another program does.
func (n *Node) Set(path, value string) {
	n.Apply(store.Transaction{{Op: store.Set, Path: path, Guard: store.Clobber, Body: []byte(value)}})
}

// Leap makes all revisions higher, as after the loss of most voters.
func (n *Node) Leap() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.store.Leap(nil)
}

func (n *Node) catchUp() {
	for _, t := range n.Behind {
		n.Apply(t)
	}
	n.Behind = nil
}

// Barrier applies what the node lacks.
func (n *Node) Barrier(_ context.Context, done func(error)) error {
	n.catchUp()
	done(nil)
	return nil
}

// Transact decides and applies a transaction.
func (n *Node) Transact(_ context.Context, t store.Transaction, done func(store.Event, error)) error {
	if f := n.OnTransact; f != nil {
		n.OnTransact = nil
		f()
	}
	n.catchUp()
	done(n.Apply(t), nil)
	return nil
}

// OpenSession writes the file of a session.
func (n *Node) OpenSession(id string, ttl time.Duration, owner, addr string, done func(int64, error)) {
	s := ctl.Session{TTL: ttl, Owner: owner, Addr: addr, Since: time.Now()}
	e := n.Apply(store.Transaction{{Op: store.Set, Path: store.SessionDir + id, Body: s.Append(nil)}})
	done(e.Rev, e.Err)
}

// RenewSession renews any session, as a voter does that does not know the end yet.
func (n *Node) RenewSession(_ string, done func(time.Duration, error)) { done(9*time.Second, nil) }

// EndSession removes the file of a session, and the files that are bound to it.
func (n *Node) EndSession(id string, done func(error)) {
	done(n.Apply(store.Transaction{{Op: store.Del, Path: store.SessionDir + id, Guard: store.Clobber}}).Err)
}
