package recovery

import (
	"slices"

	"github.com/ha/doozerd/consensus"
	"github.com/ha/doozerd/peer/codec"
	"github.com/ha/doozerd/peer/internal/membership"
	"github.com/ha/doozerd/store"
)

// This file has the guards of the transitions. None of them changes anything.

// hasQuorum is stricter than Members.Majority: a voter whose connection was closed does not count. So a process that
// was started in place of that voter does not join a cluster that is about to be lost.
func (m *Machine) hasQuorum() bool {
	if !m.view.Engine().Writable() {
		return m.view.Members().Majority()
	}
	return m.view.Members().MajorityConnected()
}

// IsLost reports whether so many voters have exited that there can be no quorum.
func (m *Machine) IsLost() bool {
	for voters := range m.view.Engine().Deciding() {
		if count(voters, m.Lives) <= len(voters)/2 {
			return true
		}
	}
	return false
}

// Lives reports whether a voter may still vote. Silence proves nothing.
func (m *Machine) Lives(id string) bool {
	switch addr := m.AddrOf(id); {
	case id == m.config.ID:
		return true
	case addr == "": // it had lost its registration before this node joined, so only earlier members can look for it
		return !m.anotherHasLeft()
	case addr == m.config.Addr: // this process has taken its place
		return false
	default:
		k := m.contacts[addr]
		return k == nil || !k.isGone(id, m.view.Now())
	}
}

// anotherHasLeft reports whether a process that has all the data of this node has found the cluster lost, and has left.
func (m *Machine) anotherHasLeft() bool {
	return m.anyAnswers(func(k *contact) bool { return k.hasLeft && k.rev >= m.view.Tree().Rev() })
}

// mayFound reports whether this host is among the founders of the next cluster.
func (m *Machine) mayFound(founders []string) bool {
	return slices.Contains(founders, m.config.Addr) && len(founders) <= codec.MaxAssembly
}

// mayAbstain reports whether a member of a lost cluster may stop voting for good. An unreachable host may be the last
// voter of a cluster that has changed its voters and continues, so the member waits for it unless it is complete.
func (m *Machine) mayAbstain(founders []string) bool {
	if m.anyAnswers(m.objects) || m.survivorIsAhead() {
		return false
	}
	return m.foundersAnswer(founders) && (m.isComplete() || len(m.SilentHosts()) == 0)
}

// objects reports whether a process has a quorum or newer data, or may still name a successor of this cluster. One that
// has left with newer data must claim this host: the voters that this node knows may not be the last ones.
func (m *Machine) objects(k *contact) bool {
	newer := k.rev > m.view.Tree().Rev()
	if k.hasLeft && (!newer || m.claim.Hosts != nil) {
		return false
	}
	return k.hasQuorum || newer || m.view.Now() < k.awaitUntil
}

// survivorIsAhead reports whether another member has applied more. That one abstains first.
func (m *Machine) survivorIsAhead() bool {
	e := m.view.Engine()
	for p := range e.Peers() {
		if p.Applied > e.LastApplied() && m.isSurvivor(p.ID) {
			return true
		}
	}
	return false
}

// isSurvivor reports whether another member answers and has not left.
func (m *Machine) isSurvivor(id string) bool {
	k, now := m.contacts[m.AddrOf(id)], m.view.Now()
	return k.answers(now) && !k.isGone(id, now)
}

// foundersAnswer reports whether a quorum of the founders is reachable, this host included.
func (m *Machine) foundersAnswer(founders []string) bool {
	others := count(founders, func(addr string) bool { return addr != m.config.Addr && m.contacts[addr].answers(m.view.Now()) })
	return 1+others > len(founders)/2
}

// isComplete reports whether each quorum needs this node, so that nothing was decided without it. That is so if there
// were one or two voters, and they are the last ones. Other survivors do not count: one that is unreachable later may
// have founded a cluster meanwhile.
func (m *Machine) isComplete() bool {
	for voters := range m.view.Engine().Deciding() {
		if !slices.Contains(voters, m.config.ID) || len(voters)-1 > len(voters)/2 {
			return false
		}
	}
	return !m.mayHaveOtherVoters()
}

// mayHaveOtherVoters reports whether this node has voted for a change of the members that it has not applied. The
// change may have been decided, and later voters may continue without this node.
func (m *Machine) mayHaveOtherVoters() bool {
	e := m.view.Engine()
	votes, _ := e.Votes(e.LastApplied())
	return slices.ContainsFunc(votes, func(v consensus.Message) bool {
		return changesRoster(v.Batch) || slices.ContainsFunc(v.Votes, func(v consensus.Vote) bool { return changesRoster(v.Batch) })
	})
}

func changesRoster(b consensus.Batch) bool {
	return slices.ContainsFunc(b.Mutations, func(encoded []byte) bool {
		m, err := store.DecodeMutation(encoded) // no transaction can change these files
		return err == nil && membership.ConcernsRoster(m.Path)
	})
}

func count(all []string, is func(string) bool) (n int) {
	for _, s := range all {
		if is(s) {
			n++
		}
	}
	return n
}
