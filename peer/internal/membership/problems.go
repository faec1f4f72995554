package membership

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ha/doozerd/consensus"
	"github.com/ha/doozerd/internal/clusterstatus"
	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/internal/warning"
	"github.com/ha/doozerd/peer/internal/reach"
)

// findProblems adds the problems of the cluster.
func (c *Controller) findProblems(s *clusterstatus.Status) {
	s.Gone = c.goneVoters()
	silent, voters := 0, 0
	for _, m := range s.Members {
		if m.Voter && m.Known && m.Silence >= c.silenceLimit() {
			silent++
			s.Summarize(fmt.Sprintf("voter %s at %s has not been heard for %v", m.ID, ctl.Printable(m.Addr), m.Silence.Round(time.Second)), c.silentVoter(m, s))
		}
		if ago := c.unreportedFor(m.ID); !m.Voter && ago >= c.unreportedLimit() && !IsRemoved(c.store.Snapshot(), m.ID) {
			s.Summarize(fmt.Sprintf("observer %s at %s has been heard by no voter for %v", m.ID, ctl.Printable(m.Addr), ago.Round(time.Second)),
				clusterstatus.Problem{Text: "observer " + c.hostOf(m.ID) + " does not answer", Member: m.ID, For: ago, Steps: c.steps(m.Addr, false)})
		}
		if m.Voter {
			voters++
		} else if IsRemoved(c.store.Snapshot(), m.ID) {
			s.Warn(warning.Stranger, "host "+c.hostOf(m.ID)+" was removed: stop doozerd there")
		}
	}
	switch {
	case s.Majority:
		s.Report(c.describeChange()...)
	case c.formerMajorityLost():
		s.Summarize(c.describeFormerLost(c.withoutMajority()), c.lostMajority(c.withoutMajority()))
	case c.engine.Writable():
		s.Summarize(fmt.Sprintf("no majority: %d of %d voters are not heard, so nothing can be written", silent, voters), c.lostMajority(c.withoutMajority()))
	case c.HearsVoter():
		s.Summarize("no majority: the voters that this observer hears have none, so nothing can be written", c.lostMajorityOfOthers())
	default:
		s.Summarize("no voter is heard: nothing can be written, and this status may be out of date", c.lostMajority(c.engine.Voters()))
	}
	c.findFreeSlots(s)
	if words := c.fewVoters(s); words != "" {
		s.Warn(warning.Voters, words)
	}
	s.Report(c.unusedSlots()...)
}

// fewVoters advises to let observers vote if the cluster cannot lose a voter, though it has enough members. It returns "" otherwise.
func (c *Controller) fewVoters(s *clusterstatus.Status) string {
	var voters, observers []string
	for _, m := range s.Members {
		switch {
		case m.Voter:
			voters = append(voters, c.hostOf(m.ID))
		case IsRegistered(c.store.Snapshot(), m.ID) && c.unreportedFor(m.ID) < c.unreportedLimit():
			observers = append(observers, c.hostOf(m.ID))
		}
	}
	if !s.Majority || len(voters) > 2 || len(voters)+len(observers) < 3 || len(c.roster.free()) > 0 {
		return ""
	}
	number := "one voter"
	if len(voters) > 1 {
		number = "two voters"
	}
	words := number + " only: when " + strings.Join(voters, " or ") + " stops, nothing can be written"
	command := c.command(c.writableMember(), "touch "+c.newSlot())
	if c.isDurable() {
		command = c.MemberCommand("add", observers[0])
	}
	if command != "" {
		words += ". Let observers vote until there are three voters: " + command
	}
	return words
}

// newSlot returns the path of a slot that does not exist.
func (c *Controller) newSlot() string {
	for k := 0; ; k++ {
		if !slices.ContainsFunc(c.roster.slots, func(l slot) bool { return l.path == slotPath(k) }) {
			return slotPath(k)
		}
	}
}

func count(yes bool) int {
	if yes {
		return 1
	}
	return 0
}

// silentVoter describes a voter that does not answer. Without a majority, lostMajority has the steps for all of them.
func (c *Controller) silentVoter(m clusterstatus.Member, s *clusterstatus.Status) clusterstatus.Problem {
	host := c.hostOf(m.ID)
	p := clusterstatus.Problem{Text: "voter " + host + " does not answer", Member: m.ID, For: m.Silence}
	_, isClosed := c.linkClosedAt[m.ID]
	if isClosed {
		p.Text = "voter " + host + " has ended"
	}
	next := c.waitingObserver(s)
	switch {
	case c.refusals[m.Addr] != "":
		p.Steps = c.steps(m.Addr, isClosed)
	case s.Majority && next != "" && !c.isDurable(): // its disk would not count
		p.Steps = []clusterstatus.Step{{Text: "wait: " + next + " takes its slot automatically"}}
	case s.Majority, reach.IsLookup(c.config.DialFailure(m.Addr)):
		p.Steps = c.steps(m.Addr, isClosed)
	}
	return p
}

