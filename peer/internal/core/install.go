package core

import (
	"fmt"

	"github.com/ha/doozerd/internal/journal"
	"github.com/ha/doozerd/peer/codec"
	"github.com/ha/doozerd/peer/internal/transfer"
	"github.com/ha/doozerd/store"
)

// This file connects a Core to package transfer.

// transferView is what the transfers see of a Core.
type transferView struct{ *Core }

func (v transferView) Send(n codec.Note) { v.note(n) }

func (v transferView) Install(head *codec.Part, b *store.Builder, fetched journal.Fetched) error {
	return v.installAt(head, b, fetched)
}

// SetHost lets a core send and fetch the changes that a host lacks. Without a host, it only has snapshots.
func (c *Core) SetHost(h transfer.Host) {
	c.source.SetHost(h)
	c.fetcher.SetHost(h)
}

func (c *Core) installAt(head *codec.Part, b *store.Builder, fetched journal.Fetched) error {
	before, wasVoter, install := uint64(0), false, c.store.CatchUp
	if c.engine == nil {
		install = c.store.Install // the store may have the data of a former cluster, or wrong data
		if err := c.begin(head.Snapshot); err != nil {
			return err
		}
	} else {
		if now := c.store.Snapshot().Rev(); head.Rev < now && head.Snapshot.Instance > c.engine.LastApplied() {
			return fmt.Errorf("%w: instance %d is of rev %d, and here is rev %d", codec.ErrImpossible, head.Snapshot.Instance, head.Rev, now)
		}
		before, wasVoter = c.engine.LastApplied(), c.engine.Writable()
		newer, err := c.engine.Install(head.Snapshot)
		if !newer || err != nil {
			return err
		}
	}
	if head.Rev > c.store.Snapshot().Rev() {
		c.store.SetLogIndex(FirstLogIndex(head.Snapshot.Instance + 1))
		if err := c.installTree(b, install); err != nil {
			panic("peer: broken: the engine went on from a snapshot, and the store did not: " + err.Error())
		}
	}
	c.fetcher.NoteFetched(fetched, head.DifferenceSize == 0)
	if head.DifferenceSize > 0 {
		c.log.Info("took the missed changes", "after", fetched.After, "rev", head.Rev, "changes", len(fetched.Events), "bytes", head.DifferenceSize)
	} else {
		c.log.Info("took a snapshot", "instance", head.Snapshot.Instance, "before", before, "rev", head.Rev, "files", head.Files)
	}
	c.members.Installed(head.Snapshot, wasVoter)
	c.suspectPredecessors()
	if c.engine.Writable() != wasVoter {
		c.pulse.at = c.now
	}
	return nil
}

// suspectPredecessors tells the engine that the other members with the address of this process have ended. A process that was restarted
// would otherwise choose one of them as its upstream, and wait for it.
func (c *Core) suspectPredecessors() {
	for _, m := range c.members.Hosts() {
		if m.Addr == c.config.Addr && m.ID != c.config.ID {
			c.engine.Suspect(m.ID)
		}
	}
}
