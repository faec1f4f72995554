package peer

import (
	"time"

	"github.com/ha/doozerd/consensus"
	"github.com/ha/doozerd/internal/succession"
	"github.com/ha/doozerd/peer/codec"
	"github.com/ha/doozerd/peer/link"
)

// A cluster is lost when so many of its voters have ended that the others will never have a majority again. Then its members
// regroup: they found the next cluster together with the processes that were started since, and it goes on with the data that the
// members have in memory. Nobody types anything. For each member, this is the order of events:
//
//  1. It has no majority, and asks the other hosts how they are: see contacts.go. If the majority comes back, it goes on as before.
//  2. It finds that the cluster is lost, and stops: see lost.go. From then on it votes no more, so it is safe for others to rely on
//     what it says.
//  3. It asks the other survivors how they have voted, one after the other: see votes.go.
//  4. It leaves the cluster, and adds what the votes decide to its data: see survivingdata.go.
//  5. It takes part in an assembly, where its data counts like a journal: see running.leaveLostCluster and package bootstrap. If a
//     journal has newer data, that gets what the votes decide after it: see journalvotes.go. Until this node is a member of the next
//     cluster, it still tells others how it has voted.
//
// What clients ask of it meanwhile, it does in the next cluster: see interim.go.
type regrouping struct {
	contacts map[string]*contact // by address
	addrs    map[string]string   // of the members, and of all voters that still decide, by id; some may not be registered any more
	claim    succession.Claim    // what a process says that has left this cluster; it has no hosts if none is known
	lookAt   time.Duration       // when to look again whether there is a majority
	askAt    time.Duration       // when to ask the other hosts again
	alone    bool                // there is no majority
	lost     bool                // and never will be: this node is to found the next cluster

	stopped  bool
	complete bool                // each majority needed this node
	votes    []consensus.Message // of this node, once it has stopped
	adopted  map[string]*votesOf // of the other survivors, by id
	done     bool                // this node knows all votes, and may leave the cluster

	successor link.Remote // a member of a cluster that goes on with the data of this one; its ID is "" if none is known

	tail logTail // once this node has left the cluster
}

// Limits of a regrouping.
const (
	maxContacts    = 1024
	maxVotesInPart = 512
	votesBefore    = 64 // instances whose decisions a stopped node tells, because another one may have applied a little less
)

// tickRegrouping looks for the other members while there is no majority, and stops this node when the cluster is lost.
func (c *Core) tickRegrouping() {
	r := &c.regroup
	if c.now < r.lookAt || !c.mayRegroup() {
		return
	}
	r.lookAt = c.now + c.config.FillDelay/4
	c.rememberAddrs()
	c.noteRegistered()
	wasAlone := r.alone
	r.alone = r.stopped || !c.hasMajority()
	switch {
	case r.alone && !wasAlone:
		c.forgetAnswers()
	case !r.alone:
		r.claim = succession.Claim{} // the hosts may be others when the majority is lost again
		if c.lacksDiskQuorum() {
			c.seekLaterEpoch()
		}
		if !c.members.IsLeaving() {
			return
		}
	}
	asks := c.now >= r.askAt
	if asks {
		r.askAt = c.now + askContacts
		c.greetContacts()
	}
	switch {
	case r.done || !r.alone:
	case r.stopped:
		c.collectVotes(asks)
	case c.mayStop():
		c.stop()
		c.collectVotes(true)
	}
}

// mayRegroup reports whether this node has data that another cluster can go on with. If the founders of an empty cluster end, the
// others start again: see [ErrUnfounded].
func (c *Core) mayRegroup() bool {
	f := c.members.Founding()
	return c.engine != nil && !c.config.FirstRelease && (f == nil || f.Source != "")
}

// stop makes this node vote no more, and answers its proposals. It keeps its votes for the other survivors.
func (c *Core) stop() {
	r := &c.regroup
	if r.stopped {
		return
	}
	r.stopped, r.complete, r.adopted = true, c.isComplete(), map[string]*votesOf{}
	c.endSyncs()
	above := c.engine.LastApplied()
	r.votes, _ = c.engine.Votes(above - min(above, votesBefore))
	if r.votes == nil {
		r.votes, _ = c.engine.Votes(above)
	}
	c.withdraw(c.proposals.lastTag)
	c.endWaiting(ErrNoMajority)
	c.sessions.Abandon(ErrNoMajority)
	c.abandonUpTo(c.proposals.lastTag, errOverdue)
	if r.alone {
		c.log.Warn("most voters have ended: leaving the cluster for the next one", "cluster", c.cluster, "voters", c.engine.Voters(), "rev", c.store.Snapshot().Rev())
	}
}

// metSuccessor lets this node leave its cluster if the one of another process has taken over its data.
func (c *Core) metSuccessor(id string, m *codec.Assemble) {
	if c.lacksQuorum() && !c.regroup.done && c.hasLaterData(m) {
		c.leaveForLaterEpoch()
		c.regroup.successor = link.Remote{ID: id, Addr: m.Addr, Cluster: m.Cluster}
	}
}

// lacksQuorum reports whether this node has no quorum of the voters, or none of the disks.
func (c *Core) lacksQuorum() bool { return c.regroup.alone || c.lacksDiskQuorum() }

// seekLaterEpoch looks for the successor of a cluster that has its voters, but not its disks. It asks the hosts that are
// members of another cluster. The own disk may know of a successor, too.
func (c *Core) seekLaterEpoch() {
	r := &c.regroup
	if c.hasPromisedLaterEpoch() {
		c.leaveForLaterEpoch()
		return
	}
	if c.now < r.askAt || c.members.IsLeaving() { // a leaving node greets all hosts anyway
		return
	}
	r.askAt = c.now + askContacts
	for _, addr := range c.otherHosts() {
		if k := r.contacts[addr]; k != nil && k.elsewhere {
			c.tellContact(k.id, codec.AssembleGreet)
		}
	}
}

// leaveForLaterEpoch gives up a cluster that has a successor. That needs no votes from here.
func (c *Core) leaveForLaterEpoch() {
	if !c.regroup.done {
		if !c.regroup.alone {
			c.log.Warn("a later epoch has begun, and this cluster has no quorum of the disks: leaving it", "cluster", c.cluster)
		}
		c.stop()
		c.regroup.done = true
	}
}

// mayLeaveLostCluster reports whether this node knows all votes, or another cluster already goes on with the data.
func (c *Core) mayLeaveLostCluster() bool { return c.regroup.done }

// waitsForMajority reports whether there is no majority, and this node is a voter, or will be one of the next cluster because this one
// is lost. Nobody else could see a proposal now, so the node keeps it until then.
func (c *Core) waitsForMajority() bool {
	return c.regroup.alone && c.Joined() && (c.engine.Writable() || c.regroup.lost)
}

// seesOtherCluster reports whether this node lacks a quorum, and a host that it knows is a member of another cluster. That one may
// have gone on with the data of this one. Members of different clusters have no links, so this node must say that it has none, to
// find out.
func (c *Core) seesOtherCluster() bool {
	if c.lacksQuorum() && c.Joined() {
		for _, k := range c.regroup.contacts {
			if k.elsewhere {
				return true
			}
		}
	}
	return false
}
