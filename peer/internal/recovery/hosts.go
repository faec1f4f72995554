package recovery

import (
	"slices"

	"github.com/ha/doozerd/peer/codec"
)

// This file has the sets of hosts that a member polls, waits for, and founds the next cluster with.

// RememberAddrs keeps the addresses of the members and of all voters that still decide. After a change of the voters,
// those from before decide for a while, and may not be registered any more. Call it after each change of the members,
// because the next decision may delete a registration.
func (m *Machine) RememberAddrs() {
	addrs := map[string]string{}
	for voters := range m.view.Engine().Deciding() {
		for _, id := range voters {
			addrs[id] = m.addrs[id]
		}
	}
	for _, h := range m.view.Members().Hosts() {
		addrs[h.ID] = h.Addr
	}
	m.addrs = addrs
}

// AddrOf returns the address of a member, or of a voter that was one, or "".
func (m *Machine) AddrOf(id string) string {
	for _, h := range m.view.Members().Hosts() {
		if h.ID == id {
			return h.Addr
		}
	}
	return m.addrs[id]
}

// Founders returns the sorted addresses of the hosts that found the next cluster. All members must find the same ones:
//
//   - If a process that has left this cluster claims this host, its list counts.
//   - Otherwise they are the hosts of the voters, also if no slot names these any more. If they are fewer than the
//     hosts of the list that this process was started with, that list fills them up. So a host that was replaced is
//     left out, and one that has only lost its slot is not.
func (m *Machine) Founders() []string {
	if hosts := m.claim.Hosts; hosts != nil {
		return hosts
	}
	addrs := m.view.Members().SlotHosts()
	if len(addrs) == 0 {
		addrs = m.hostsWithoutSlots()
	}
	slices.Sort(addrs)
	addrs = slices.Compact(addrs)
	if list := m.config.Attach; slices.Contains(list, m.config.Addr) {
		for _, addr := range list {
			if len(addrs) < len(list) && !slices.Contains(addrs, addr) {
				addrs = append(addrs, addr)
			}
		}
	}
	slices.Sort(addrs)
	return addrs
}

// hostsWithoutSlots returns the hosts of the voters that no slot names any more. If none of these is registered either,
// it returns those of the members: a process that was started in the place of such a voter cannot know that, and would
// wait for it.
func (m *Machine) hostsWithoutSlots() (addrs []string) {
	voters, members := m.view.Engine().Voters(), m.view.Members().Hosts()
	if len(members) > 0 && !slices.ContainsFunc(members, func(h codec.Voter) bool { return slices.Contains(voters, h.ID) }) {
		for _, h := range members[:min(len(members), codec.MaxAssembly)] {
			addrs = append(addrs, h.Addr)
		}
		return addrs
	}
	for _, id := range voters {
		if addr := m.AddrOf(id); addr != "" {
			addrs = append(addrs, addr)
		}
	}
	return addrs
}

// OtherHosts returns the sorted addresses of the other hosts that may have a say: those of the members, those of the
// list that this process was started with, and those from which an unregistered member has dialled. If this node was
// partitioned while the voters changed, only that member may know the present ones.
func (m *Machine) OtherHosts() []string {
	addrs := slices.Clone(m.config.Attach)
	for _, h := range m.view.Members().Hosts() {
		addrs = append(addrs, h.Addr)
	}
	for addr, k := range m.contacts {
		if k.unregistered {
			addrs = append(addrs, addr)
		}
	}
	slices.Sort(addrs)
	return slices.DeleteFunc(slices.Compact(addrs), func(addr string) bool { return addr == m.config.Addr || addr == "" })
}

// AnsweringHosts returns the processes that answer on the other hosts.
func (m *Machine) AnsweringHosts() (found []codec.Voter) {
	for _, addr := range m.OtherHosts() {
		if k := m.contacts[addr]; k.answers(m.view.Now()) {
			found = append(found, codec.Voter{ID: k.id, Addr: addr})
		}
	}
	return found
}

// SilentHosts returns the addresses of the other hosts where no process answers, but one may live.
func (m *Machine) SilentHosts() []string {
	return slices.DeleteFunc(m.OtherHosts(), func(addr string) bool {
		k, now := m.contacts[addr], m.view.Now()
		return k != nil && (k.answers(now) || k.isVacant(now))
	})
}

// hostsToDial returns the addresses of hosts to dial that may not be registered: all while the node searches, and
// otherwise those of the list of a voter. All hosts of the list may have been away for so long that nobody there knows
// this cluster.
func (m *Machine) hostsToDial() []string {
	switch e := m.view.Engine(); {
	case m.Searches():
		return m.OtherHosts()
	case e == nil || !e.Writable():
		return nil
	}
	registered := map[string]bool{m.config.Addr: true}
	for _, h := range m.view.Members().Hosts() {
		registered[h.Addr] = true
	}
	return slices.DeleteFunc(slices.Clone(m.config.Attach), func(addr string) bool { return registered[addr] })
}

// ToDial returns any process (without an ID) at each host to dial, and the one that was met there last. A link names
// its process only once, and outlasts the time for which the router keeps the address of a silent one.
func (m *Machine) ToDial() (wanted []codec.Voter) {
	for _, addr := range m.hostsToDial() {
		wanted = append(wanted, codec.Voter{Addr: addr})
		if k := m.contacts[addr]; k != nil && k.id != "" {
			wanted = append(wanted, codec.Voter{ID: k.id, Addr: addr})
		}
	}
	return wanted
}
