package peer

import (
	"slices"
	"strings"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/peer/membership"
)

// Problems of a disk.
const (
	diskSilent   = "its host does not answer"
	diskReplaced = "its host has another disk, or none"
	diskBehind   = "it does not keep up"
)

// addDiskStatus adds the disks and their problems, and lowers the number of hosts that may fail.
func (c *Core) addDiskStatus(s *membership.Status) {
	switch {
	case c.engine == nil:
	case c.commits.record.Commits():
		c.addCommittingDisks(s)
	case c.config.Durable && c.isTurningDurable():
		s.Add(membership.Problem{Text: "writes are not durable yet, because a host has no journal", Steps: []membership.Step{
			{Text: "restart the remaining hosts in turn with -journal and -durable"},
		}})
	default:
		c.addDisks(s)
		c.addFirstRecord(s)
		c.addDiskQuorum(s)
		if c.config.Durable {
			limitTolerance(s, c.spareHosts(s.Disks))
		}
	}
}

// addFirstRecord reports that a new durable cluster does not serve yet, unless the status says so already.
func (c *Core) addFirstRecord(s *membership.Status) {
	if !c.awaitsFirstRecord() || s.WriteProblem() != nil {
		return
	}
	step := "wait a moment"
	if missing := slices.DeleteFunc(slices.Clone(c.config.Hosts), func(host string) bool { return c.diskAt(host) != "" }); len(missing) > 0 {
		step = "start doozerd with the same list of -a, or read its log, on " + membership.Printable(strings.Join(missing, ", "))
	}
	s.Add(membership.Problem{Text: "nothing can be written or locked until the disks of all hosts count", Urgent: true, Steps: []membership.Step{{Text: step}}})
}

func limitTolerance(s *membership.Status, spare int) {
	if s.Tolerates != nil {
		s.Tolerates = new(max(0, min(*s.Tolerates, spare)))
	}
}

// spareHosts returns how many disks may fail in a cluster without the record. The first list needs all of them.
func (c *Core) spareHosts(disks []membership.DiskStatus) int {
	lists, _ := c.diskLists()
	return ctl.Quorum{Current: c.disksAt(lists.Current), Next: c.disksAt(lists.Next)}.Spare(func(d ctl.Disk) bool {
		isBad := slices.ContainsFunc(disks, func(s membership.DiskStatus) bool { return s.Host == d.Addr && s.Problem != "" })
		return c.answersLately(d.Addr) && !isBad
	})
}

func (c *Core) addCommittingDisks(s *membership.Status) {
	k := &c.commits
	s.Durable, s.OnDisks = true, k.rev
	c.addReadOnlyJournals(s)
	for _, d := range k.record.All() {
		c.addListedDisk(s, d)
	}
	slices.SortFunc(s.Disks, func(a, b membership.DiskStatus) int { return strings.Compare(a.Host, b.Host) })
	c.addUnlistedVoters(s)
	if k.record.Next != nil || k.rev > 0 && !c.isRecordCommitted() {
		s.Report("the list of disks is changing: do not stop a host before that is done")
	}
	spare := k.record.Spare(func(d ctl.Disk) bool { return c.diskProblem(d) == "" })
	if limitTolerance(s, spare); spare >= 0 {
		return
	}
	s.Add(membership.Problem{Text: "nothing can be written or locked: no quorum of the disk hosts stores changes", Urgent: true, Steps: []membership.Step{
		{Text: "start the hosts with their disks, or repair these or the network: writes then resume by themselves"},
		{Text: "last resort, if the disks are gone for good: accept the loss", Command: "doozer help salvage"},
	}})
}

// diskProblem says why a listed disk does not count toward a quorum now, or "".
func (c *Core) diskProblem(d ctl.Disk) string {
	addr := c.commits.addrOf(d)
	switch report := c.journals.ofHost(c.cluster, addr); {
	case !c.answersLately(addr) || !c.members.HasMemberAt(addr):
		return diskSilent
	case report != nil && report.problem != "":
		return membership.Printable(report.problem)
	case !c.confirmsLately(d):
		return diskReplaced
	case !c.keepsUp(d):
		return diskBehind
	}
	return ""
}

// addListedDisk adds a disk of the record. While a host's new disk replaces its old one, only the old one is shown.
func (c *Core) addListedDisk(s *membership.Status, d ctl.Disk) {
	addr := c.commits.addrOf(d)
	disk := membership.DiskStatus{Host: membership.Printable(addr), Stored: c.commits.storedOn(d), Problem: c.diskProblem(d)}
	if slices.ContainsFunc(s.Disks, func(other membership.DiskStatus) bool { return other.Host == disk.Host }) {
		return
	}
	if report := c.journals.ofHost(c.cluster, addr); report != nil {
		disk.Sync = report.took
	}
	switch {
	case disk.Problem != "":
		s.Add(membership.Problem{Text: "the quorum lacks the disk of " + disk.Host + ": " + disk.Problem, Steps: c.diskRemedy(s, addr, disk.Problem)})
	case disk.Sync > slowSync:
		disk.Problem = "slow"
	}
	s.Disks = append(s.Disks, disk)
}

func (c *Core) diskRemedy(s *membership.Status, addr, problem string) []membership.Step {
	host := membership.Printable(addr)
	if problem != diskSilent {
		return []membership.Step{{Text: "read the log of doozerd on " + host + ", and repair or replace the disk: an empty one is filled automatically"}}
	}
	if !c.isConfirmedLately() { // the list cannot change
		return nil
	}
	successor := "NEW"
	if k := slices.IndexFunc(s.Members, c.isUnlistedVoter); k >= 0 {
		successor = s.Members[k].Addr
	}
	return []membership.Step{{Text: "if " + host + " is gone for good, replace it", Command: c.members.MemberCommand("replace", addr, successor)}}
}

func (c *Core) isUnlistedVoter(m membership.MemberStatus) bool {
	isOwn := func(d ctl.Disk) bool { return c.commits.addrOf(d) == m.Addr }
	return m.Voter && m.Addr != "" && !slices.ContainsFunc(c.commits.record.All(), isOwn)
}

func (c *Core) addUnlistedVoters(s *membership.Status) {
	for _, m := range s.Members {
		if host := membership.Printable(m.Addr); c.isUnlistedVoter(m) {
			s.Add(membership.Problem{Text: "the disk of voter " + host + " does not count", Member: m.ID, Steps: []membership.Step{
				{Text: "unless " + host + " replaces a host, add it", Command: c.members.MemberCommand("add", m.Addr)},
			}})
		}
	}
}
