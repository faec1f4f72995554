package core

import (
	"fmt"
	"slices"

	"github.com/ha/doozerd/internal/backend"
	"github.com/ha/doozerd/store"
)

// Level 4 is a part of the data, like level 3. But members of 1.16.0 do not support it, and the raise ends the way back to
// that release. So only a new cluster gets there without the operator. A node proposes a mutation with a ticket only
// after it has applied the raise, and package peer keeps such mutations from processes of 1.16.0.

// HasLevel4 reports whether this node may propose mutations with tickets.
func (c *Core) HasLevel4() bool { return c.level.impliesLevel4 || c.store.Snapshot().HasLevel4() }

// RaiseToLevel4 raises a cluster that is at level 3. The error is a [backend.ForbiddenError] if a member runs an earlier
// release, or one of [Core.Propose].
func (c *Core) RaiseToLevel4(done func(error)) {
	if c.HasLevel4() {
		done(nil)
		return
	}
	if id := c.level.lacksTickets(c.level.members()); id != "" {
		done(backend.ForbiddenError(fmt.Sprintf("the level cannot be raised: %s runs a release before 1.17.0: upgrade that host first", c.members.Named(id))))
		return
	}
	c.ProposeWith(Proposal{Mutation: store.RaiseToLevel4().Append(nil), Waits: c.config.Durable, Done: func(e store.Event, err error) {
		if err == nil && e.Err != nil {
			err = blockedRaise(store.Level4Path, e.Err)
		}
		if err == nil {
			c.logRaise(store.LevelTickets, e.Rev)
		}
		done(err)
	}})
}

// lacksTickets returns one of the processes that is known to run an earlier release, or "".
func (l *level) lacksTickets(ids []string) string {
	if lacks := l.core.config.LacksTickets; lacks != nil {
		if i := slices.IndexFunc(ids, lacks); i >= 0 {
			return ids[i]
		}
	}
	return ""
}

// recordLevel4 proposes the raise for a new cluster, unless one is under way.
func (l *level) recordLevel4() {
	if l.isRecording4 {
		return
	}
	l.isRecording4 = true
	l.core.Submit(Proposal{Mutation: store.RaiseToLevel4().Append(nil), Done: func(e store.Event, err error) {
		l.isRecording4 = false
		l.impliesLevel4 = l.impliesLevel4 && err != nil
		if err == nil && e.Err == nil {
			l.core.logRaise(store.LevelTickets, e.Rev)
		}
	}})
}

// upgradeAdvice is for a cluster whose members could all run at level 4.
const upgradeAdvice = "the cluster is at level 3, so a write fails if its node does: run doozer upgrade, which ends the way back to 1.16.0"

// awaitsUpgrade reports whether only the command of the operator is missing for level 4. Only a voter meets all members.
func (l *level) awaitsUpgrade() bool {
	return l.current() == store.LevelKeys && l.core.Writable() && l.lacksTickets(l.members()) == ""
}
