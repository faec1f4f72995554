package membership

import (
	"slices"

	"github.com/ha/doozerd/consensus"
	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/store"
)

// restoreVoterSlot puts a current voter back into a slot when no slot names a member any more. The voters stay
// voters until some slot names a member, whatever a client wrote there.
func (c *Controller) restoreVoterSlot(v *view) {
	if !v.voter || c.founding != nil || len(v.roster.voters) > 0 || !IsRegistered(v.tree, c.config.ID) {
		return
	}
	path := c.slotToRestore(v)
	c.Request(store.Mutation{Op: store.Set, Path: path, Guard: max(revOf(v.tree, path), store.Missing), Body: []byte(c.config.ID)})
}

// slotToRestore returns a slot for this voter, which no slot names. Each such voter gets another one of the
// slots that name no current voter. (A voter that a slot names only has to register again.)
func (c *Controller) slotToRestore(v *view) string {
	open := slices.DeleteFunc(slices.Clone(v.roster.slots), func(l slot) bool { return slices.Contains(v.voters, l.id) })
	place := 0
	for _, id := range v.voters[:slices.Index(v.voters, c.config.ID)] {
		if _, named := v.roster.slotOf(id); !named {
			place++
		}
	}
	if place < len(open) {
		return open[place].path
	}
	if path := slotPath(len(v.roster.slots) + place); revOf(v.tree, path) == store.Missing {
		return path
	}
	return calDir + c.config.ID
}

// takeSlot claims a free slot, which makes an observer a voter. Observers that wait at the same time claim
// different slots.
func (c *Controller) takeSlot(v *view) {
	if v.voter && !c.hasVoted && !c.isJoiningAt(c.config.Addr) { // a seated process may have been evicted during its join
		c.hasVoted = !c.isDurable() || slices.Contains(c.diskHosts(), c.config.Addr)
	}
	if v.voter || c.leaving.on || len(v.roster.voters) == 0 || !IsRegistered(v.tree, c.config.ID) {
		return
	}
	if _, taken := v.roster.slotOf(c.config.ID); taken || IsRemoved(v.tree, c.config.ID) || !c.config.MayVote() {
		return
	}
	free := v.roster.free()
	if len(free) == 0 {
		free = c.lentSlots(v)
	}
	if len(free) == 0 || len(v.voters) >= consensus.MaxVoters {
		return
	}
	for _, l := range free {
		if _, asked := c.requests[l.path]; asked {
			return
		}
	}
	l := free[c.rank(v)%len(free)]
	c.Request(store.Mutation{Op: store.Set, Path: l.path, Guard: l.rev, Body: []byte(c.config.ID)})
}

// IsVoterHost reports whether this process is a voter, was one when it began to leave, or has a slot that waits for it: a
// free one, or that of the last process at its address.
func (c *Controller) IsVoterHost() bool {
	if c.leaving.on {
		return c.leaving.wasVoterHost
	}
	isOwn := func(m member) bool {
		_, hasSlot := c.roster.slotOf(m.id)
		return hasSlot && m.addr == c.config.Addr
	}
	hasRoom := len(c.roster.free()) > 0 && len(c.roster.voters) < consensus.MaxVoters
	mayVote := c.config.MayVote() && !IsRemoved(c.store.Snapshot(), c.config.ID)
	return c.isWritable() || mayVote && (hasRoom || slices.ContainsFunc(c.roster.members, isOwn))
}

// Seat registers the processes on the listed disk hosts, and gives them the free slots of a new epoch. ids has them by address.
// All of that is one batch: slot by slot, the voters would for a moment be too few to spare a host that the disks can spare.
func (c *Controller) Seat(ids map[string]string) {
	free := c.roster.free()
	for _, d := range ctl.ParseQuorum(bodyOf(c.store.Snapshot(), ctl.QuorumPath)).Current {
		if id := ids[d.Addr]; id != "" && d.Addr != c.config.Addr && len(free) > 0 {
			c.Request(file{nodePath(id, addrFile), d.Addr}.create())
			c.Request(store.Mutation{Op: store.Set, Path: free[0].path, Guard: free[0].rev, Body: []byte(id)})
			free = free[1:]
		}
	}
}

// isJoiningAt reports whether the member at addr was seated, and has not registered itself yet.
func (c *Controller) isJoiningAt(addr string) bool {
	return c.isDurable() && slices.ContainsFunc(c.roster.members, func(m member) bool {
		return m.addr == addr && !HasRegisteredItself(c.store.Snapshot(), m.id)
	})
}

// lentSlots returns the slots that a restarted disk host of a durable cluster takes back: those of voters whose disks do
// not count. A process that has voted before was demoted on purpose, or is unreliable.
func (c *Controller) lentSlots(v *view) (lent []slot) {
	hosts := c.diskHosts()
	if c.hasVoted || !slices.Contains(hosts, c.config.Addr) {
		return nil
	}
	for _, m := range v.roster.members {
		switch l, ok := v.roster.slotOf(m.id); {
		case ok && m.addr == c.config.Addr: // see replaceRestarted
			return nil
		case ok && !slices.Contains(hosts, m.addr):
			lent = append(lent, l)
		}
	}
	return lent
}

// keepOneSlot frees all slots of a member but the first. A node may claim a slot twice when it does not learn in time
// that the first claim succeeded. That node may then fail, so every voter frees its second slot, too.
func (c *Controller) keepOneSlot(v *view) {
	for _, l := range v.roster.slots {
		first, _ := v.roster.slotOf(l.id)
		isSecond := l.id != "" && first.path != l.path
		mayFree := v.voter || l.id == c.config.ID
		if isSecond && mayFree {
			c.emptySlot(l)
		}
	}
}

// emptySlot frees slot l. It reports whether this call made a new request.
func (c *Controller) emptySlot(l slot) (begun bool) {
	return c.Request(store.Mutation{Op: store.Set, Path: l.path, Guard: l.rev})
}

// rank returns the position of this process among the observers.
func (c *Controller) rank(v *view) (rank int) {
	for _, m := range v.roster.members {
		if m.id < c.config.ID && !slices.Contains(v.voters, m.id) {
			rank++
		}
	}
	return rank
}

// keepEscaped removes all other members after an escape: first it frees their slots, in one batch, then it
// deletes their registrations. It is done when the engine knows that this node is the only voter, which may be
// later than the slots say so.
func (c *Controller) keepEscaped(v *view) {
	if !c.escaping {
		return
	}
	if !c.engine.Escaping() {
		c.escaping = false
		return
	}
	if _, ok := v.roster.slotOf(c.config.ID); !ok {
		c.Request(store.Mutation{Op: store.Set, Path: slotPath(0), Guard: max(revOf(v.tree, slotPath(0)), 0), Body: []byte(c.config.ID)})
	}
	for _, l := range v.roster.slots {
		if l.id != "" && l.id != c.config.ID {
			c.emptySlot(l)
		}
	}
	for _, m := range v.roster.members {
		if m.id != c.config.ID {
			c.unregister(v, m.id)
		}
	}
}

// BetterSurvivor returns the id of a voter that should escape instead of this node, or "". While a change of the
// voters is incomplete, the former voters may have decided some instances without this node. A former voter can
// adopt what they accepted; this node cannot. If this node is a former voter itself, it is the one: what it lacks came later.
func (c *Controller) BetterSurvivor() string {
	for voters := range c.engine.Deciding() {
		if slices.Contains(voters, c.config.ID) {
			break
		}
		if heard := c.heardOf(voters); len(heard) > 0 {
			return heard[0]
		}
	}
	return ""
}
