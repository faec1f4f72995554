package membership

import (
	"maps"
	"slices"
	"time"
)

// isolation is the state of a node that hears none of the voters it knows, or for isolatedAfter no majority of them. While the node was cut off,
// they may have been replaced, one by one. It learns the current voters from a snapshot, which other members or
// the processes at the old addresses send.
type isolation struct {
	isolated bool
	next     int           // index of the next process to ask
	askAt    time.Duration // when to ask it
	sender   string        // the last process that sent a note; it may be a newer member than those in /ctl
}

// findCurrentMembers asks the known processes for a snapshot, one after the other, while no voter is heard.
func (c *Controller) findCurrentMembers(v *view) {
	s := &c.isolation
	if on := c.isIsolated(v); on != s.isolated {
		s.isolated = on
		c.changes++ // so that the node dials all of them
	}
	if !s.isolated || c.now < s.askAt {
		return
	}
	if ids := c.others(v); len(ids) > 0 {
		next := (s.next + 1) % len(ids)
		if !c.config.Fetch(ids[next]) {
			return
		}
		s.next = next
	}
	s.askAt = c.now + askInterval
}

// isIsolated reports whether the cluster has other voters and this node hears none of them, or has heard too few for isolatedAfter. Several
// voters may have been cut off together. If all of them have ended, there is nothing to wait for: the snapshot that this node began with may
// be older than their successors.
func (c *Controller) isIsolated(v *view) bool {
	alone := len(v.voters) == 1 && v.voter
	if c.founding != nil || alone {
		return false
	}
	return !c.HearsVoter() || c.othersEnded(v) || c.engine.MajoritySilence() >= isolatedAfter
}

// othersEnded reports whether all other voters have ended: another process or none is at their address, or they have deleted their
// registration.
func (c *Controller) othersEnded(v *view) bool {
	return !slices.ContainsFunc(v.voters, func(id string) bool {
		return id != c.config.ID && !c.isReplaced(v, id) && IsRegistered(v.tree, id)
	})
}

// others returns the ids of all processes that may be members. Those at known addresses may be newer than /ctl here.
func (c *Controller) others(v *view) []string {
	ids := append(slices.Collect(maps.Values(c.idAtAddr)), c.isolation.sender)
	for _, m := range v.roster.members {
		ids = append(ids, m.id)
	}
	slices.Sort(ids)
	ids = slices.Compact(ids)
	return slices.DeleteFunc(ids, func(id string) bool { return id == c.config.ID || id == "" || c.isReplaced(v, id) })
}
