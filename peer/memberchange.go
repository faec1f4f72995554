package peer

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/peer/membership"
	"github.com/ha/doozerd/store"
)

// maxHostBytes is the length of the longest DNS name with a port.
const maxHostBytes = 260

// ChangeMembers takes the next step to add a host, to remove one, or both: see [membership.Change]. It returns what the
// change waits for, or "" if it is complete. The error is ErrReadOnly, or says why the change is refused.
func (n *Node) ChangeMembers(add, remove string) (awaited string, err error) {
	result := make(chan error, 1)
	n.withCore(
		func(c *Core) { result <- c.ChangeMembers(membership.Change{Add: add, Remove: remove}) },
		func() { result <- membership.Pending("this server to join its cluster") })
	err = <-result
	if pending, ok := errors.AsType[membership.Pending](err); ok {
		return string(pending), nil
	}
	return "", err
}

// ChangeMembers takes the next step of a change. Call it until the error is no [membership.Pending]. The disks change
// before the voters, because they are the authority.
func (c *Core) ChangeMembers(ch membership.Change) error {
	if err := validateChange(ch); err != nil {
		return err
	}
	if !c.Joined() || c.isFenced() {
		return membership.Pending("the cluster to recover")
	}
	if c.Writable() {
		if err := c.members.CheckChange(ch); err != nil {
			return err
		}
	} else if ch.Remove != c.config.Addr { // a voter that has removed itself sees the change through
		return ErrReadOnly
	}
	disks, err := c.changeDisksOf(ch)
	if err != nil {
		return err
	}
	step, ok := c.members.NextStep(ch, disks)
	switch {
	case !ok:
		return c.completeChange(ch)
	case !c.Writable():
		return ErrReadOnly
	}
	c.members.Request(step)
	return membership.Pending("the slots to change")
}

// completeChange waits for the voters. Without -durable, the disk of a new host is listed only then, because only a
// voter marks a new disk.
func (c *Core) completeChange(ch membership.Change) error {
	if err := c.members.AwaitVoters(ch); err != nil || c.config.Durable || c.DiskQuorum().On {
		return err
	}
	return c.changeDiskList(ch)
}

func validateChange(ch membership.Change) error {
	if ch.Add == ch.Remove {
		return errors.New("name two different hosts. A new host at the old address takes its place by itself")
	}
	for _, addr := range []string{ch.Add, ch.Remove} {
		_, _, err := net.SplitHostPort(addr)
		isValid := err == nil && len(addr) <= maxHostBytes && slices.Equal(strings.Fields(addr), []string{addr})
		if addr != "" && !isValid {
			return fmt.Errorf("%.80q is no HOST:PORT", addr)
		}
	}
	return nil
}

// changeDisksOf takes the next step for the disks. If they are as ch wants them, it returns their number, or 0 for a
// cluster that is not durable.
func (c *Core) changeDisksOf(ch membership.Change) (disks int, err error) {
	q := c.DiskQuorum()
	switch {
	case q.On:
	case !c.config.Durable && ch.Add != "": // see completeChange
		return 0, nil
	case !c.config.Durable:
		return 0, c.changeDiskList(ch)
	case !c.hasLevel3():
		return 0, errors.New("the disks of this cluster still follow -a: run doozer upgrade first. If a host is down, restart the others in turn with the new list instead")
	default:
		return 0, membership.Pending("all hosts of -a to run with -durable once. If one is gone, restart the others in turn with the new list instead")
	}
	listed := listedHosts(q)
	isDone := !q.Changing && !slices.Contains(listed, ch.Remove) && (ch.Add == "" || slices.Contains(listed, ch.Add))
	if isDone && !c.Writable() {
		return len(listed), nil
	}
	if !isDone && !c.keepsDiskQuorum(listed, ch) {
		return 0, errors.New("the remaining disk hosts that run are no quorum: start or remove the others first")
	}
	err = c.ChangeDisks(strings.Fields(ch.Add), strings.Fields(ch.Remove))
	if errors.Is(err, ErrDisksPending) {
		err = membership.Pending(strings.TrimPrefix(err.Error(), ErrDisksPending.Error()+" for "))
	}
	return len(listed), err
}

// changeDiskList takes the next step for /ctl/disks, which a cluster without -durable has once a client has waited for
// its disks. The next cluster needs a majority of that list. keepDiskLists completes the change.
func (c *Core) changeDiskList(ch membership.Change) error {
	lists, rev := c.diskLists()
	wanted := slices.DeleteFunc(ctl.DiskLists{Current: lists.Current, Next: strings.Fields(ch.Add)}.All(), func(host string) bool { return host == ch.Remove })
	switch {
	case !lists.Exists() || !c.Writable() && slices.Equal(wanted, lists.All()):
		return nil
	case !c.Writable():
		return ErrReadOnly
	}
	c.wantDisks()
	c.askForReports()
	hasStored := func(host string) bool { return c.journals.onDisk(c.cluster, host) >= rev }
	switch {
	case len(lists.Next) > 0 || !lists.HasMajority(hasStored):
		return membership.Pending("a majority of the disks: missing is " + membership.Printable(strings.Join(slices.DeleteFunc(lists.All(), hasStored), ", ")))
	case slices.Equal(wanted, lists.Current):
		return nil
	case ch.Add != "" && !hasStored(ch.Add):
		return membership.Pending("doozerd with -journal at " + membership.Printable(ch.Add))
	case !(ctl.DiskLists{Current: wanted}).HasMajority(hasStored):
		return errors.New("the remaining disk hosts that run are no quorum: start or remove the others first")
	}
	lists.Next = wanted
	c.members.Request(store.Mutation{Op: store.Set, Path: ctl.DisksPath, Guard: rev, Body: []byte(lists.String())})
	return membership.Pending("the list of disks to change")
}

// restoresRemovedHost reports whether the list of -a would put back a host that a command has just taken off the list
// of disks. Such a host runs, and reports, until the operator stops it.
func (c *Core) restoresRemovedHost(lists ctl.DiskLists, started []string) bool {
	return len(lists.Current) > 0 && slices.ContainsFunc(started, func(host string) bool {
		return !slices.Contains(lists.Current, host) && (c.members.IsRemovedAt(host) || !c.members.HasMemberAt(host))
	})
}

// keepsDiskQuorum reports whether most of the disk hosts after a change are members.
func (c *Core) keepsDiskQuorum(listed []string, ch membership.Change) bool {
	hosts := ctl.DiskLists{Current: listed, Next: strings.Fields(ch.Add)}.All()
	hosts = slices.DeleteFunc(hosts, func(addr string) bool { return addr == ch.Remove })
	return ctl.DiskLists{Current: hosts}.HasMajority(c.members.HasMemberAt)
}

// listedHosts returns the addresses of the disks that count.
func listedHosts(q DiskQuorum) (addrs []string) {
	for _, d := range q.Disks {
		if d.Listed {
			addrs = append(addrs, d.Addr)
		}
	}
	return addrs
}
