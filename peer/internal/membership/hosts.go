package membership

import (
	"slices"

	"github.com/ha/doozerd/peer/codec"
)

// Hosts returns the members and their addresses. Until the first files of a cluster are applied, these are its first voters.
func (c *Controller) Hosts() []codec.Voter {
	// The founding ends only in the next turn, and a founder that catches up may apply changes of the members before that.
	// Without an engine, the store may still hold the files of the former cluster.
	if c.founding != nil && (c.engine == nil || !isFounded(c.store.Snapshot())) {
		return c.founding.Voters
	}
	hosts := make([]codec.Voter, 0, len(c.roster.members))
	for _, m := range c.roster.members {
		hosts = append(hosts, codec.Voter{ID: m.id, Addr: m.addr})
	}
	return hosts
}

// HostsWithout returns the sorted addresses at which this voter hears no member of a wanted release. It looks at the
// addresses of all members, and at the expected ones, which may be other names of those.
func (c *Controller) HostsWithout(isWanted func(release string) bool, expected []string) (lacking []string) {
	v := &view{tree: c.store.Snapshot(), voters: c.engine.Voters()}
	for _, m := range c.roster.members {
		if !c.hasLiveLink(v, m.id) || !isWanted(bodyOf(v.tree, nodePath(m.id, versionFile))) {
			lacking = append(lacking, m.addr)
		}
	}
	for _, addr := range expected {
		isThere := func(m member) bool { return m.addr == addr || m.id == c.idAtAddr[addr] }
		if !slices.ContainsFunc(c.roster.members, isThere) {
			lacking = append(lacking, addr)
		}
	}
	slices.Sort(lacking)
	return slices.Compact(lacking)
}

// hasLiveLink reports whether this voter knows that a member runs. An observer sends only to one voter, which reports that.
func (c *Controller) hasLiveLink(v *view, id string) bool {
	switch {
	case id == c.config.ID:
		return true
	case slices.Contains(v.voters, id):
		return c.isSending(id)
	}
	at, isKnown := c.silence.lastHeard[id]
	return isKnown && c.now-at < c.unreportedLimit() && !c.isReplaced(v, id)
}

// SlotHosts returns the addresses of the members in the slots.
func (c *Controller) SlotHosts() (addrs []string) {
	if c.founding != nil {
		for _, v := range c.founding.Voters {
			addrs = append(addrs, v.Addr)
		}
		return addrs
	}
	for _, m := range c.roster.members {
		if _, ok := c.roster.slotOf(m.id); ok {
			addrs = append(addrs, m.addr)
		}
	}
	return addrs
}

// Slots returns the number of slots.
func (c *Controller) Slots() int {
	if c.founding != nil {
		return c.founding.Slots
	}
	return len(c.roster.slots)
}

// MajorityConnected reports whether this voter hears a majority, not counting the voters whose connection was closed.
func (c *Controller) MajorityConnected() bool {
	for voters := range c.engine.Deciding() {
		heard := slices.DeleteFunc(c.heardOf(voters), c.isGone)
		if len(heard) < majority(len(voters)) {
			return false
		}
	}
	return true
}
