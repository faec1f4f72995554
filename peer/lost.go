package peer

import (
	"slices"
	"strings"

	"github.com/ha/doozerd/consensus"
	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/internal/succession"
	"github.com/ha/doozerd/peer/codec"
	"github.com/ha/doozerd/peer/membership"
	"github.com/ha/doozerd/store"
)

// mayStop reports whether this node may stop for good. All of this must hold:
//
//   - So many voters have ended that no majority is left. A voter has ended if another process is at its address, or if nobody
//     has listened there for endedAfter and no process has dialled from there. Silence proves nothing. For a voter without an address, see lives.
//   - Every other host that may have a say answers or has ended: see otherHosts. One that is silent may be the last voter of a
//     cluster that has changed its voters and goes on. It need not be waited for if each majority needs this node, because nothing
//     can have been decided without it.
//   - No member that answers has a majority, or newer data than this node. If one with newer data has left, its list names this host: the
//     voters that this node knows may not be the last ones.
//   - A process that was just met in another cluster has had the time to say whether that goes on with the data of this one.
//   - This host is one of those that found the next cluster, and a majority of them answers.
//   - No survivor has applied more than this node.
func (c *Core) mayStop() bool {
	r := &c.regroup
	hosts := c.foundingHosts()
	r.lost = c.isLost() && slices.Contains(hosts, c.config.Addr) && len(hosts) <= codec.MaxAssembly
	if !r.lost {
		return false
	}
	present := 1
	for _, addr := range hosts {
		if k := r.contacts[addr]; addr != c.config.Addr && k != nil && k.answers(c.now) {
			present++
		}
	}
	rev := c.store.Snapshot().Rev()
	for _, k := range r.contacts {
		switch {
		case !k.answers(c.now):
		case k.hasLeft && (k.rev <= rev || r.claim.Hosts != nil):
		case k.hasMajority || k.rev > rev || c.now < k.awaitUntil:
			return false
		}
	}
	for p := range c.engine.Peers() {
		if p.Applied > c.engine.LastApplied() && c.isSurvivor(p.ID) {
			return false
		}
	}
	r.complete = c.isComplete()
	return present > len(hosts)/2 && (r.complete || len(c.silentHosts()) == 0)
}

// isLost reports whether so many voters have ended that there can be no majority.
func (c *Core) isLost() bool {
	for voters := range c.engine.Deciding() {
		if countIf(voters, c.lives) <= len(voters)/2 {
			return true
		}
	}
	return false
}

// isComplete reports whether each majority needs this node. That is so if there were one or two voters, and they are the last ones. Then
// nothing was decided without it. Other survivors do not count: one that is silent later may have founded a cluster meanwhile.
func (c *Core) isComplete() bool {
	for voters := range c.engine.Deciding() {
		if !slices.Contains(voters, c.config.ID) || len(voters)-1 > len(voters)/2 {
			return false
		}
	}
	return !c.mayHaveOtherVoters()
}

// mayHaveOtherVoters reports whether this node has voted for a change of the members that it has not applied. The change may have been
// decided, and later voters may go on without this node.
func (c *Core) mayHaveOtherVoters() bool {
	votes, _ := c.engine.Votes(c.engine.LastApplied())
	return slices.ContainsFunc(votes, func(m consensus.Message) bool {
		return changesRoster(m.Batch) || slices.ContainsFunc(m.Votes, func(v consensus.Vote) bool { return changesRoster(v.Batch) })
	})
}

func changesRoster(b consensus.Batch) bool {
	return slices.ContainsFunc(b.Mutations, func(encoded []byte) bool {
		m, err := store.DecodeMutation(encoded) // no transaction can change these files
		return err == nil && membership.ConcernsRoster(m.Path)
	})
}

// lives reports whether a voter may still vote.
func (c *Core) lives(id string) bool {
	if id == c.config.ID {
		return true
	}
	addr := c.addrOf(id)
	if addr == "" { // it had lost its registration before this node joined, so only earlier members can look for it
		return !c.anotherHasLeft()
	}
	k := c.regroup.contacts[addr]
	return addr != c.config.Addr && (k == nil || !k.hasEnded(id, c.now)) // this process has taken the place of one at its own address
}

// anotherHasLeft reports whether a process that has all the data of this node has found the cluster lost, and has left it.
func (c *Core) anotherHasLeft() bool {
	for _, k := range c.regroup.contacts {
		if k.hasLeft && k.answers(c.now) && k.rev >= c.store.Snapshot().Rev() {
			return true
		}
	}
	return false
}

