package session

import (
	"cmp"
	"container/heap"
	"slices"

	"github.com/ha/doozerd/peer/codec"
	"github.com/ha/doozerd/store"
)

// A leader that is replaced sends its timers to its successor. Otherwise, frequent takeovers would keep the lock of a dead client
// forever. A handover that is lost or late only delays an expiry.

// handOver sends the timers of a leader that grants nothing any more.
func (k *Keeper) handOver(c *lessor, successor string) {
	if successor == "" || successor == k.config.ID {
		return
	}
	timers := make([]codec.Timer, 0, len(c.sessions)+len(c.leases.heap))
	for id, e := range c.sessions {
		timers = append(timers, codec.Timer{Session: id, Rev: e.rev, Age: k.now - e.renewed})
	}
	slices.SortFunc(timers, func(a, b codec.Timer) int { // a simulation must be repeatable
		if a.Rev != b.Rev {
			return cmp.Compare(a.Rev, b.Rev)
		}
		return cmp.Compare(a.Session, b.Session)
	})
	for _, t := range c.leases.heap {
		timers = append(timers, codec.Timer{Lease: t.ID, Rev: t.Rev, Age: k.now - (t.end - seconds(t.TTL))})
	}
	timers = slices.DeleteFunc(timers, func(t codec.Timer) bool { return t.Age <= 0 })
	for part := range slices.Chunk(timers, codec.MaxRenewals) {
		k.config.Send(codec.Note{Kind: codec.Renewed, To: successor, Handover: codec.Handover{Term: c.rev, Timers: part}})
	}
}

// takeHandover keeps the timers of the newest term for a scan. They may arrive before this node has applied its own takeover.
func (k *Keeper) takeHandover(h codec.Handover) {
	if h.Term > k.handed.Term {
		k.handed = codec.Handover{Term: h.Term}
	}
	if len(h.Timers) == 0 || h.Term != k.handed.Term || len(k.handed.Timers) >= maxHandedTimers {
		return
	}
	k.handed.Timers = append(k.handed.Timers, h.Timers...)
	if k.asLeader() != nil {
		k.scanSoon()
	}
}

// inherit advances timers to those of the leader just before this one. The time that the handover has taken is not counted.
func (k *Keeper) inherit(tree *store.Snapshot) {
	if _, rev := k.keeper(); rev <= k.handed.Term {
		return // this node has yet to apply the takeover
	}
	c := k.asLeader()
	if c == nil || c.before.rev != k.handed.Term || c.before.hadOutage {
		k.handed.Timers = nil
		return
	}
	count := min(len(k.handed.Timers), maxTimersPerScan)
	for _, timer := range k.handed.Timers[:count] {
		if timer.Lease == 0 {
			k.inheritSession(c, tree, timer)
		} else {
			k.inheritLease(c, timer)
		}
	}
	k.handed.Timers = k.handed.Timers[count:]
	if len(k.handed.Timers) > 0 {
		k.scanSoon()
	} else {
		k.handed.Timers = nil
	}
}

func (k *Keeper) inheritSession(c *lessor, tree *store.Snapshot, timer codec.Timer) {
	if e := k.leaseOf(c, tree, timer.Session); e != nil && e.rev == timer.Rev && !e.isOwn {
		e.renewed = min(e.renewed, k.now-timer.Age)
		c.due = min(c.due, e.due())
	}
}

func (k *Keeper) inheritLease(c *lessor, timer codec.Timer) {
	if t := k.timerOf(c, timer.Lease); t != nil && t.Rev == timer.Rev && !t.isOwn {
		t.end = min(t.end, k.now-timer.Age+seconds(t.TTL))
		t.due = min(t.due, t.expiry())
		heap.Fix(&c.leases.heap, t.index)
	}
}