// waitingObserver returns the host of an observer that a voter hears, "" if there is none. It takes the slot of the next voter that is evicted.
func (c *Controller) waitingObserver(s *clusterstatus.Status) string {
	for _, m := range s.Members {
		if !m.Voter && c.unreportedFor(m.ID) < c.unreportedLimit() && !IsRemoved(c.store.Snapshot(), m.ID) {
			return c.hostOf(m.ID)
		}
	}
	return ""
}

// steps returns what brings the process at addr back. hasEnded says what is known if no attempt to connect has failed.
func (c *Controller) steps(addr string, hasEnded bool) []clusterstatus.Step {
	host, failure := ctl.Printable(addr), c.config.DialFailure(addr)
	switch {
	case c.refusals[addr] != "":
		return []clusterstatus.Step{{Text: "doozerd runs on " + host + ", but that node and the members refuse each other: " + c.refusals[addr]}}
	case failure == nil && hasEnded:
		return []clusterstatus.Step{{Text: "start doozerd on " + host}}
	case failure == nil && c.isJoiningAt(addr):
		return []clusterstatus.Step{{Text: "ask " + host + " why it has not joined the cluster: run doozer status there"}}
	}
	return []clusterstatus.Step{{Text: reach.Remedy(host, failure)}}
}

// lostMajority describes the loss of a majority of voters that includes this node, or of all voters.
func (c *Controller) lostMajority(voters []string) clusterstatus.Problem {
	heard := c.heardOf(voters)
	var silent, ended []string
	var forEach []clusterstatus.Step
	for _, id := range voters {
		switch {
		case slices.Contains(heard, id):
			continue
		case c.config.HasEnded(id):
			ended = append(ended, c.hostOf(id))
		default:
			silent = append(silent, c.hostOf(id))
		}
		addr := cmp.Or(bodyOf(c.store.Snapshot(), nodePath(id, addrFile)), id)
		forEach = append(forEach, c.steps(addr, c.config.HasEnded(id))...)
	}
	missing := slices.Concat(silent, ended)
	p := clusterstatus.Problem{Text: "nothing can be written: no answer from " + list(missing), For: c.engine.MajoritySilence(), Urgent: true}
	p.Steps = []clusterstatus.Step{{Text: bringBack(majority(len(voters))-len(heard), silent, ended)}}
	for _, g := range c.goneVoters() {
		missing = append(missing, ctl.Printable(g.Addr))
		forEach = append(forEach, c.steps(g.Addr, true)...)
	}
	if c.isDurable() { // any quorum of the disks is enough, and their status has the last resort
		p.Steps = forEach
		return p
	}
	survivor := cmp.Or(c.newestOf(heard), c.config.ID)
	p.Steps = append(p.Steps,
		clusterstatus.Step{Text: "last resort, if that is impossible: make sure that doozerd is stopped there, and force a new cluster on " + c.hostOf(survivor), Command: c.command(survivor, "escape "+survivor)},
		clusterstatus.Step{Text: "after that, start doozerd on " + list(missing)})
	return p
}

// bringBack says what lets the cluster go on with all its data. needed is the number of voters that a majority lacks. The silent ones
// may be alive, and vote again when they answer. Those that have ended cannot, so if the silent ones are too few, all hosts found the
// next cluster together.
func bringBack(needed int, silent, ended []string) string {
	const (
		goesOn       = ": writes then resume automatically"
		goesOnWithin = goesOn + " within 2 minutes" // the patience of package bootstrap, for hosts that stay away
	)
	switch {
	case len(silent) > needed:
		return "bring back " + someOf(needed, silent) + ", or repair the network" + goesOn
	case len(silent) == needed:
		return "bring back " + list(silent) + ", or repair the network" + goesOn
	case len(silent) > 0:
		return "bring back " + list(silent) + ", or repair the network, and start doozerd on " + list(ended) + goesOnWithin
	case len(ended) > needed:
		return "start doozerd on " + someOf(needed, ended) + goesOnWithin
	}
	return "start doozerd on " + list(ended) + goesOnWithin
}