// isSurvivor reports whether another member answers and has not left.
func (c *Core) isSurvivor(id string) bool {
	k := c.regroup.contacts[c.addrOf(id)]
	return k != nil && !k.hasEnded(id, c.now) && k.answers(c.now)
}

func countIf(ids []string, is func(string) bool) (n int) {
	for _, id := range ids {
		if is(id) {
			n++
		}
	}
	return n
}

// hasMajority is a stricter Majority: a voter whose connection was closed does not count. So a process that was started in place
// of that voter does not join a cluster that is about to be lost.
func (c *Core) hasMajority() bool {
	if !c.engine.Writable() {
		return c.members.Majority()
	}
	return c.members.MajorityConnected()
}

// rememberAddrs keeps the addresses of the members and of all voters that still decide. After a change of the voters, those from before
// decide for a while, and may not be registered any more. It is called after each change of the members, because the next decision may
// delete a registration.
func (c *Core) rememberAddrs() {
	addrs := map[string]string{}
	for voters := range c.engine.Deciding() {
		for _, id := range voters {
			addrs[id] = c.regroup.addrs[id]
		}
	}
	for _, m := range c.members.Hosts() {
		addrs[m.ID] = m.Addr
	}
	c.regroup.addrs = addrs
}

// noteRegistered notes which contacts are registered by now. From then on, the data says whether they still are.
func (c *Core) noteRegistered() {
	for _, m := range c.members.Hosts() {
		if k := c.regroup.contacts[m.Addr]; k != nil && k.id == m.ID {
			k.unregistered = false
		}
	}
}

// addrOf returns the address of a member, or of a voter that was one, or "".
func (c *Core) addrOf(id string) string {
	for _, m := range c.members.Hosts() {
		if m.ID == id {
			return m.Addr
		}
	}
	return c.regroup.addrs[id]
}

// foundingHosts returns the sorted addresses of the hosts that found the next cluster. All members must find the same ones:
//
//   - If a process that has left this cluster names this host, its list counts.
//   - Otherwise they are the hosts of the voters, also if no slot names these any more. If they are fewer than the hosts of the list that this
//     process was started with, hosts of that list fill it up. So a host that was replaced is left out, and one that has only lost its slot
//     is not.
func (c *Core) foundingHosts() []string {
	if hosts := c.regroup.claim.Hosts; hosts != nil {
		return hosts
	}
	addrs := c.members.SlotHosts()
	if len(addrs) == 0 {
		addrs = c.hostsWithoutSlots()
	}
	slices.Sort(addrs)
	addrs = slices.Compact(addrs)
	if list := c.config.Attach; slices.Contains(list, c.config.Addr) {
		for _, addr := range list {
			if len(addrs) < len(list) && !slices.Contains(addrs, addr) {
				addrs = append(addrs, addr)
			}
		}
	}
	slices.Sort(addrs)
	return addrs
}

// hostsWithoutSlots returns the hosts of the voters that no slot names any more. If none of these is registered either, it returns those of
// the members: a process that was started in the place of such a voter cannot know that, and would wait for it.
func (c *Core) hostsWithoutSlots() (addrs []string) {
	voters, members := c.engine.Voters(), c.members.Hosts()
	if len(members) > 0 && !slices.ContainsFunc(members, func(m codec.Voter) bool { return slices.Contains(voters, m.ID) }) {
		for _, m := range members[:min(len(members), codec.MaxAssembly)] {
			addrs = append(addrs, m.Addr)
		}
		return addrs
	}
	for _, id := range voters {
		if addr := c.addrOf(id); addr != "" {
			addrs = append(addrs, addr)
		}
	}
	return addrs
}

// takeClaim keeps the claim of a process that has left this cluster, or one that has gone on with its data, if this host is in the list.
func (c *Core) takeClaim(m *codec.Assemble) {
	theirs := succession.Claim{Data: m.Journal, Hosts: strings.Fields(m.List)}
	if (m.Left == c.cluster || c.hasGoneOn(m)) && slices.Contains(theirs.Hosts, c.config.Addr) && theirs.Outranks(c.regroup.claim) {
		c.regroup.claim = theirs
	}
}

// hasGoneOn reports whether m comes from a process that has left a cluster which has gone on with the data of this one.
func (c *Core) hasGoneOn(m *codec.Assemble) bool {
	return m.Left != "" && c.hasLaterData(m)
}

// hasLaterData reports whether m comes from a process with the data of a successor of this cluster.
func (c *Core) hasLaterData(m *codec.Assemble) bool {
	return m.Journal != nil && ctl.ParseOrigin([]byte(m.Journal.Origin)).Has(c.cluster)
}
