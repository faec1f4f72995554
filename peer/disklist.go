package peer

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/peer/membership"
	"github.com/ha/doozerd/store"
)

// This file writes the record in /ctl/quorum. Each change has the rev of the record as its guard.

// Errors of [Node.ChangeDisks].
var (
	// ErrDisksPending: the change is not complete. The error that wraps it says what it waits for.
	ErrDisksPending = errors.New("waiting")

	// ErrNoDiskQuorum: the cluster has no stored list of disks.
	ErrNoDiskQuorum = errors.New("the cluster has no disk quorum: that needs level 3, and -durable on all hosts")
)

// firstRecord returns the record for the disks of some hosts, if all of them are ready for it.
func (c *Core) firstRecord(hosts []string) (q ctl.Quorum, ok bool) {
	if !c.store.Snapshot().HasLevel3() || !c.areAllStarted(hosts, true) {
		return q, false
	}
	if q = c.commits.record; q.Mode == "" {
		q.Identity, q.Since = c.Identity(), c.commits.applied
	}
	q.Mode, q.Started, q.Current, q.Next = ctl.QuorumOn, ctl.JoinHosts(hosts), c.disksAt(hosts), nil
	return q, ctl.IsDiskList(q.Current)
}

// awaitsFirstRecord reports whether this is a new cluster that will be durable, as far as this node knows, and has no record yet.
func (c *Core) awaitsFirstRecord() bool {
	k := &c.commits
	if !c.config.Durable || k.record.Mode != "" || !k.hasStorage || !c.hasLevel3() {
		return false
	}
	lists, _ := c.diskLists()
	lacksFlag := func(host string) bool {
		answer, isKnown := c.quorum.answers[host]
		return isKnown && !answer.Durable
	}
	return len(lists.Current) == 0 && len(c.config.Hosts) <= ctl.MaxDisks && !slices.ContainsFunc(c.config.Hosts, lacksFlag)
}

// areAllStarted reports whether all of some hosts run with -durable, or all without.
func (c *Core) areAllStarted(hosts []string, durable bool) bool {
	return !slices.ContainsFunc(hosts, func(host string) bool {
		return !c.answersLately(host) || c.quorum.answers[host].Durable != durable
	})
}

// disksAt returns the disks that report from some hosts. One that is missing has no identity.
func (c *Core) disksAt(hosts []string) (disks []ctl.Disk) {
	for _, host := range hosts {
		disks = append(disks, ctl.Disk{ID: c.diskAt(host), Addr: host})
	}
	return disks
}

// isRecordCommitted reports whether a quorum of each list has the record, in this epoch.
func (c *Core) isRecordCommitted() bool { return c.commits.rev >= c.commits.recordRev }

// nextRecord returns what the record should be now.
func (c *Core) nextRecord() ctl.Quorum {
	k := &c.commits
	q := k.record
	switch {
	case !c.isRecordCommitted():
		// The change was made in this epoch if anything is committed. Then no other epoch has completed it.
		if k.rev > 0 && c.now-k.recordAt > jointTimeout {
			q.Next = nil
		}
	case q.Next != nil:
		q.Current, q.Next = q.Next, nil
	case q.Mode == ctl.QuorumEnding:
		q.Mode = ctl.QuorumOff
	case len(k.moved) > 0:
		q.Current = k.withNewAddrs(q.Current)
	case c.areAllStarted(q.Hosts().Current, false):
		q.Mode = ctl.QuorumEnding
	case c.isConfirmedLately():
		return c.withWantedDisks(q)
	}
	return q
}

// withNewAddrs returns the disks where they are now. One whose address another disk has taken gets the address that this
// has left. A new disk there then replaces it.
func (k *commits) withNewAddrs(disks []ctl.Disk) []ctl.Disk {
	disks = slices.Clone(disks)
	for i := range disks {
		from, to := disks[i].Addr, k.moved[disks[i].ID]
		if to == "" {
			continue
		}
		if displaced := slices.IndexFunc(disks, func(d ctl.Disk) bool { return d.Addr == to }); displaced >= 0 {
			disks[displaced].Addr = from
		}
		disks[i].Addr = to
	}
	return disks
}