// someOf names hosts of which n are enough.
func someOf(n int, hosts []string) string {
	if n == 1 {
		return strings.Join(hosts, " or ")
	}
	return fmt.Sprintf("%d of the hosts %s", n, list(hosts))
}

// lostMajorityOfOthers is lostMajority at an observer, which hears only one of the voters and does not know how many live.
func (c *Controller) lostMajorityOfOthers() clusterstatus.Problem {
	p := clusterstatus.Problem{Text: "nothing can be written: the voters have no majority", For: c.engine.MajoritySilence(), Urgent: true}
	if heard := c.heardVoters(); len(heard) > 0 {
		p.Steps = []clusterstatus.Step{{Text: "this is an observer: ask the voter " + c.hostOf(heard[0]) + " for the remedy", Command: c.command(heard[0], "status")}}
	}
	return p
}

// newestOf returns the member that has applied most, the first of several, or "" if there is none. All survivors should name
// the same.
func (c *Controller) newestOf(ids []string) (newest string) {
	applied := map[string]uint64{c.config.ID: c.engine.LastApplied()}
	for p := range c.engine.Peers() {
		applied[p.ID] = p.Applied
	}
	for _, id := range ids {
		if newest == "" || applied[id] > applied[newest] {
			newest = id
		}
	}
	return newest
}

// writableMember returns a member that takes writes, as far as this node knows.
func (c *Controller) writableMember() string {
	if heard := c.heardVoters(); !c.isWritable() && len(heard) > 0 {
		return heard[0]
	}
	return c.config.ID
}

// hostOf returns the address of a member, or its id if it has none.
func (c *Controller) hostOf(id string) string {
	return ctl.Printable(cmp.Or(bodyOf(c.store.Snapshot(), nodePath(id, addrFile)), id))
}

// list returns the items as part of a sentence.
func list(items []string) string {
	if len(items) < 2 {
		return strings.Join(items, "")
	}
	return strings.Join(items[:len(items)-1], ", ") + " and " + items[len(items)-1]
}

