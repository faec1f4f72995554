package peer

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/ha/doozerd/peer/codec"
	"github.com/ha/doozerd/peer/link"
)

// A contact is what is known of the process at an address.
type contact struct {
	id           string        // "" if nobody listens there
	answeredAt   time.Duration // when it last said something; 0 if it has not
	rev          int64         // the newest rev that it had in this cluster, when it last said so
	refusedSince time.Duration // since when nobody listens; 0 if somebody does
	hasMajority  bool          // it is a member of this cluster, and hears a majority
	elsewhere    bool          // it is a member of another cluster
	awaitUntil   time.Duration // until then, it may say that its cluster goes on with the data of this one; 0 if it has answered
	hasLeft      bool          // it has left this cluster for good
	stoppedAt    time.Duration // when it first said so, or asked for votes; 0 if it has done neither
	isLeaving    bool          // it was asked to stop
	unregistered bool          // a member is there that the data of this node does not name: it may be a later voter
}

func (c *Core) contactAt(addr string) *contact {
	if c.regroup.contacts == nil || len(c.regroup.contacts) >= maxContacts {
		c.regroup.contacts = map[string]*contact{}
	}
	k := c.regroup.contacts[addr]
	if k == nil {
		k = &contact{}
		c.regroup.contacts[addr] = k
	}
	return k
}

// metContact records that a process is at addr.
func (c *Core) metContact(addr, id string) *contact {
	k := c.contactAt(addr)
	if k.id != id {
		*k = contact{id: id, unregistered: k.unregistered}
	}
	k.refusedSince, c.regroup.lookAt = 0, c.now
	return k
}

// hailed says that a process has dialled this node. So it has not ended, even if nobody listens at its address.
func (c *Core) hailed(from link.Remote) {
	if from.Addr != c.config.Addr {
		c.metContact(from.Addr, from.ID)
		c.noteMember(from.Addr, from.Cluster)
	}
}

// noteMember records of which cluster the process at addr is a member. It may not be registered.
func (c *Core) noteMember(addr, cluster string) {
	k := c.contactAt(addr)
	k.unregistered = k.unregistered || cluster == c.cluster
}

// metElsewhere records that the process at addr is a member of another cluster.
func (c *Core) metElsewhere(addr, id string) {
	k := c.metContact(addr, id)
	if !k.elsewhere {
		k.awaitUntil = c.now + contactSilence
	}
	k.elsewhere, k.answeredAt = true, c.now
}

func (c *Core) refusedContact(addr string) {
	k := c.contactAt(addr)
	if k.refusedSince == 0 {
		*k = contact{refusedSince: max(c.now, 1), unregistered: k.unregistered}
	}
}

// noteStopped records that the process has given up this cluster, and is about to found the next one.
func (k *contact) noteStopped(now time.Duration) {
	if k.answeredAt = now; k.stoppedAt == 0 {
		k.stoppedAt = now
	}
}

func (k *contact) answers(now time.Duration) bool {
	return k.id != "" && k.answeredAt > 0 && now-k.answeredAt < contactSilence
}

// isVacant reports whether no process is at the address.
func (k *contact) isVacant(now time.Duration) bool {
	return k.refusedSince > 0 && now-k.refusedSince >= endedAfter
}

// hasEnded reports whether process id, which was at this address, has ended or has left the cluster.
func (k *contact) hasEnded(id string, now time.Duration) bool {
	return k.isVacant(now) || k.id != "" && (k.id != id || k.elsewhere || k.hasLeft)
}

// hostsToDial returns the addresses of hosts to dial that may not be registered: all while there is no majority, and otherwise those of the
// list of a voter. All hosts of the list may have been away for so long that nobody there knows this cluster.
func (c *Core) hostsToDial() []string {
	switch {
	case c.lacksQuorum():
		return c.otherHosts()
	case c.engine == nil || !c.engine.Writable():
		return nil
	}
	registered := map[string]bool{c.config.Addr: true}
	for _, m := range c.members.Hosts() {
		registered[m.Addr] = true
	}
	return slices.DeleteFunc(slices.Clone(c.config.Attach), func(addr string) bool { return registered[addr] })
}

