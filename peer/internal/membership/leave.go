package membership

import (
	"slices"
	"time"

	"github.com/ha/doozerd/consensus"
	"github.com/ha/doozerd/store"
)

// leaving is the state of a node that was asked to stop. The node first gives its slot to another member, then
// waits until a majority of the voters has applied all instances that it voted on, and then deletes its
// registration.
type leaving struct {
	on                  bool
	done                bool
	wasVoterHost        bool          // when the node was asked to stop
	askedAtRaw          time.Duration // when the node was asked to stop, in real time, as process supervisors count it
	askedAt             time.Duration // the same on the clock that measures silence
	joiningAt           time.Duration // when a joining process last asked this node for something, in real time
	until               uint64        // the last instance that this node votes on after it gave up its slot
	registrationPending bool          // this node asked to be registered, and the registration has not appeared yet
	loggedCopy          bool          // the log says that the node may have the only copy
	dropped             []string      // voters whose slots this node has asked to empty

	heardAt map[string]time.Duration // when anything last came from others, by id; kept only while this node leaves
}

// Leave begins to hand over the duties of this node. Poll [Controller.Left] and [Controller.LeaveOverdue] to
// learn when it may stop.
func (c *Controller) Leave() {
	if !c.leaving.on {
		c.leaving.wasVoterHost = c.IsVoterHost()
		c.leaving.on, c.leaving.askedAtRaw, c.leaving.askedAt, c.leaving.heardAt = true, c.raw, c.now, map[string]time.Duration{}
	}
	if c.engine != nil {
		c.engine.Linger()
	}
}

// Left reports whether the other members no longer need this node.
func (c *Controller) Left() bool { return c.leaving.done || c.engine == nil }

// LeaveOverdue reports whether the node has waited for the other members as long as it may.
func (c *Controller) LeaveOverdue() bool {
	return c.leaving.on && !c.staysFor(maxLeave) && !c.keepsLastCopy()
}

// keepsLastCopy reports whether this node waits for another host to fetch the data, because all others may be ending, too. If
// several remain, the one with the highest id stays.
func (c *Controller) keepsLastCopy() bool {
	if c.config.IsDurable() { // alone it cannot serve, so waiting would only lengthen the outage
		return false
	}
	return c.engine != nil && !c.isSingleHost() && c.staysFor(c.lastCopyTime()) && !c.config.OthersStay()
}

// isSingleHost reports whether no other host can be expected: the cluster has one slot, and this node never knew another member. That there
// is none now says nothing, because observers that are being restarted have no registration.
func (c *Controller) isSingleHost() bool { return c.Slots() <= 1 && !c.hadOthers }

// lastCopyTime returns how long this node waits for another host. If it has a journal, the next cluster can go on from that.
func (c *Controller) lastCopyTime() time.Duration {
	if c.config.HasJournal() {
		return maxLeave
	}
	return lastCopyKept
}

// staysFor reports whether a leaving node should wait for other processes: for the first d, and beyond that
// while a process is joining that needs this node. If the whole process was stopped meanwhile, on a suspended machine for
// example, the others still get half of d.
func (c *Controller) staysFor(d time.Duration) bool {
	l := &c.leaving
	stayed := min(c.raw-l.askedAtRaw, 2*(c.now-l.askedAt))
	anotherJoins := l.joiningAt > 0 && c.raw-l.joiningAt < joiningPause
	return stayed < d || anotherJoins && stayed < maxLeaveWhileJoining
}

// IsLeaving reports whether this node was asked to stop.
func (c *Controller) IsLeaving() bool { return c.leaving.on }

// Joining says that a joining process asked this node for something, so that a leaving node stays a little
// longer.
func (c *Controller) Joining() { c.leaving.joiningAt, c.hadOthers = c.raw, true }

func (c *Controller) leave(v *view) {
	l := &c.leaving
	slot, named := v.roster.slotOf(c.config.ID)
	switch {
	case !l.on || l.done:
	case c.config.IsDurable() && c.hasQuorumExited(v): // nothing can be handed over, and the disks have the data
		l.done = true
	case v.voter:
		c.giveSlot(v)
	case c.othersGone(v): // keep waiting: restarting hosts may come back for the data
		l.done = !c.keepsLastCopy()
		c.logLastCopy(l.done)
	case c.successorsApplied(v) < majority(len(v.voters)):
		// This node may be the only one to have accepted a value that was chosen, until the successors have
		// applied it.
	case named: // a late registration of this node would make it a voter again
		c.emptySlot(slot)
	case IsRegistered(v.tree, c.config.ID):
		l.registrationPending = false
		c.unregister(v, c.config.ID)
	case l.registrationPending: // a voter may still register this node, and then give it a slot
	case len(filesOf(v.tree, c.config.ID)) > 0:
		c.unregister(v, c.config.ID)
	default:
		l.done = true
	}
}

