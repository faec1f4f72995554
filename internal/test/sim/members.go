package sim

import (
	"slices"
	"strings"
	"time"

	"github.com/ha/doozerd/consensus"
	"github.com/ha/doozerd/peer/codec"
	"github.com/ha/doozerd/store"
)

const (
	calDir   = "/ctl/cal/"
	nodeDirs = "/ctl/node/"
)

var (
	slotGlob = store.MustParseGlob(calDir + "*")
	addrGlob = store.MustParseGlob(nodeDirs + "*/addr")
)

// addrFile is the file that registers a member.
func addrFile(id string) string { return nodeDirs + id + "/addr" }

func isAddrFile(path string) bool { return addrGlob.Match(path) }

// idIn returns the id in the path of a member's file.
func idIn(path string) string {
	id, _, _ := strings.Cut(path[len(nodeDirs):], "/")
	return id
}

func registered(s *store.Snapshot, id string) bool {
	rev, _ := s.Stat(addrFile(id))
	return rev > 0
}

// checkMembership checks that members change slots and registrations only for a reason. It is called before h has the
// event. The operator may change anything.
func (c *checker) checkMembership(h *history, e store.Event) {
	switch {
	case e.Err != nil || c.w.operatorWrites[e.Path+"="+string(e.Body)]:
	case strings.HasPrefix(e.Path, calDir):
		c.checkSlotChange(h, e.Path, h.slots[e.Path], strings.TrimSpace(string(e.Body)))
	case isAddrFile(e.Path) && e.Op == store.Del:
		if id := idIn(e.Path); c.w.noReasonToEvict(id) {
			c.w.fail("%s was unregistered at rev %d, though nothing was wrong with it", id, e.Rev)
		}
	}
}

// checkSlotChange checks a change that a member made. Members may empty the slot of a voter that is gone, or give it to
// the process that was started in its place. They may give an empty slot to a member.
func (c *checker) checkSlotChange(h *history, slot, before, after string) {
	w := c.w
	voter, successor := w.byID[before], w.byID[after]
	isMember := before != "" && h.addrs[before] != ""
	switch {
	case w.plan.keepsLastVoter && after == "" && !h.anyVoterBut(before):
		w.fail("%s emptied %s, and no voter is left", before, slot)
	case h.returnsSlot(before, w.now):
	case before == after || len(h.slots) == 0 || h.survivor != "" && w.now < w.escapedAt+lateDecision:
	case after == "" && w.plan.closedLinks > 0 && w.someoneLeaves(): // it hardly waits for a voter whose link was closed
	case after == "" && h.returned[before] && w.now < h.registeredAt[before]+lateDecision: // proposed while the slot named no member
	case isMember && after == "" && c.evictedTooSoon(h, before):
		w.fail("%s was evicted from %s before it could be silent there for long enough", before, slot)
	case isMember && w.noReasonToEvict(before):
		w.fail("%s lost %s to %q, though nothing was wrong with it", before, slot, after)
	case voter != nil && voter.leaving: // it may choose any successor
	case isMember && after != "" && h.registeredAt[before] < w.now-lateDecision && voter != nil && successor != nil && successor.addr != voter.addr:
		w.fail("%s took %s from %s, in whose place it was not started", after, slot, before)
	}
}

// anyVoterBut reports whether some slot names a member other than id.
func (h *history) anyVoterBut(id string) bool {
	for _, other := range h.slots {
		if other != id && h.addrs[other] != "" {
			return true
		}
	}
	return false
}

// returnsSlot reports whether a voter has several slots, of which it empties all but one. It may do so for a while after
// it has lost the others, because it does not know that yet.
func (h *history) returnsSlot(id string, now time.Duration) bool {
	s := h.voters[id]
	return s.slots > 1 || s.severalUntil > 0 && now < s.severalUntil+lateDecision
}

// evictedTooSoon reports whether a voter has had its slot for less time than an eviction takes. That says nothing about
// a voter that had another slot shortly before, nor about the first voters. A voter that leaves does not wait as long for
// voters that it does not hear.
func (c *checker) evictedTooSoon(h *history, id string) bool {
	s, least := h.voters[id], c.w.plan.timeout/2
	if c.w.someoneLeaves() {
		least = min(least, time.Duration(float64(dropAfter*fill)/c.w.fastestLeavingClock()))
	}
	wasVoter := s.lost > 0 && s.taken-s.lost < c.w.plan.timeout
	isFirst := s.taken > 0 && (s.taken == h.foundedAt() || s.taken == h.events[0].at)
	return s.taken > c.w.now-least && !wasVoter && !isFirst && c.w.staysMember(id) && c.w.byID[id].memberSince < s.taken
}

// someoneLeaves reports whether a node leaves, or has ended a moment ago: its last proposal may still be decided.
func (w *world) someoneLeaves() bool {
	return slices.ContainsFunc(w.nodes, func(n *node) bool { return n.leaving && !(n.dead && w.now > n.diedAt+lateDecision) })
}

