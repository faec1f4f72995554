package session

import (
	"cmp"
	"iter"
	"math"
	"time"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/internal/keyspace"
	"github.com/ha/doozerd/peer/codec"
	"github.com/ha/doozerd/store"
)

// A session or a lease with a ttl below the default cannot wait until the leader counts as silent. So a voter replaces a leader
// that owes it a renewal, for whatever reason. A mistake costs one write, because a leader that lives hands its timers over.

// A Link is what a node knows about its way to a voter.
type Link struct {
	Owed     time.Duration // for how long the voter has owed the echo of a heartbeat
	Distance time.Duration // how long a renewal at the voter may take because of round trips
	IsClosed bool          // the process has probably ended
}

// checkOverdue replaces the leader if a renewal is overdue, and still is after a barrier. The barrier shows that this node has a
// quorum and does not lag.
func (k *Keeper) checkOverdue() {
	if k.isTermYoung() {
		k.relayOverdue()
		return
	}
	if k.isChecking || !k.hasOverdue() {
		return
	}
	k.isChecking = true
	k.config.Barrier(func(err error) {
		k.isChecking = false
		isOutage := len(k.config.Voters()) == 0 // a barrier may pass before the end of an outage is known
		if err == nil && !isOutage && !k.isTermYoung() && k.hasOverdue() {
			k.proposeTakeover()
		}
	})
}

// isTermYoung reports whether the leader may still wait for its handover, which another takeover would lose. The two ends of a link
// that stalls would otherwise take over from each other, and no session would ever expire.
func (k *Keeper) isTermYoung() bool {
	leader, _ := k.keeper()
	return k.term.began > 0 && k.now-k.term.began < youngTerm && !k.config.LinkTo(leader).IsClosed
}

// relayOverdue sends the overdue renewals through all other voters, of which one may reach the leader.
func (k *Keeper) relayOverdue() {
	var questions []codec.Renewal
	for number, r := range k.overdue() {
		if k.now >= r.relayAt {
			r.relayAt = k.now + retryInterval
			questions = append(questions, r.question(number))
		}
	}
	leader, _ := k.keeper()
	for _, id := range k.last.heard {
		if id != k.config.ID && id != leader {
			k.send(codec.Renew, id, questions)
		}
	}
}

func (k *Keeper) hasOverdue() bool {
	for range k.overdue() {
		return true
	}
	return false
}

// overdue yields the renewals of this node's clients that cannot wait for the leader any more. There are none while a takeover would
// restart timers: during a suspension, and from an outage until the leader's next batch.
func (k *Keeper) overdue() iter.Seq2[uint64, *renewal] {
	return func(yield func(uint64, *renewal) bool) {
		leader, _ := k.keeper()
		if leader == k.config.ID || k.currentFiles().suspended || k.term.hadOutage || k.stillWrites() || !k.config.HasSessions() {
			return
		}
		link := k.config.LinkTo(leader)
		if leader == "" { // the first session of a cluster
			link.Owed = ctl.DefaultTTL
		}
		for number := range k.renewals.all() {
			r := k.renewals.find(number)
			waited := k.now - max(r.leftAt, k.term.began)
			if r.isRelayed || r.peek || waited < checkInterval {
				continue
			}
			if max(waited, link.Owed)-link.Distance >= k.allowedWait(r) && !yield(number, r) {
				return
			}
		}
	}
}

// allowedWait returns how long the leader may take for a renewal. From the default ttl on, isSuccessor is soon enough.
func (k *Keeper) allowedWait(r *renewal) time.Duration {
	if r.ttl == 0 {
		r.ttl = cmp.Or(ttlOf(k.config.Store.Snapshot(), r), ctl.DefaultTTL)
	}
	if r.ttl >= ctl.DefaultTTL {
		return math.MaxInt64
	}
	return r.ttl / overdueShare
}

// ttlOf returns the ttl of the session or the lease that r renews, or 0 if the tree has none.
func ttlOf(tree *store.Snapshot, r *renewal) time.Duration {
	path := store.SessionDir + r.session
	if r.lease != 0 {
		path = keyspace.LeasePath(r.lease)
	}
	body, rev, _ := tree.Get(path)
	if rev <= store.Missing {
		return 0
	}
	if lease, ok := keyspace.ParseLease(path, body); ok {
		return seconds(lease.TTL)
	}
	return ctl.ParseSession(body).TTL
}