// giveSlot hands over the slot of this node, if the other voters can continue without it. If all are asked to stop at once, they end
// one after the other. The last one has all data, and waits until a host has come back and fetched it: see keepsLastCopy.
func (c *Controller) giveSlot(v *view) {
	slot, ok := v.roster.slotOf(c.config.ID)
	if _, giving := c.requests[slot.path]; ok && giving {
		return // wait for the result: if it succeeds, the new voters need what this node has accepted
	}
	successor, others := c.successor(v), c.remaining(v)
	nobodyTakesOver := successor.ID == "" && (others == 0 || others+1 < majority(len(v.voters)))
	switch {
	case nobodyTakesOver && c.staysFor(maxLeave) && c.config.OthersStay():
		// Another host that has the data is about to vote.
	case nobodyTakesOver && len(v.voters) > 1 && c.staysFor(c.silenceLimit()):
		// The other voters may be about to answer.
	case nobodyTakesOver:
		if c.leaving.done = !c.keepsLastCopy(); c.leaving.done {
			c.logAbandoned(v, others)
		}
		c.logLastCopy(c.leaving.done)
	case !ok || !c.takeTurnToLeave(v):
	case successor.ID != "" && successor.Silence > c.now-c.leaving.askedAt: // it may have died just before
	case successor.ID != "":
		c.Request(store.Mutation{Op: store.Set, Path: slot.path, Guard: slot.rev, Body: []byte(successor.ID)})
	case c.quorumLagsWithout(v, c.config.ID):
		// The lagging voter may catch up before this node must stop.
	case others < majority(len(v.voters)-1):
		c.dropMissing(v)
	case len(v.roster.voters) > 1:
		c.emptySlot(slot)
	}
}

// leavingPath names the voter that may hand over its slot. If several voters left together, each would find
// enough others, and together they would leave nobody. So they leave one after the other, and each sees who is
// left.
const leavingPath = "/ctl/leaving"

// takeTurnToLeave reports whether leavingPath names this node. It requests the turn if leavingPath names nobody who
// is still a voter, or after turnWait a voter that is silent.
func (c *Controller) takeTurnToLeave(v *view) bool {
	holder, rev := bodyOf(v.tree, leavingPath), revOf(v.tree, leavingPath)
	if holder == c.config.ID {
		return true
	}
	if !slices.Contains(v.voters, holder) || c.isQuiet(holder) && !c.staysFor(turnWait) {
		c.Request(store.Mutation{Op: store.Set, Path: leavingPath, Guard: max(rev, store.Missing), Body: []byte(c.config.ID)})
	}
	return false
}

// forgetTurns deletes leavingPath when the voter that it names has left.
func (c *Controller) forgetTurns(v *view) {
	rev := revOf(v.tree, leavingPath)
	stays := v.voter && !c.leaving.on
	hasLeft := rev > store.Missing && !slices.Contains(v.voters, bodyOf(v.tree, leavingPath))
	if stays && hasLeft && c.myTurn(v, 0) {
		c.Request(store.Mutation{Op: store.Del, Path: leavingPath, Guard: rev})
	}
}

// successor returns the observer that is to get the slot of this node. It must follow this node, be registered
// and be up to date. It must not be leaving: two such nodes would hand the slot back and forth, and neither could end. The
// result has no ID if there is no such observer, or if a slot is free, because observers claim free slots by themselves.
func (c *Controller) successor(v *view) (best consensus.Peer) {
	if len(v.roster.free()) > 0 {
		return best
	}
	applied := c.engine.LastApplied() - min(c.engine.LastApplied(), c.engine.Window())
	for p := range c.engine.Peers() {
		_, named := v.roster.slotOf(p.ID)
		isObserver := !p.Voter && !named && IsRegistered(v.tree, p.ID)
		keepsUp := p.Silence < idleSilence*c.config.FillDelay && p.Applied >= applied
		if stays := !c.config.IsLeaving(p.ID) && !IsRemoved(v.tree, p.ID); isObserver && keepsUp && stays {
			best, applied = p, p.Applied
		}
	}
	return best
}

// dropMissing empties the slots of the voters that have ended or are silent, where the others would have no
// majority otherwise. A new voter that has not answered yet keeps its slot. So does one whose link was closed a moment ago, because it
// may be connecting again. If a voter answers again after this node has asked for its slot, it may lose that nevertheless. Until this is
// decided, no other one may lose its slot, too.
func (c *Controller) dropMissing(v *view) {
	var missing []slot
	for p := range c.engine.Peers() {
		gone := c.isGone(p.ID) && c.engine.Silence(p.ID) >= idleSilence*c.config.FillDelay
		switch l, ok := v.roster.slotOf(p.ID); {
		case !ok || !slices.Contains(v.voters, p.ID):
		case gone || c.isQuiet(p.ID):
			missing = append(missing, l)
		case slices.Contains(c.leaving.dropped, p.ID):
			return
		}
	}
	for _, l := range missing {
		if c.emptySlot(l) {
			c.leaving.dropped = append(c.leaving.dropped, l.id)
		}
	}
}

