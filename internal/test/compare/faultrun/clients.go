package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/ha/doozerd/internal/test/e2e"
	"github.com/ha/doozerd/internal/test/e2e/cluster/faults"
)

const (
	// Each group of workers is always at the same pair of keys. After some answers, all go on to new pairs, so that no history gets long.
	groups           = 8
	workersOfGroup   = 12
	workers          = groups * workersOfGroup
	operationsOfPair = 1500

	retryPause   = 50 * time.Millisecond
	leaseTTL     = 60 // seconds; the leases are revoked far earlier
	oneInRevoked = 4  // operations of a client that has a lease

	prefix  = "/pairs/"
	lastKey = prefix + "last"
)

// A worker makes one request after the other.
type worker struct {
	id       int
	client   *clientv3.Client
	random   *rand.Rand
	answered *atomic.Int64 // by all workers
	history  []*operation

	lease     clientv3.LeaseID // 0: none
	leasePair int
	seen      int64 // the revision of the first key, when it was read last
	newest    int64 // revision of an answer
}

func keyOf(pair, key int) string { return fmt.Sprintf("%s%d/%c", prefix, pair, 'a'+rune(key)) }

// step makes one request of a random kind, and writes down the answer.
func (w *worker) step() {
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()
	o := &operation{
		client: w.id, pair: int(w.answered.Load()/operationsOfPair/groups)*groups + w.id/workersOfGroup, key: w.random.IntN(2), kind: kind(w.random.IntN(int(kinds))),
		value: fmt.Sprintf("%d.%d", w.id, len(w.history)), guard: w.seen,
	}
	switch {
	case w.lease != 0 && (w.leasePair != o.pair || w.random.IntN(oneInRevoked) == 0):
		o.kind, o.pair, o.lease, o.guard, w.lease = revoke, w.leasePair, int64(w.lease), w.newest, 0
	case o.kind == revoke && w.lease == 0:
		grant, err := w.client.Grant(ctx, leaseTTL)
		if err != nil {
			faults.Pause(context.Background(), retryPause)
			return
		}
		w.lease, w.leasePair = grant.ID, o.pair
		fallthrough
	case o.kind == revoke:
		o.kind, o.lease = put, int64(w.lease)
	}
	o.called = time.Now()
	err := w.send(ctx, o)
	o.returned = time.Now()
	w.history = append(w.history, o)
	if o.unknown = err != nil; o.unknown {
		faults.Pause(context.Background(), retryPause)
		return
	}
	w.answered.Add(1)
	w.newest = max(w.newest, o.revision)
	if o.kind == read && o.key == 0 || o.kind == readBoth {
		w.seen = o.entries[0].changed
	}
}

// send sends the request of o, and completes o with the answer.
func (w *worker) send(ctx context.Context, o *operation) error {
	a, b, one := keyOf(o.pair, 0), keyOf(o.pair, 1), keyOf(o.pair, o.key)
	switch o.kind {
	case read:
		r, err := w.client.Get(ctx, one)
		if err == nil {
			o.revision, o.entries[o.key] = r.Header.Revision, entryOf(r.Kvs)
		}
		return err
	case put:
		r, err := w.client.Put(ctx, one, o.value, clientv3.WithLease(clientv3.LeaseID(o.lease)))
		if err == nil {
			o.revision = r.Header.Revision
		}
		return err
	case remove:
		r, err := w.client.Delete(ctx, one)
		if err == nil {
			o.revision, o.deleted = r.Header.Revision, r.Deleted
		}
		return err
	case revoke:
		r, err := w.client.Revoke(ctx, clientv3.LeaseID(o.lease))
		if err == nil {
			o.revision = r.Header.Revision
		} else if errors.Is(err, rpctypes.ErrLeaseNotFound) { // the client library has repeated the request
			err = nil
		}
		return err
	}
	both := []clientv3.Op{clientv3.OpGet(a), clientv3.OpGet(b)}
	txn := w.client.Txn(ctx)
	switch o.kind {
	case readBoth:
		txn.Then(both...)
	case replace:
		txn.If(clientv3.Compare(clientv3.ModRevision(a), "=", o.guard)).Then(clientv3.OpPut(a, o.value), clientv3.OpPut(b, o.value)).Else(both...)
	case move:
		txn.Then(clientv3.OpDelete(a), clientv3.OpPut(b, o.value))
	}
	r, err := txn.Commit()
	if err != nil {
		return err
	}
	o.revision, o.succeeded = r.Header.Revision, r.Succeeded
	for k, answer := range r.Responses {
		switch answer := answer.Response.(type) {
		case *etcdserverpb.ResponseOp_ResponseRange:
			o.entries[k] = entryOf(answer.ResponseRange.Kvs)
		case *etcdserverpb.ResponseOp_ResponseDeleteRange:
			o.deleted = answer.ResponseDeleteRange.Deleted
		}
	}
	return nil
}

func entryOf(kvs []*mvccpb.KeyValue) entry {
	if len(kvs) == 0 {
		return entry{}
	}
	kv := kvs[0]
	return entry{string(kv.Value), kv.ModRevision, kv.CreateRevision, kv.Version, kv.Lease}
}

// An event is a change that the watch has seen.
type event struct {
	key      string
	entry    entry // empty: the key was deleted
	revision int64
	at       time.Time
}

// A watch collects all events until lastKey is written.
type watch struct {
	cancel context.CancelFunc
	events []event
	err    error
	ended  chan struct{}
}

func startWatch(c *clientv3.Client) (*watch, error) {
	ctx, cancel := context.WithCancel(context.Background())
	w := &watch{cancel: cancel, ended: make(chan struct{})}
	changes := c.Watch(ctx, prefix, clientv3.WithPrefix(), clientv3.WithCreatedNotify())
	if first := <-changes; !first.Created {
		cancel()
		return nil, fmt.Errorf("the watch does not begin: %w", first.Err())
	}
	go func() {
		defer close(w.ended)
		for r := range changes {
			if w.err = r.Err(); w.err != nil {
				return
			}
			for _, e := range r.Events {
				if string(e.Kv.Key) == lastKey {
					return
				}
				seen := event{key: string(e.Kv.Key), revision: e.Kv.ModRevision, at: time.Now()}
				if e.Type == mvccpb.PUT {
					seen.entry = entryOf([]*mvccpb.KeyValue{e.Kv})
				}
				w.events = append(w.events, seen)
			}
		}
		w.err = errors.New("it ended too early")
	}()
	return w, nil
}

// end returns all events. It writes lastKey, which must arrive.
func (w *watch) end(c *clientv3.Client) ([]event, error) {
	defer w.cancel()
	ctx, cancel := context.WithTimeout(context.Background(), e2e.Patience)
	defer cancel()
	for {
		_, err := c.Put(ctx, lastKey, "")
		if err == nil {
			break
		}
		if ctx.Err() != nil {
			return nil, fmt.Errorf("the cluster takes no writes when all faults have ended: %w", err)
		}
		faults.Pause(ctx, retryPause)
	}
	select {
	case <-w.ended:
	case <-ctx.Done():
		return nil, errors.New("the watch does not see the last write")
	}
	if w.err != nil {
		return nil, fmt.Errorf("the watch: %w", w.err)
	}
	return slices.Clip(w.events), nil
}
