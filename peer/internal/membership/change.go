package membership

import (
	"errors"
	"fmt"
	"slices"

	"github.com/ha/doozerd/consensus"
	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/store"
)

// A Change adds a voter, removes one, or does both. Hosts are named by their addresses, and "" is none.
//
// Nothing stores a change. The operator's client repeats it, and each call takes the next step, like a reconciler. So
// it can continue at any voter, also after a crash.
type Change struct{ Add, Remove string }

// Pending is the error of a change that is not complete yet. Its text says what it waits for.
type Pending string

func (p Pending) Error() string { return string(p) }

// removedFile is in the directory of a process that an operator has removed. That process takes no slot.
const removedFile = "removed"

// IsRemoved reports whether an operator has removed process id.
func IsRemoved(s *store.Snapshot, id string) bool {
	return revOf(s, nodePath(id, removedFile)) > store.Missing
}

// newestAt returns the member that has registered an address last. Its id is "" if there is none.
func (r *roster) newestAt(addr string) (newest member) {
	for _, m := range r.members {
		if addr != "" && m.addr == addr && m.addrRev > newest.addrRev {
			newest = m
		}
	}
	return newest
}

// HasMemberAt reports whether a process has registered an address, and has not closed its link.
func (c *Controller) HasMemberAt(addr string) bool {
	m := c.roster.newestAt(addr)
	return addr == c.config.Addr || m.id != "" && !c.isGone(m.id)
}

// IsRemovedAt reports whether a command has removed the newest process at an address.
func (c *Controller) IsRemovedAt(addr string) bool {
	m := c.roster.newestAt(addr)
	return m.id != "" && IsRemoved(c.store.Snapshot(), m.id)
}

// slotAt returns the slot of a host: the one that it holds, or the free one that it has held last.
func (c *Controller) slotAt(addr string) (slot, bool) {
	if addr == "" {
		return slot{}, false
	}
	for _, m := range c.roster.members {
		if l, ok := c.roster.slotOf(m.id); ok && m.addr == addr {
			return l, true
		}
	}
	for _, l := range c.roster.free() {
		if c.vacancies[l.path].addr == addr {
			return l, true
		}
	}
	return slot{}, false
}

// answers reports whether a member is alive, as far as this voter knows.
func (c *Controller) answers(m member) bool {
	switch {
	case m.id == "":
		return false
	case slices.Contains(c.engine.Voters(), m.id):
		return len(c.liveOf([]string{m.id})) > 0
	}
	found, dialled := c.idAtAddr[m.addr]
	return (!dialled || found == m.id) && c.unreportedFor(m.id) < c.freshReport()
}

// CheckChange returns an error if the voters would have no quorum after a change. It is [Pending] if that may pass.
func (c *Controller) CheckChange(ch Change) error {
	tree := c.store.Snapshot()
	staying := slices.DeleteFunc(slices.Clone(c.engine.Voters()), func(id string) bool {
		addr := bodyOf(tree, nodePath(id, addrFile))
		return addr != "" && (addr == ch.Remove || addr == ch.Add)
	})
	added := count(ch.Add != "")
	voters, live := len(staying)+added, len(c.liveOf(staying))+added
	switch {
	case !c.Majority():
		return Pending("a quorum of the voters")
	case voters == 0:
		return errors.New("this is the last voter: add another one first")
	case voters > consensus.MaxVoters:
		return fmt.Errorf("there can be only %d voters", consensus.MaxVoters)
	case ch.Add != "" && !c.answers(c.roster.newestAt(ch.Add)):
		return Pending(fmt.Sprintf("%s to join: it is still fetching the data, or doozerd must be started there with this address in -l", ctl.Printable(ch.Add)))
	case live < majority(voters):
		return fmt.Errorf("only %d of the remaining %d voters answer, which is no quorum: repair or remove the others first", live, voters)
	}
	return nil
}

// NextStep returns the next mutation of a change, or false if there is none. slots is how many there should be in the
// end, or 0 for as many as result. A host to add must be a member.
func (c *Controller) NextStep(ch Change, slots int) (store.Mutation, bool) {
	tree, free := c.store.Snapshot(), c.roster.free()
	old, added := c.roster.newestAt(ch.Remove), c.roster.newestAt(ch.Add)
	oldSlot, hasOldSlot := c.slotAt(ch.Remove)
	_, isPlaced := c.roster.slotOf(added.id)
	switch {
	case old.id != "" && !IsRemoved(tree, old.id):
		return file{nodePath(old.id, removedFile), "true"}.create(), true
	case added.id != "" && IsRemoved(tree, added.id):
		path := nodePath(added.id, removedFile)
		return store.Mutation{Op: store.Del, Path: path, Guard: revOf(tree, path)}, true
	case added.id != "" && !isPlaced:
		l := c.slotFor(ch)
		return store.Mutation{Op: store.Set, Path: l.path, Guard: l.rev, Body: []byte(added.id)}, true
	case hasOldSlot:
		return store.Mutation{Op: store.Del, Path: oldSlot.path, Guard: oldSlot.rev}, true
	case len(c.roster.slots) < slots:
		return file{path: c.newSlot()}.create(), true
	case slots > 0 && len(c.roster.slots) > slots && len(free) > 0:
		return store.Mutation{Op: store.Del, Path: free[0].path, Guard: free[0].rev}, true
	}
	return store.Mutation{}, false
}

// slotFor returns the slot that the new voter of a change is to get.
func (c *Controller) slotFor(ch Change) slot {
	for _, addr := range []string{ch.Add, ch.Remove} {
		if l, ok := c.slotAt(addr); ok {
			return l
		}
	}
	if free := c.roster.free(); len(free) > 0 {
		return free[0]
	}
	return slot{path: c.newSlot()}
}

// AwaitVoters returns [Pending] until decisions no longer need the former voters, and the new one accepts writes.
func (c *Controller) AwaitVoters(ch Change) error {
	added := c.roster.newestAt(ch.Add)
	switch {
	case ch.Add != "" && (added.id == "" || revOf(c.store.Snapshot(), nodePath(added.id, writableFile)) == store.Missing):
		return Pending(ctl.Printable(ch.Add) + " to vote")
	case c.describeChange() != nil:
		return Pending("the new voters to take over")
	}
	return nil
}

// liveOf returns those of voters that were heard lately, and whose links were not closed.
func (c *Controller) liveOf(voters []string) []string {
	return slices.DeleteFunc(c.heardOf(voters), c.isGone)
}

// spareVoters returns how many more voters may fail.
func (c *Controller) spareVoters() int {
	spare := consensus.MaxVoters
	for voters := range c.engine.Deciding() {
		spare = min(spare, len(c.liveOf(voters))-majority(len(voters)))
	}
	return max(spare, 0)
}

// MemberCommand returns the command "doozer member" with these words, or "" if one is not safe in a shell.
func (c *Controller) MemberCommand(words ...string) string {
	line := "member"
	for _, word := range words {
		if !inShell().MatchString(word) {
			return ""
		}
		if word[0] == '[' { // an IPv6 address looks like a glob
			word = "'" + word + "'"
		}
		line += " " + word
	}
	return c.command(c.writableMember(), line)
}
