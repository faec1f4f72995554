package sim

import (
	"fmt"
	"hash/maphash"
	"math/rand/v2"
	"time"

	"github.com/ha/doozerd/internal/keyspace"
	"github.com/ha/doozerd/store"
)

// Some clusters are at level 3, or are raised to it by their first transaction of keys. Each member evaluates these
// transactions itself. All must get the same keys and history, also from a snapshot or a journal.

const roomyWindowBytes = 2000 // holds a few dozen small writes; the drill "full-window" has the real ratio

// windowBytes returns the limit of the window of the newest process. In runs with random faults, only the first one has a
// window of one byte. If a quorum had, many batches would wait for a resend, and clients would give up on most writes.
func (w *world) windowBytes() int {
	if w.plan.othersWindowBytes == 0 || len(w.nodes) == 1 {
		return w.plan.windowBytes
	}
	return w.plan.othersWindowBytes
}

// writeKeys proposes a transaction of keys from time to time, until the load ends.
func (w *world) writeKeys() {
	if !w.plan.etcdKeys || w.now > w.loadEnd {
		return
	}
	w.after(between(w.rand, 0, time.Second), w.writeKeys)
	if voters := votersOf(w.healthy()); len(voters) > 0 {
		n := pick(w.rand, voters...)
		txn := randomTxn(w.rand, n.tree().Keys())
		if op := txn.Then[0]; op.Kind == keyspace.Compact {
			w.compactedTo = max(w.compactedTo, op.Revision)
		}
		n.proposeBytes(txn.Append(nil), func(a answer) {
			if a.err == nil && a.event.Err == nil {
				w.trace("a transaction of keys succeeds")
			}
		})
	}
}

// randomTxn returns a transaction whose result depends on attributes, leases or history. now may be nil.
func randomTxn(r *rand.Rand, now keyspace.View) *keyspace.Txn {
	recent := int64(1)
	if now != nil {
		recent = max(1, now.Revision()-r.Int64N(3))
	}
	key := func() keyspace.Range { return keyspace.Range{Key: []byte(pick(r, "a", "a/b", "a-b", "c"))} }
	put := func(lease int64) keyspace.Op {
		return keyspace.Op{Kind: keyspace.Put, Range: key(), Value: fmt.Append(nil, r.Uint32()), Lease: lease}
	}
	prefix, lease := keyspace.Range{Key: []byte("a"), End: []byte("b")}, keyspace.Lease{ID: 1 + r.Int64N(2), TTL: pick[int64](r, 3, 3600)}
	switch r.IntN(10) {
	case 0:
		return keyspace.Do(keyspace.Op{Kind: keyspace.Compact, Revision: recent})
	case 1:
		return keyspace.Do(keyspace.Op{Kind: keyspace.Revoke, Lease: lease.ID})
	case 2, 3:
		return keyspace.Do(lease.Op(keyspace.Grant), put(lease.ID))
	case 4:
		return keyspace.Do(keyspace.Op{Kind: keyspace.Get, Range: key(), Revision: recent}, put(0))
	case 5, 6:
		isOld := keyspace.Compare{Range: prefix, Target: pick(r, keyspace.Created, keyspace.Modified), Relation: keyspace.Less, Number: recent}
		return &keyspace.Txn{If: []keyspace.Compare{isOld}, Then: []keyspace.Op{put(0)}, Else: []keyspace.Op{{Kind: keyspace.Delete, Range: prefix}}}
	}
	return keyspace.Do(put(0))
}

// A keyFact is what all nodes of a cluster must agree on: the keys at a rev, or the changes of a revision.
type keyFact struct {
	cluster       string
	rev, revision int64
}

// checkKeys compares the keys of a tree and their history with those of other nodes. A later compaction may have shortened
// that history.
func (c *checker) checkKeys(n *node, cluster string, rev int64, tree *store.Snapshot) {
	keys := tree.Keys()
	if keys == nil {
		return
	}
	sum := uint64(keys.Revision())
	for k := range keys.Ascend(keyspace.Everything()) {
		sum += sumOfKey(k)
	}
	sums := map[keyFact]uint64{{cluster: cluster, rev: rev}: sum}
	if changes, err := keys.Changes(keys.Compacted() + 1); err == nil {
		for change := range changes {
			fact := keyFact{cluster: cluster, revision: change.Revision}
			sums[fact] = maphash.Comparable(sumSeed, [3]uint64{sums[fact], sumOfKey(change.Before), sumOfKey(change.After)})
		}
	}
	for fact, sum := range sums {
		if first, known := c.keySums[fact]; known && first != sum {
			c.w.fail("the keys of %s or their history differ from those of another node, at rev %d of %s", n.id, rev, cluster)
		}
		c.keySums[fact] = sum
	}
}

func sumOfKey(k *keyspace.Key) uint64 {
	if k == nil {
		return 0
	}
	type key struct {
		name, value string
		keyspace.Attrs
	}
	return maphash.Comparable(sumSeed, key{string(k.Key), string(k.Value), k.Attrs})
}
