package recovery

import (
	"slices"
	"strings"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/peer/codec"
)

// This file has the Assemble messages that a member sends and receives.

// greetContacts polls all hosts. It greets the process that was found at an address, or else the member that is
// registered there.
func (m *Machine) greetContacts() {
	for _, h := range m.view.Members().Hosts() {
		if m.contacts[h.Addr] == nil && h.ID != m.config.ID {
			m.tellQuorum(h.ID, codec.AssembleGreet)
		}
	}
	for _, addr := range m.OtherHosts() {
		if k := m.contacts[addr]; k != nil && k.id != "" {
			m.tellQuorum(k.id, codec.AssembleGreet)
		}
	}
}

// tellQuorum says that this node is a member, and whether it has a quorum.
func (m *Machine) tellQuorum(to string, kind codec.AssembleKind) {
	m.tell(to, codec.Assemble{
		Kind: kind, List: strings.Join(m.Founders(), " "), Journal: m.data(true),
		NoMajority: m.phase.LacksQuorum() || kind == codec.AssembleGreeted, Leaving: m.view.Members().IsLeaving(),
	})
}

func (m *Machine) tell(to string, a codec.Assemble) {
	a.Addr = m.config.Addr
	m.send(codec.Note{Kind: codec.Assembling, To: to, Assemble: &a})
}

// data describes the tree of this node.
func (m *Machine) data(memory bool) *codec.Journal {
	tree := m.view.Tree()
	origin, _, _ := tree.Get(ctl.OriginPath)
	return &codec.Journal{Cluster: m.view.Cluster(), Rev: tree.Rev(), Origin: ctl.ValidOrigin(origin), Memory: memory}
}

// Offer returns a note for a process that looks for a cluster: this node is not in its list, and has left a lost
// cluster with the data. If no host of the list has data that is as new, they must not begin without this node.
func (m *Machine) Offer(to string) codec.Note {
	offer := codec.Assemble{Kind: codec.AssembleGreet, Addr: m.config.Addr, Left: m.view.Cluster(), Journal: m.data(true)}
	return codec.Note{Kind: codec.Assembling, From: m.config.ID, To: to, Assemble: &offer}
}

// Take handles an Assemble.
func (m *Machine) Take(g Message) []Action {
	switch {
	case g.Role == 0:
	case m.view.Engine() != nil:
		m.record(g)
		m.answer(g)
	case g.GreetsFrom() == m.view.Cluster():
		// A member that cannot send its data needs this host to found the next cluster. A process that assembles gets
		// no answer: one without a list would tell it not to wait for this host, whose journal may be the newest.
		m.tell(g.From, codec.Assemble{Kind: codec.AssembleGreeted})
	}
	return m.takeActions()
}

// record notes what a message says of its sender.
func (m *Machine) record(g Message) {
	k, cluster, now := m.meet(g.Addr, g.From), m.view.Cluster(), m.view.Now()
	k.answeredAt, k.isLeaving, k.hasQuorum, k.rev = now, g.Leaving, g.hasQuorumIn(cluster), max(k.rev, g.revIn(cluster))
	switch {
	case g.Left == cluster:
		k.hasLeft = true
		k.noteAbstaining(now)
		m.takeClaim(g.Claim())
	case g.Left != "" && g.Succeeds(cluster):
		k.elsewhere = true // it has left a later cluster, and no longer knows how it has voted here
		m.takeClaim(g.Claim())
	}
	if g.Role == Member && g.Cluster != cluster {
		k.elsewhere, k.awaitUntil = true, 0
	}
	if g.Succeeds(cluster) {
		m.metLaterData(g)
	}
}

// takeClaim keeps the best claim that names this host.
func (m *Machine) takeClaim(theirs Claim) {
	if slices.Contains(theirs.Hosts, m.config.Addr) && theirs.Outranks(m.claim) {
		m.claim = theirs
	}
}

// answer tells the sender of a question that this node is a member, and whether it has a quorum.
func (m *Machine) answer(g Message) {
	if g.Role == Member || g.Kind == codec.AssembleGreeted {
		return
	}
	if !g.InMemory() {
		m.do(Action{Kind: NoteJoiner})
	}
	if m.Enabled() && (m.phase.Abstains() || !m.hasQuorum()) {
		m.tellQuorum(g.From, codec.AssembleGreeted)
		return
	}
	m.tell(g.From, codec.Assemble{
		Kind: codec.AssembleMember, Cluster: m.view.Cluster(), List: strings.Join(m.ownHostsAmong(g.Hosts()), " "),
		Leaving: m.view.Members().IsLeaving(), Journal: m.data(false),
	})
}

// ownHostsAmong returns the hosts of a list that have a member of this cluster, or are in the -a of this node. By these,
// a process whose list leads to two clusters finds its own.
func (m *Machine) ownHostsAmong(list []string) []string {
	own := append(m.OtherHosts(), m.config.Addr)
	return slices.DeleteFunc(list, func(addr string) bool { return !slices.Contains(own, addr) })
}