// unregisteredHosts returns any process at the hosts to dial, and the one that was met there last. A link tells its process only once, and
// outlasts the time for which the router keeps the address of a silent one.
func (c *Core) unregisteredHosts() (peers []link.Peer) {
	for _, addr := range c.hostsToDial() {
		peers = append(peers, link.Peer{Addr: addr})
		if k := c.regroup.contacts[addr]; k != nil && k.id != "" {
			peers = append(peers, link.Peer{ID: k.id, Addr: addr})
		}
	}
	return peers
}

// otherHosts returns the addresses of the other hosts that may have a say: those of the members, those of the list that this
// process was started with, and those from which a member has dialled that is not registered in the data of this node. If this node
// was cut off while the voters changed, only that member may know the present ones.
func (c *Core) otherHosts() []string {
	addrs := slices.Clone(c.config.Attach)
	for _, m := range c.members.Hosts() {
		addrs = append(addrs, m.Addr)
	}
	for addr, k := range c.regroup.contacts {
		if k.unregistered {
			addrs = append(addrs, addr)
		}
	}
	slices.Sort(addrs)
	return slices.DeleteFunc(slices.Compact(addrs), func(addr string) bool { return addr == c.config.Addr || addr == "" })
}

// answeringHosts returns the processes that answer on the other hosts.
func (c *Core) answeringHosts() (peers []link.Peer) {
	for _, addr := range c.otherHosts() {
		if k := c.regroup.contacts[addr]; k != nil && k.answers(c.now) {
			peers = append(peers, link.Peer{ID: k.id, Addr: addr})
		}
	}
	return peers
}

// silentHosts returns the addresses of the other hosts where no process answers, but one may live.
func (c *Core) silentHosts() (addrs []string) {
	for _, addr := range c.otherHosts() {
		k := c.regroup.contacts[addr]
		if k == nil || !k.answers(c.now) && !k.isVacant(c.now) {
			addrs = append(addrs, addr)
		}
	}
	return addrs
}

// greetContacts asks all hosts how they are. It greets the process that was found at an address, or else the member that is
// registered there.
func (c *Core) greetContacts() {
	for _, m := range c.members.Hosts() {
		if c.regroup.contacts[m.Addr] == nil && m.ID != c.config.ID {
			c.tellContact(m.ID, codec.AssembleGreet)
		}
	}
	hosts := c.otherHosts()
	for _, addr := range slices.Sorted(maps.Keys(c.regroup.contacts)) { // in the same order in each simulation
		if k := c.regroup.contacts[addr]; k.id != "" && slices.Contains(hosts, addr) {
			c.tellContact(k.id, codec.AssembleGreet)
		}
	}
}

// tellContact says that this node is a member, and whether its cluster has a majority.
func (c *Core) tellContact(to string, kind codec.AssembleKind) {
	tree := c.store.Snapshot()
	c.note(codec.Note{Kind: codec.Assembling, To: to, Assemble: &codec.Assemble{
		Kind: kind, Addr: c.config.Addr, List: strings.Join(c.foundingHosts(), " "), NoMajority: c.regroup.alone || kind == codec.AssembleGreeted, Leaving: c.members.IsLeaving(),
		Journal: &codec.Journal{Cluster: c.cluster, Rev: tree.Rev(), Origin: originOf(tree), Memory: true},
	}})
}

