package peer

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/ha/doozerd/internal/backend"
	"github.com/ha/doozerd/internal/keyspace"
	"github.com/ha/doozerd/internal/keyspace/etcdfile"
	"github.com/ha/doozerd/internal/wire"
	"github.com/ha/doozerd/peer/internal/core"
	"github.com/ha/doozerd/peer/internal/quota"
	"github.com/ha/doozerd/peer/internal/session"
	"github.com/ha/doozerd/store"
)

// ProposeKeys proposes a transaction of etcd's keys, and raises the cluster to level 3 first if necessary. It works like
// Propose, but done also gets the error of a transaction that has failed. by may be nil. It is for the servers in this
// module.
func (n *Node) ProposeKeys(ctx context.Context, by *store.Envelope, t *keyspace.Txn, done func(*keyspace.Result, error)) error {
	t.ForgetBreakers()
	by = session.ExplainKeys(n.store.Snapshot(), by, t)
	p := core.Proposal{Mutation: t.Append(by.Append(nil)), Done: func(e store.Event, err error) {
		if err != nil {
			done(nil, err)
			return
		}
		done(e.KeyResult())
	}}
	if err := quota.AwaitBacklog(ctx, n.store, quota.BacklogTimeout); err != nil {
		return err
	}
	room, err := n.quota.ReserveKeys(by, n.store, t, len(p.Mutation))
	if err != nil {
		return err
	}
	p.Waits = n.mustWait(store.Change{Op: store.Set, Path: etcdfile.Dir})
	return n.enqueue(ctx, p, room)
}

// checkKeyGuards refuses a guard for a key of etcd that is above the rev of the cluster. Nobody can have read such a rev,
// so it is a revision of etcd, and would allow the change whatever has happened to the key.
func (n *Node) checkKeyGuards(ctx context.Context, changes []store.Change) error {
	isAhead := func(c store.Change) bool {
		return !c.Exact && strings.HasPrefix(c.Path, etcdfile.Dir) && c.Guard > n.store.Snapshot().Rev()
	}
	if !slices.ContainsFunc(changes, isAhead) {
		return nil
	}
	passed := make(chan error, 1) // the client may have its rev from a member that is ahead
	if err := n.Barrier(ctx, func(err error) { passed <- err }); err != nil {
		return err
	}
	select {
	case <-ctx.Done():
		return ctx.Err()
	case err := <-passed:
		if err != nil {
			return backend.ForbiddenError(wire.DetailNoMajority)
		}
	}
	if i := slices.IndexFunc(changes, isAhead); i >= 0 {
		return backend.ForbiddenError(fmt.Sprintf("not written: the cluster has not reached rev %d. A revision of etcd is no guard for %s: take the rev of the file", changes[i].Guard, changes[i].Path))
	}
	return nil
}

// MaxKeyHistory limits the history of etcd's keys, in bytes, however much memory there is. A recovery reads, sends and
// stores all of it before it serves.
const MaxKeyHistory = 128 << 20
