package recovery

import (
	"slices"
	"time"

	"github.com/ha/doozerd/peer/codec"
)

// HasEnded reports whether process id has exited, given what is at its address now: nobody listens, or another process
// was found. found is "" if none is known. An unreachable address proves nothing.
func HasEnded(id, found string, vacant bool) bool { return vacant || found != "" && found != id }

// A contact is what is known of the process at an address.
type contact struct {
	id           string        // "" if nobody listens there
	answeredAt   time.Duration // when it last said something; 0 if it has not
	rev          int64         // the newest rev that it had in this cluster, when it last said so
	refusedSince time.Duration // since when nobody listens; 0 if somebody does
	hasQuorum    bool          // in this cluster
	elsewhere    bool          // it is a member of another cluster
	awaitUntil   time.Duration // until then, it may say that its cluster succeeds this one; 0 if it has answered
	hasLeft      bool          // it has left this cluster for good
	abstainedAt  time.Duration // when it first said so, or asked for votes; 0 if it has done neither
	isLeaving    bool          // it was asked to stop
	unregistered bool          // a member is there that the data of this node does not name: it may be a later voter
}

// answers reports whether the process is reachable. k may be nil.
func (k *contact) answers(now time.Duration) bool {
	if k == nil || k.id == "" {
		return false
	}
	return k.answeredAt > 0 && now-k.answeredAt < answerTimeout
}

// is reports whether member id is at the address, and not in another cluster. k may be nil.
func (k *contact) is(id string) bool { return k != nil && k.id == id && !k.elsewhere }

// isVacant reports whether no process is at the address.
func (k *contact) isVacant(now time.Duration) bool {
	return k.refusedSince > 0 && now-k.refusedSince >= endedAfter
}

// isGone reports whether process id, which was at this address, has exited or has left the cluster.
func (k *contact) isGone(id string, now time.Duration) bool {
	left := k.id != "" && (k.elsewhere || k.hasLeft)
	return left || HasEnded(id, k.id, k.isVacant(now))
}

func (k *contact) noteAbstaining(now time.Duration) {
	k.answeredAt = now
	if k.abstainedAt == 0 {
		k.abstainedAt = now
	}
}

func (m *Machine) contactAt(addr string) *contact {
	if len(m.contacts) >= MaxContacts {
		m.contacts = map[string]*contact{}
	}
	if m.contacts[addr] == nil {
		m.contacts[addr] = &contact{}
	}
	return m.contacts[addr]
}

func (m *Machine) meet(addr, id string) *contact {
	k := m.contactAt(addr)
	if k.id != id {
		*k = contact{id: id, unregistered: k.unregistered}
	}
	k.refusedSince = 0
	m.CheckSoon()
	return k
}

// Met says that process id is at addr.
func (m *Machine) Met(addr, id string) { m.meet(addr, id) }

// Inbound says that a process has dialled this node. So it lives, even if nobody listens at its address.
func (m *Machine) Inbound(addr, id, cluster string) {
	if addr != m.config.Addr {
		m.Met(addr, id)
		m.MetMember(addr, cluster)
	}
}

// MetMember says of which cluster the process at addr is a member. It may not be registered.
func (m *Machine) MetMember(addr, cluster string) {
	k := m.contactAt(addr)
	k.unregistered = k.unregistered || cluster == m.view.Cluster()
}

// MetElsewhere says that the process at addr is a member of another cluster.
func (m *Machine) MetElsewhere(addr, id string) {
	k, now := m.meet(addr, id), m.view.Now()
	if !k.elsewhere {
		k.awaitUntil = now + answerTimeout
	}
	k.elsewhere, k.answeredAt = true, now
}

// Refused says that nobody listens at addr.
func (m *Machine) Refused(addr string) {
	if k := m.contactAt(addr); k.refusedSince == 0 {
		*k = contact{refusedSince: max(m.view.Now(), 1), unregistered: k.unregistered}
	}
}

// noteRegistered notes which contacts are registered by now. From then on, the data says whether they still are.
func (m *Machine) noteRegistered() {
	for _, h := range m.view.Members().Hosts() {
		if k := m.contacts[h.Addr]; k != nil && k.id == h.ID {
			k.unregistered = false
		}
	}
}

// forgetAnswers makes this node poll all hosts again. One that had no quorum earlier may have one now.
func (m *Machine) forgetAnswers() {
	m.pollAt = m.view.Now()
	for _, k := range m.contacts {
		k.answeredAt = 0
	}
}

// anyAnswers reports whether a reachable process satisfies is.
func (m *Machine) anyAnswers(is func(*contact) bool) bool {
	for _, k := range m.contacts {
		if k.answers(m.view.Now()) && is(k) {
			return true
		}
	}
	return false
}

// OthersRecover reports whether another member began to abstain a moment ago, and is about to found the next cluster.
func (m *Machine) OthersRecover() bool {
	return m.anyAnswers(func(k *contact) bool { return k.abstainedAt > 0 && m.view.Now()-k.abstainedAt < foundsWithin })
}

// SeesOtherCluster reports whether this node searches, and knows a member of another cluster. That one may
// succeed this cluster. Members of different clusters have no links, so this node must say that it has none.
func (m *Machine) SeesOtherCluster() bool {
	if m.Searches() {
		for _, k := range m.contacts {
			if k.elsewhere {
				return true
			}
		}
	}
	return false
}

// IsLeaving reports whether another member has said that it was asked to stop.
func (m *Machine) IsLeaving(id string) bool {
	k := m.contacts[m.AddrOf(id)]
	return k != nil && k.id == id && k.isLeaving
}

// OthersStay reports whether another member answers that stays longer than this node. If all were asked to stop, the
// one with the highest id stays longest. A voter relies neither on a member that has given up its slot, because that
// one exits soon, nor on one that does not have the newest data yet.
func (m *Machine) OthersStay() bool {
	return slices.ContainsFunc(m.view.Members().Hosts(), func(h codec.Voter) bool {
		k, e := m.contacts[h.Addr], m.view.Engine()
		if h.ID == m.config.ID || !k.is(h.ID) || !k.answers(m.view.Now()) {
			return false
		}
		outlasts := h.ID > m.config.ID && (!e.Writable() || slices.Contains(e.Voters(), h.ID))
		hasData := !e.Writable() || k.rev >= m.view.Tree().Rev()
		return (!k.isLeaving || outlasts) && hasData
	})
}