// onAssembling tells a process that looks for a cluster, or another member that has no majority, that this node is a member, and
// whether the cluster has a majority.
func (c *Core) onAssembling(n *codec.Note) {
	m := n.Assemble
	if m == nil {
		return
	}
	if c.engine == nil {
		// A member that cannot send its data needs this host to found the next cluster. A process that assembles gets no answer: one
		// without a list would tell it not to wait for this host, whose journal may be the newest.
		if m.Kind == codec.AssembleGreet && m.Journal != nil && m.Journal.Cluster == c.cluster && !isAssembling(m) {
			c.note(codec.Note{Kind: codec.Assembling, To: n.From, Assemble: &codec.Assemble{Kind: codec.AssembleGreeted, Addr: c.config.Addr}})
		}
		return
	}
	k := c.metContact(m.Addr, n.From)
	if k.isLeaving = m.Leaving; m.Left == c.cluster {
		k.hasLeft = true
		k.noteStopped(c.now)
	}
	k.answeredAt, k.hasMajority = c.now, c.saysMajority(m)
	if j := m.Journal; j != nil && j.Cluster == c.cluster && (j.Memory || m.Kind == codec.AssembleMember) {
		k.rev = max(k.rev, j.Rev)
	}
	c.takeClaim(m)
	if m.Left != c.cluster && c.hasGoneOn(m) {
		k.elsewhere = true // it no longer knows how it has voted here
	}
	if m.Kind == codec.AssembleMember && m.Cluster != c.cluster {
		k.elsewhere, k.awaitUntil = true, 0
		c.metSuccessor(n.From, m)
	}
	if c.lacksDiskQuorum() && !c.regroup.alone && c.hasLaterData(m) {
		c.leaveForLaterEpoch() // its cluster may need this host to recover
	}
	if m.Kind == codec.AssembleMember || m.Kind == codec.AssembleGreeted {
		return
	}
	if m.Journal == nil || !m.Journal.Memory { // it is no member
		c.members.Joining()
	}
	if c.mayRegroup() && (c.regroup.stopped || !c.hasMajority()) {
		c.tellContact(n.From, codec.AssembleGreeted)
		return
	}
	tree := c.store.Snapshot()
	c.note(codec.Note{Kind: codec.Assembling, To: n.From, Assemble: &codec.Assemble{
		Kind: codec.AssembleMember, Addr: c.config.Addr, Cluster: c.cluster, Leaving: c.members.IsLeaving(), Journal: &codec.Journal{Cluster: c.cluster, Rev: tree.Rev(), Origin: originOf(tree)},
	}})
}

// saysMajority reports whether m comes from a member of this cluster that has a majority. A member that was asked to stop greets
// others although it has one.
func (c *Core) saysMajority(m *codec.Assemble) bool {
	if m.Kind == codec.AssembleMember {
		return m.Cluster == c.cluster
	}
	return !m.NoMajority && m.Left == "" && m.Journal != nil && m.Journal.Memory && m.Journal.Cluster == c.cluster
}

// forgetAnswers makes this node ask all hosts again. One that had no majority earlier may have one now.
func (c *Core) forgetAnswers() {
	c.regroup.askAt = c.now
	for _, k := range c.regroup.contacts {
		k.answeredAt = 0
	}
}

// isLeaving reports whether another member has said that it was asked to stop.
func (c *Core) isLeaving(id string) bool {
	k := c.regroup.contacts[c.addrOf(id)]
	return k != nil && k.id == id && k.isLeaving
}

// othersStay reports whether another member answers that stays longer than this node. If all were asked to stop, the one with the
// highest id stays longest. A voter relies neither on a member that has given up its slot, because that one ends soon, nor on one that
// does not have the newest data yet.
func (c *Core) othersStay() bool {
	staysLonger := func(id string) bool {
		return id > c.config.ID && (!c.engine.Writable() || slices.Contains(c.engine.Voters(), id))
	}
	rev := c.store.Snapshot().Rev()
	for _, m := range c.members.Hosts() {
		k := c.regroup.contacts[m.Addr]
		if m.ID == c.config.ID || k == nil || k.id != m.ID || k.elsewhere || !k.answers(c.now) {
			continue
		}
		if (!k.isLeaving || staysLonger(m.ID)) && (!c.engine.Writable() || k.rev >= rev) {
			return true
		}
	}
	return false
}