// withWantedDisks begins a change if all hosts were restarted with another list, or if a host has a new disk.
func (c *Core) withWantedDisks(q ctl.Quorum) ctl.Quorum {
	wanted := slices.Clone(q.Current)
	for i, d := range wanted {
		if id := c.diskAt(d.Addr); id != "" && !q.Lists(id) {
			wanted[i].ID = id
		}
	}
	switch agreed := c.startedList(); agreed {
	case "", q.Started: // a command may have changed the list since
	case ctl.JoinHosts(q.Hosts().Current):
		q.Started = agreed
	default:
		wanted = c.disksAt(strings.Fields(agreed))
	}
	if !slices.Equal(wanted, q.Current) && c.canChangeTo(wanted) {
		q.Next = wanted
	}
	return q
}

// startedList returns the list with which all hosts were started, or "". A member that has just joined may know only its own.
func (c *Core) startedList() string {
	isUnknown := func(d ctl.Disk) bool { return c.answersLately(d.Addr) && c.journals.ofHost(c.cluster, d.Addr) == nil }
	if c.now < confirmSilence || slices.ContainsFunc(c.commits.record.Current, isUnknown) {
		return ""
	}
	return c.journals.agreedHosts(c.cluster, c.raw)
}

// canChangeTo reports whether writes would continue with a list.
func (c *Core) canChangeTo(disks []ctl.Disk) bool {
	return ctl.IsDiskList(disks) && ctl.Quorum{Current: disks}.HasQuorum(c.keepsUp)
}

// keepsUp reports whether the host of a disk answers, and the disk has what was applied a moment ago.
func (c *Core) keepsUp(d ctl.Disk) bool {
	return c.confirmsLately(d) && c.commits.storedOn(d) >= max(c.disks.recent[0], 1)
}

// keepRecord changes the record if that is due, and makes /ctl/disks repeat its addresses.
func (c *Core) keepRecord() {
	k := &c.commits
	mirror, rev, _ := c.store.Snapshot().Get(ctl.DisksPath)
	switch q := c.nextRecord(); {
	case q.String() != k.data.Quorum:
		if c.isTurnToChange() {
			c.requestRecord(q)
		}
	case q.Hosts().String() != string(mirror):
		if c.isTurnToChange() {
			c.members.Request(store.Mutation{Op: store.Set, Path: ctl.DisksPath, Guard: rev, Body: []byte(q.Hosts().String())})
		}
	default:
		c.disks.changeAt = 0
	}
}

func (c *Core) requestRecord(q ctl.Quorum) {
	body := q.String()
	if ctl.ParseQuorum(body).Mode == "" { // it would turn the rules off
		c.log.Error("the list of disks cannot be stored: its addresses are too long", "limit", ctl.MaxQuorumBytes)
		return
	}
	isNew := c.members.Request(store.Mutation{Op: store.Set, Path: ctl.QuorumPath, Guard: c.commits.recordRev, Body: []byte(body)})
	if isNew && q.Next != nil {
		c.log.Info("changing the list of disks", "from", q.Current, "to", q.Next)
	}
}

// reviewReports forgets the disks of hosts that are gone, and notes how far a disk should be by now.
func (c *Core) reviewReports() {
	k, d := &c.commits, &c.disks
	maps.DeleteFunc(k.reports, func(_ string, r diskReport) bool { return c.now-r.at > JournalPatience })
	maps.DeleteFunc(c.quorum.answers, func(host string, _ hostAnswer) bool { return !c.isDiskHost(host) })
	c.findMoved()
	if c.now-d.recentAt >= confirmSilence {
		d.recent, d.recentAt = [2]int64{d.recent[1], k.lastChange}, c.now
	}
}