// logLastCopy logs once that this node waits because it may have the only copy of the data.
func (c *Controller) logLastCopy(done bool) {
	if l := &c.leaving; !done && !l.loggedCopy && !c.config.HasJournal() {
		l.loggedCopy = true
		c.log.Warn("this node may have the only copy of the data: it waits for another host to fetch that. A second signal ends it at once, and the data is lost", "for at most", lastCopyKept)
	}
}

// logAbandoned logs what is lost when this node stops although nobody has taken over.
func (c *Controller) logAbandoned(v *view, others int) {
	switch {
	case others > 0 || c.config.OthersStay():
		c.log.Warn("stopping without a majority: the other hosts cannot write until most hosts run again", "voters", v.voters, "heard", c.heardVoters())
	case c.isSingleHost():
	case c.config.HasJournal() || c.config.IsDurable():
		c.log.Info("no other host took over: the hosts go on from their journals when they are started again")
	default:
		c.log.Warn("no other host took over: the data is lost when this node stops", "voters", v.voters)
	}
}

// remaining returns how many of the other voters are alive.
func (c *Controller) remaining(v *view) (n int) {
	for p := range c.engine.Peers() {
		if slices.Contains(v.voters, p.ID) && !c.isMissing(p) {
			n++
		}
	}
	return n
}

// isMissing reports whether voter p has ended or is silent. A voter that has not answered since this node was
// asked to stop, or since it became a voter, counts as missing too: it may have died just before.
func (c *Controller) isMissing(p consensus.Peer) bool {
	return c.isGone(p.ID) || c.isQuiet(p.ID) || p.RoundTrip == 0 || p.Silence > c.now-c.leaving.askedAt
}

// othersGone reports whether there is no other process left to hand over to. That is so if two conditions hold:
//
//   - The processes of all other voters have ended.
//   - The processes of all former voters that voted with this node have ended, too, or have applied all
//     instances that this node voted on.
//
// A process that is only silent may be cut off. It may depend on this node to learn what was decided.
func (c *Controller) othersGone(v *view) bool {
	for p := range c.engine.Peers() {
		knows := p.Applied >= c.leaving.until && !slices.Contains(v.voters, p.ID)
		if p.Voter && !knows && !(c.isQuiet(p.ID) && c.hasEnded(v, p.ID)) {
			return false
		}
	}
	for id := range c.engine.Former() {
		if !c.hasEnded(v, id) {
			return false
		}
	}
	return true
}

// hasQuorumExited reports whether so many voters have exited that the rest can decide nothing.
func (c *Controller) hasQuorumExited(v *view) bool {
	running := slices.DeleteFunc(slices.Clone(v.voters), func(id string) bool { return c.hasExited(v, id) })
	return len(running) < majority(len(v.voters))
}

// hasEnded reports whether the process id has ended: this node dialled its address and found nobody or another
// process, or it is neither a member nor a voter. (The last voters stay voters even when they are not registered.) A
// closed link proves less, because a kernel also closes the link of a process that is cut off. What was found at an address may be out of date,
// so a process that still sends something has not ended.
func (c *Controller) hasEnded(v *view, id string) bool {
	if at, heard := c.leaving.heardAt[id]; heard && c.now-at < liveSilence*c.config.FillDelay {
		return false
	}
	return c.isReplaced(v, id) || !IsRegistered(v.tree, id) && !slices.Contains(v.voters, id)
}

// isReplaced reports whether this node dialled the address of process id, and found nobody or another process, or has that address itself.
func (c *Controller) isReplaced(v *view, id string) bool {
	addr := bodyOf(v.tree, nodePath(id, addrFile))
	found, dialled := c.idAtAddr[addr]
	bySelf := addr == c.config.Addr && id != c.config.ID
	return bySelf || dialled && found != id
}

// isGone reports whether the remote kernel closed the link to id.
func (c *Controller) isGone(id string) bool {
	_, gone := c.linkClosedAt[id]
	return gone
}

// isQuiet reports whether id has been silent for longer than a live voter may be. A silence includes the round trip.
func (c *Controller) isQuiet(id string) bool {
	for p := range c.engine.Peers() {
		if p.ID == id && p.Voter {
			return p.Silence >= liveSilence*c.config.FillDelay+p.RoundTrip
		}
	}
	return false
}

// successorsApplied returns how many of the voters have applied all instances that this node voted on.
func (c *Controller) successorsApplied(v *view) (n int) {
	for p := range c.engine.Peers() {
		if slices.Contains(v.voters, p.ID) && p.Applied >= c.leaving.until {
			n++
		}
	}
	return n
}