// fastestLeavingClock returns the highest rate that the clock of a node that leaves has had, and at least 1.
func (w *world) fastestLeavingClock() float64 {
	rate := 1.0
	for _, n := range w.nodes {
		if n.leaving {
			rate = max(rate, n.fastestClock)
		}
	}
	return rate
}

// dropAfter is how many fill delays a voter is silent before one that leaves may empty its slot.
const dropAfter = 10

// checkForward checks what an observer asks a voter to propose. It may take a slot only if it is not leaving, with the
// rev of the slot as its guard, and not while the voters have lost all slots: then those restore theirs first.
func (c *checker) checkForward(n *node, note *codec.Note) {
	for _, b := range note.Mutations {
		m, err := store.DecodeMutation(b)
		if err != nil {
			c.w.fail("%s asks for what is no mutation: %v", n.id, err)
			return
		}
		if !strings.HasPrefix(m.Path, calDir) || string(m.Body) != n.id {
			continue
		}
		switch rev, _ := n.treeBefore.Stat(m.Path); {
		case n.leaving && !n.mayTakeSlot:
			c.w.fail("%s asks for %s, though it is leaving", n.id, m.Path)
		case rev != m.Guard:
			c.w.fail("%s asks for %s with guard %d, at rev %d", n.id, m.Path, m.Guard, rev)
		case !anyVoter(n.treeBefore):
			c.w.fail("%s asks for %s before the voters have restored their slots", n.id, m.Path)
		}
	}
}

// checkSuggest checks the guards of changes to slots and registrations: each is a rev that the file has had, or says
// that there is no file. The proposer may be behind the node that asked for the change. Only the operator may write
// without a guard.
func (c *checker) checkSuggest(n *node, suggest *consensus.Message) {
	for _, b := range suggest.Batch.Mutations {
		if changesNoMembers(b) {
			continue
		}
		m, err := store.DecodeMutation(b)
		switch {
		case err != nil:
			c.w.fail("%s proposes what is no mutation: %v", n.id, err)
		case !strings.HasPrefix(m.Path, calDir) && !strings.HasPrefix(m.Path, nodeDirs):
		case m.Guard == store.Missing && m.Op == store.Set:
		case m.Guard == store.Clobber && c.w.operatorWrites[m.Path+"="+string(m.Body)]:
		case !n.history.hadRev(m.Path, m.Guard):
			c.w.fail("%s proposes %s at rev %d, and the file never had that rev", n.id, mutationString(m), n.tree().Rev())
		}
	}
}

// changesNoMembers reports whether b is a transaction, of files or of keys.
func changesNoMembers(b []byte) bool {
	_, err := store.DecodeTransaction(b)
	return err == nil || store.LevelOf(b) == store.LevelKeys
}

// hadRev reports whether the file at path was set at rev.
func (h *history) hadRev(path string, rev int64) bool {
	if e := h.at(rev); e != nil {
		return e.Err == nil && e.Op == store.Set && e.Path == path
	}
	f, ok := h.start[path]
	return ok && f.rev == rev
}

// anyVoter reports whether some slot names a member.
func anyVoter(s *store.Snapshot) bool {
	for e := range s.All(slotGlob) {
		if id := strings.TrimSpace(string(e.Body)); id != "" && !strings.Contains(id, "/") && registered(s, id) {
			return true
		}
	}
	return false
}

// noReasonToEvict reports whether a member is well, and no fault has kept it from hearing others or being heard for as
// long as an eviction takes.
func (w *world) noReasonToEvict(id string) bool {
	n := w.byID[id]
	if n == nil || !w.staysMember(id) || n.paused || n.slow > 0 || n.clockRate != 1 || n.linksToReplaced() {
		return false
	}
	lastFault := max(n.lastFault, w.lastFault)
	if !n.writable() { // the voters hear of an observer from the one that it follows
		for _, other := range w.nodes {
			lastFault = max(lastFault, other.lastFault)
		}
	}
	return w.now-n.startedAt > 3*w.plan.timeout && (lastFault == 0 || w.now-lastFault > 3*w.plan.timeout+lateDecision) &&
		!w.network.anyCut(id) && w.plan.loss <= 0.05 && w.plan.tail == 0 && w.network.surge == 0
}

// linksToReplaced reports whether n still sends to a process that has ended unnoticed. The next process at that address hears nothing from n
// until the link times out.
func (n *node) linksToReplaced() bool {
	for addr, r := range n.links.routes {
		if r.to != nil && r.to != n.w.at[addr] {
			return true
		}
	}
	return false
}

// staysMember reports whether a process has joined, is not leaving, and was not replaced.
func (w *world) staysMember(id string) bool {
	n := w.byID[id]
	return n != nil && n.joined() && !n.dead && !n.leaving && w.at[n.addr] == n
}

// lateDecision is how long it takes at most until a proposal from the time of the faults is decided, or never will be.
const lateDecision = 5 * time.Second