// ChangeDisks adds the disks at some addresses to the stored list, and removes others. Call it again while the error
// is [ErrDisksPending]. It returns nil when the list is as wanted, and committed. Only a voter changes the list.
func (c *Core) ChangeDisks(add, remove []string) error {
	q := c.commits.record
	switch {
	case !c.Writable():
		return ErrReadOnly
	case !q.Continues():
		return ErrNoDiskQuorum
	case q.Next != nil || !c.isRecordCommitted() || !c.isConfirmedLately():
		return fmt.Errorf("%w for a quorum of the disks", ErrDisksPending)
	case slices.ContainsFunc(c.disksAt(remove), c.isListedElsewhere):
		return fmt.Errorf("%w for the list to have the new address of a disk", ErrDisksPending)
	}
	q.Next = slices.DeleteFunc(slices.Clone(q.Current), func(d ctl.Disk) bool {
		return slices.Contains(remove, d.Addr) && !slices.Contains(add, d.Addr)
	})
	for _, d := range c.disksAt(add) {
		if !c.keepsUp(d) {
			return fmt.Errorf("%w for doozerd with -journal at %s", ErrDisksPending, membership.Printable(d.Addr))
		}
		if !slices.Contains(q.Next, d) {
			q.Next = append(slices.DeleteFunc(q.Next, func(old ctl.Disk) bool { return old.Addr == d.Addr }), d)
		}
	}
	switch {
	case slices.Equal(q.Next, q.Current):
		return nil
	case len(q.Next) == 0 || len(q.Next) > ctl.MaxDisks:
		return fmt.Errorf("the list would have %d disks: it must have 1 to %d", len(q.Next), ctl.MaxDisks)
	case !c.canChangeTo(q.Next):
		return fmt.Errorf("%w for a quorum of the new list", ErrDisksPending)
	}
	if hosts := ctl.JoinHosts(q.Hosts().Current); hosts == ctl.JoinHosts(c.config.Hosts) {
		q.Started = hosts // otherwise this -a list would count as new afterwards, and undo the change
	}
	c.requestRecord(q)
	return fmt.Errorf("%w for a quorum of the disks", ErrDisksPending)
}

// isListedElsewhere reports whether the list has another address for a disk.
func (c *Core) isListedElsewhere(d ctl.Disk) bool {
	q := &c.commits.record
	return q.Lists(d.ID) && !slices.Contains(q.Current, d)
}

// A DiskQuorum is how a member sees the disks of a durable cluster.
type DiskQuorum struct {
	On        bool  // the disks commit the writes. Otherwise the other fields are zero
	Changing  bool  // a change of the list is not complete
	Serving   bool  // a quorum has the beginning of the epoch, and confirms it
	Committed int64 // the newest rev that clients see here
	Tolerates int   // how many more disks may fail; negative if writes cannot succeed
	Disks     []QuorumDisk
}

// A QuorumDisk is a listed disk, or another one that reports.
type QuorumDisk struct {
	ID, Addr string
	Listed   bool
	Answers  bool // its host has lately confirmed the epoch
	Current  bool // it also has what was applied some seconds ago
	Stored   int64
}

// DiskQuorum returns how this member sees the disks.
func (c *Core) DiskQuorum() DiskQuorum {
	k := &c.commits
	if !k.record.Commits() {
		return DiskQuorum{}
	}
	s := DiskQuorum{On: true, Changing: k.record.Next != nil || !c.isRecordCommitted(), Serving: c.canServe(), Committed: k.rev, Tolerates: k.record.Spare(c.keepsUp)}
	others := slices.DeleteFunc(c.disksAt(slices.Sorted(maps.Keys(k.reports))), func(d ctl.Disk) bool { return d.ID == "" || k.record.Lists(d.ID) })
	for _, d := range append(k.record.All(), others...) {
		s.Disks = append(s.Disks, QuorumDisk{
			ID: d.ID, Addr: k.addrOf(d), Listed: k.record.Lists(d.ID), Answers: c.confirmsLately(d), Current: c.keepsUp(d), Stored: k.storedOn(d),
		})
	}
	return s
}

// ChangeDisks is [Core.ChangeDisks].
func (n *Node) ChangeDisks(add, remove []string) error {
	answer := make(chan error, 1)
	n.withCore(func(c *Core) { answer <- c.ChangeDisks(add, remove) }, func() { answer <- ErrReadOnly })
	return <-answer
}

// DiskQuorum is [Core.DiskQuorum]. The result is the zero value between two epochs.
func (n *Node) DiskQuorum() DiskQuorum {
	answer := make(chan DiskQuorum, 1)
	n.withCore(func(c *Core) { answer <- c.DiskQuorum() }, func() { answer <- DiskQuorum{} })
	return <-answer
}
