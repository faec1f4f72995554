package sim

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/ha/doozerd/peer/codec"
)

// A grown cluster began as doozerd -l A does: with one host and one slot. The other hosts have joined as observers. So its only voter
// is alone for a moment whenever the observers are restarted.
//
// If all list only the first host, that one founds a cluster unless a member dials it soon after its start. It cannot know of silent members, so
// these runs have no pauses and no unnoticed ends.

func (p *plan) grow(r *rand.Rand) { p.voters, p.spares, p.grownTo = 1, 0, pick(r, 2, 3, 3, 5) }

// gracePeriod returns how long a supervisor waits between SIGTERM and SIGKILL. Processes that list only others never found a cluster, so there it
// waits as long as the manual asks: if the last one were killed, an operator would have to start one with another command.
func (p *plan) gracePeriod() time.Duration {
	if p.listsOthers {
		return 90 * time.Second
	}
	return killAfter
}

// startFirst starts the first process of a host in the list.
func (w *world) startFirst(addr string) {
	switch {
	case w.plan.grownTo == 0:
		w.startListed(addr)
	case addr == w.hostList[0]:
		id := w.newID()
		w.start(id, addr, nil, clusterSecret, &codec.Founding{Cluster: clusterID, Slots: 1, Voters: []codec.Voter{{ID: id, Addr: addr}}})
	default:
		w.when(tickEvery, func() bool { return len(votersOf(w.alive())) > 0 }, func() { w.startListed(addr) })
	}
}

// allHaveJoined reports whether a member runs on each host of the list.
func (w *world) allHaveJoined() bool {
	return !slices.ContainsFunc(w.hostList, func(addr string) bool { return w.at[addr] == nil || !w.at[addr].stepper.HasJoined() })
}
