package ctl

import (
	"slices"
	"strings"
)

// DisksPath is the path of the file that names the hosts whose disks count. It exists once somebody has waited for disks.
const DisksPath = "/ctl/disks"

// maxDisksBytes is the maximum size of the file. Each of its two lists must also fit into the mark of a disk.
const maxDisksBytes = 8 << 10

// DiskLists are the hosts whose disks count, by their addresses. While Next replaces Current, a write needs a majority of both. A first list has
// no Current: until all of its disks have stored it, no write counts as stored.
type DiskLists struct{ Current, Next []string }

// ParseDisks reads the content of the file: one list on each line, with a space between two addresses. Any
// other content is no list: releases before 1.3.0 let clients write the file.
func ParseDisks(body string) DiskLists {
	if len(body) > maxDisksBytes || slices.ContainsFunc(strings.Fields(body), isNoAddress) {
		return DiskLists{}
	}
	current, rest, _ := strings.Cut(body, "\n")
	next, _, _ := strings.Cut(rest, "\n")
	return DiskLists{strings.Fields(current), strings.Fields(next)}
}

func isNoAddress(word string) bool { return !strings.Contains(word, ":") }

// String returns the content of the file.
func (l DiskLists) String() string {
	text := JoinHosts(l.Current) + "\n"
	if len(l.Next) > 0 {
		text += JoinHosts(l.Next) + "\n"
	}
	return text
}

// JoinHosts returns a list as one text, in which the order of the addresses does not matter.
func JoinHosts(addrs []string) string {
	addrs = slices.Clone(addrs)
	slices.Sort(addrs)
	return strings.Join(slices.Compact(addrs), " ")
}

// All returns the hosts of both lists, sorted.
func (l DiskLists) All() []string { return strings.Fields(JoinHosts(slices.Concat(l.Current, l.Next))) }

// HasMajority reports whether a majority of each list is among some hosts.
func (l DiskLists) HasMajority(has func(host string) bool) bool {
	return l.Quorum().HasQuorum(func(d Disk) bool { return has(d.Addr) })
}

// Quorum returns the lists as a quorum of disks whose identities are their addresses.
func (l DiskLists) Quorum() (q Quorum) {
	for _, host := range l.Current {
		q.Current = append(q.Current, Disk{host, host})
	}
	for _, host := range l.Next {
		q.Next = append(q.Next, Disk{host, host})
	}
	return q
}

// Exists reports whether there is a list.
func (l DiskLists) Exists() bool { return len(l.Current)+len(l.Next) > 0 }

// IsStored reports whether Next may become Current, when some hosts have stored the file.
func (l DiskLists) IsStored(has func(host string) bool) bool {
	if len(l.Current) == 0 {
		return len(l.Next) > 0 && !slices.ContainsFunc(l.Next, func(host string) bool { return !has(host) })
	}
	return l.HasMajority(has)
}