// inShell matches ids and addresses that mean only themselves in a shell and in a doozer URI. Clients may have written others.
var inShell = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[A-Za-z0-9\[:][A-Za-z0-9.:\[\]_-]*$`) })

// command returns the command of doozer for a member, or "" if its address is not safe in a shell.
func (c *Controller) command(id, words string) string {
	addr := bodyOf(c.store.Snapshot(), nodePath(id, addrFile))
	if !inShell().MatchString(addr) || !inShell().MatchString(id) {
		return ""
	}
	return fmt.Sprintf("doozer -a 'doozer:?ca=%s' %s", addr, words)
}

// A vacancy is the last voter of a free slot, and when it was last heard.
type vacancy struct {
	member
	heardAt time.Duration
}

// noteVacancies compares the roster with the one before. What was free when this node joined has no known voter.
func (c *Controller) noteVacancies(before roster) {
	free := map[string]bool{}
	for _, l := range c.roster.free() {
		free[l.path] = true
	}
	for path := range c.vacancies {
		if !free[path] {
			delete(c.vacancies, path)
		}
	}
	for _, l := range before.slots {
		k := slices.IndexFunc(before.members, func(m member) bool { return m.id == l.id })
		if k >= 0 && free[l.path] && slices.Contains(before.voters, l.id) {
			c.vacancies[l.path] = vacancy{before.members[k], c.now - c.engine.Silence(l.id)}
		}
	}
}

// goneVoters returns the last voters of the free slots. A voter that is back, and has another slot or will take one, is not
// among them.
func (c *Controller) goneVoters() (gone []clusterstatus.GoneVoter) {
	for _, l := range c.roster.free() {
		last, known := c.vacancies[l.path]
		if known && !slices.ContainsFunc(c.roster.members, func(m member) bool { return m.id == last.id || m.addr == last.addr }) {
			gone = append(gone, clusterstatus.GoneVoter{ID: last.id, Addr: last.addr, Slot: l.path[len(calDir):], For: c.now - last.heardAt})
		}
	}
	return gone
}

// findFreeSlots adds the free slots. Trouble only counts them, and a problem names the last voter. Without a majority, nobody
// can take or close a slot. While writes wait for all hosts, no slot can be closed either, and the status of the disks
// has the remedy.
func (c *Controller) findFreeSlots(s *clusterstatus.Status) {
	free := len(c.roster.free())
	if free == 0 {
		return
	}
	var problems []clusterstatus.Problem
	hasRemedy := s.Majority && !c.config.AwaitsAllHosts()
	for _, g := range s.Gone {
		p := clusterstatus.Problem{Text: "voter " + ctl.Printable(g.Addr) + " is gone", Member: g.ID, For: g.For}
		if hasRemedy {
			path := calDir + g.Slot
			p.Steps = append(c.steps(g.Addr, true),
				clusterstatus.Step{Text: "or, if you do not replace it, close its slot", Command: c.command(c.writableMember(), fmt.Sprintf("del %s %d", path, revOf(c.store.Snapshot(), path)))})
			if c.isDurable() { // its disk must go, too
				p.Steps[1] = clusterstatus.Step{Text: "or, if you do not replace it, remove it", Command: c.MemberCommand("remove", g.Addr)}
			}
		}
		problems = append(problems, p)
	}
	if unknown := free - len(s.Gone); unknown > 0 {
		p := clusterstatus.Problem{Text: fmt.Sprintf("slots without a voter: %d", unknown)}
		if hasRemedy {
			p.Steps = c.fillOrClose(s)
		}
		problems = append(problems, p)
	}
	s.Summarize(fmt.Sprintf("slots without a voter: %d", free), problems...)
}

// diskHosts returns the addresses of the disks of a durable cluster, or nil.
func (c *Controller) diskHosts() []string {
	if q := ctl.ParseQuorum(bodyOf(c.store.Snapshot(), ctl.QuorumPath)); q.Continues() {
		return q.Hosts().All()
	}
	return nil
}

func (c *Controller) isDurable() bool { return c.diskHosts() != nil }

// fillOrClose returns the steps for free slots whose last voter is not known.
func (c *Controller) fillOrClose(s *clusterstatus.Status) []clusterstatus.Step {
	steps := []clusterstatus.Step{{Text: "start doozerd on the missing hosts"}}
	if len(c.roster.slots) <= len(c.diskHosts()) { // each disk needs one
		return steps
	}
	for _, l := range c.roster.free() {
		name := l.path[len(calDir):]
		if !slices.ContainsFunc(s.Gone, func(g clusterstatus.GoneVoter) bool { return g.Slot == name }) && inShell().MatchString(name) {
			steps = append(steps, clusterstatus.Step{Text: "or, if no host will take slot " + name + ", close it", Command: c.command(c.writableMember(), fmt.Sprintf("del %s %d", l.path, l.rev))})
		}
	}
	return steps
}

// describeChange warns while a change of the voters is incomplete. Until then decisions also need a majority of the
// former voters, so none of them should be stopped.
func (c *Controller) describeChange() []string {
	for voters := range c.engine.Deciding() {
		if !slices.Equal(voters, c.engine.Voters()) {
			return []string{"the voters are changing: do not stop another one before that is done"}
		}
	}
	return nil
}

// formerMajorityLost reports whether this node hears no majority of the former voters that an incomplete change still needs.
func (c *Controller) formerMajorityLost() bool {
	return c.Decides() && !c.Majority() && !slices.Equal(c.withoutMajority(), c.engine.Voters())
}

// describeFormerLost describes the loss of a majority of the former voters before a change was complete, and names the
// node that has their data.
func (c *Controller) describeFormerLost(former []string) string {
	survivors := c.heardOf(former)
	words := fmt.Sprintf("no majority: %d of the %d voters from before the last change are not heard, and the change cannot be completed without them, so nothing can be written",
		len(former)-len(survivors), len(former))
	if len(survivors) == 0 {
		return words
	}
	return fmt.Sprintf("%s: if they are gone for good, let %s escape, which was a voter before the change", words, c.Named(survivors[0]))
}

// Named returns the id and the address of a member, for a sentence.
func (c *Controller) Named(id string) string {
	return fmt.Sprintf("%s at %s", id, ctl.Printable(bodyOf(c.store.Snapshot(), nodePath(id, addrFile))))
}

// unusedSlots describes the slots that name somebody and yet have no effect: the process is no member, or there
// are already as many voters as possible.
func (c *Controller) unusedSlots() (words []string) {
	tree := c.store.Snapshot()
	for _, l := range c.roster.slots {
		switch {
		case l.id == "" || slices.Contains(c.roster.voters, l.id):
		case IsRegistered(tree, l.id):
			words = append(words, fmt.Sprintf("slot %s has no effect: there can be only %d voters", l.path, consensus.MaxVoters))
		default:
			words = append(words, fmt.Sprintf("slot %s names %.24q, which is no member: empty or delete it", l.path, l.id))
		}
	}
	return words
}
