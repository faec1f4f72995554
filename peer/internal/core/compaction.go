package core

import (
	"github.com/ha/doozerd/internal/keyspace"
	"github.com/ha/doozerd/store"
)

// compactKeys proposes a compaction when the history of etcd's keys nears this node's limit. At the limit the store drops
// history by itself, and then members would disagree on which revisions can be read.
func (c *Core) compactKeys() {
	keys, limit := c.store.Snapshot().Keys(), c.store.KeyHistoryBytes()
	if keys == nil || c.compacting || keys.HistoryBytes() <= limit/4*3 {
		return
	}
	revision := keys.CompactionFor(limit / 2)
	if revision == 0 || !c.engine.Writable() {
		return
	}
	c.compacting = true
	c.Propose(keyspace.Do(keyspace.Op{Kind: keyspace.Compact, Revision: revision}).Append(nil), func(store.Event, error) {
		c.compacting = false
	})
}
