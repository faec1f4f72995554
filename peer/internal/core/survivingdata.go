package core

import (
	"math"

	"github.com/ha/doozerd/consensus"
	"github.com/ha/doozerd/peer/codec"
	"github.com/ha/doozerd/store"
)

// SurvivingData returns a function that prepares the data of the lost cluster for the next one. That may take some seconds, so it can run
// on another goroutine. Call survivingData once.
func (c *Core) SurvivingData() func() (*Recovery, error) {
	for _, votes := range c.regroup.Adopted() {
		c.engine.Adopt(votes)
	}
	c.source.ForgetAll()
	tail := c.closeLog()
	mutations := tail.mutations()
	before := c.store.Snapshot()
	written := c.store.Last().Time
	if written.IsZero() {
		written = c.joinedAt
	}
	j := codec.Journal{Cluster: c.cluster, Time: written.UnixMilli(), Memory: true, Complete: c.regroup.Complete(), Slots: c.members.Slots()}
	contact := c.contactOf(mutations)
	return func() (*Recovery, error) {
		now, tree := c.config.Time(), before
		j.Known = tree.Rev()
		if len(mutations) > 0 {
			s, err := scratchStore(tree.Rev(), EachFile(tree), tree)
			if err != nil {
				return nil, err
			}
			s.SetChanged(now)
			j.Known = tail.applyTo(s)
			tree = s.Snapshot()
		}
		j.Rev = tree.Rev()
		r, err := newRecovery(j, c.config.Cluster, now, newestChange(before), EachFile(tree), tree)
		if err == nil {
			r.contact, r.tail = contact(tree), tail
		}
		return r, err
	}
}

// A logTail is the end of the log of a lost cluster, which this node had not applied. The votes of the last members decide it.
type logTail struct {
	entries []tailEntry

	// Up to these instances, this node knows each decision; and has at least a vote for each.
	decidedUpTo, votedUpTo uint64
}

// A tailEntry is a mutation in a logTail.
type tailEntry struct {
	mutation []byte
	instance uint64
	logIndex uint64
	rev      int64 // the last one that it makes after the data of this node
}

// closeLog decides the instances that this node has not applied.
func (c *Core) closeLog() (t logTail) {
	last := c.engine.LastApplied()
	t.decidedUpTo, t.votedUpTo = last, last
	messages, _ := c.engine.Votes(last)
	for _, m := range messages {
		if m.Range.Lo != t.votedUpTo+1 {
			break
		}
		if t.votedUpTo++; m.Kind == consensus.Decided && t.decidedUpTo+1 == t.votedUpTo {
			t.decidedUpTo++
		}
	}
	c.engine.Escape()
	decisions := c.engine.Ready().Decisions
	for i, batch := range c.batchesOf(decisions) {
		d := decisions[i]
		for k, m := range batch {
			t.entries = append(t.entries, tailEntry{mutation: m, instance: d.Instance, logIndex: FirstLogIndex(d.Instance) + uint64(k)})
		}
	}
	return t
}

func (t *logTail) mutations() (all [][]byte) {
	for _, e := range t.entries {
		all = append(all, e.mutation)
	}
	return all
}

// applyTo applies all mutations to a store. It returns the last rev of which it is certain that the cluster had decided it.
func (t *logTail) applyTo(s *store.Store) (decided int64) {
	decided = s.Snapshot().Rev()
	for k, event := range s.ApplyAll(t.mutations()) {
		if t.entries[k].rev = event.Rev; t.entries[k].instance <= t.decidedUpTo {
			decided = event.Rev
		}
	}
	return decided
}

// after returns the mutations that a journal lacks which has everything up to a log index.
func (t *logTail) after(index uint64) (missing [][]byte) {
	for _, e := range t.entries {
		if e.logIndex > index {
			missing = append(missing, e.mutation)
		}
	}
	return missing
}

// indexOf returns the log index of the mutation that made a rev. Only as long as this node has missed nothing before can it know that. Otherwise
// the result is the highest one: a write that is missing is not worse than one that happens twice.
func (t *logTail) indexOf(rev int64) uint64 {
	for _, e := range t.entries {
		if e.rev >= rev && e.instance <= t.votedUpTo {
			return e.logIndex
		}
	}
	return math.MaxUint64
}
