package peer

import (
	"context"

	"github.com/ha/doozerd/internal/etcd/etcdfile"
	"github.com/ha/doozerd/internal/keyspace"
	"github.com/ha/doozerd/store"
)

// ProposeKeys proposes a transaction of etcd's keys, and raises the cluster to level 3 first if necessary. It works like
// Propose, but done also gets the error of a transaction that has failed. by may be nil. It is for the servers in this
// module.
func (n *Node) ProposeKeys(ctx context.Context, by *store.Envelope, t *keyspace.Txn, done func(*keyspace.Result, error)) error {
	p := proposal{mutation: t.Append(by.Append(nil)), done: func(e store.Event, err error) {
		if err != nil {
			done(nil, err)
			return
		}
		done(e.KeyResult())
	}}
	if err := awaitBacklog(ctx, n.store); err != nil {
		return err
	}
	growth := int64(len(p.mutation))
	if keys := n.store.Snapshot().Keys(); keys != nil {
		growth = keys.Growth(t)
	}
	room, err := n.quota.reserveBytes(n.store, growth, nil)
	if err != nil {
		return err
	}
	p.waits = n.mustWait(store.Change{Op: store.Set, Path: etcdfile.Dir})
	return n.enqueue(ctx, p, room)
}
