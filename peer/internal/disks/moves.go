package disks

import (
	"maps"
	"slices"
	"strings"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/peer/codec"
)

// A disk counts only at its address in the record, because one that reports from elsewhere may be a copy. A new address
// is an ordinary change of the list, which quorums of both lists commit. This file decides when to propose that change.

// IsMoving reports whether the record has the disk of this host only at another address.
func (t *Tracker) IsMoving() bool {
	own, _ := t.Mark()
	return t.record.HasElsewhere(ctl.Disk{ID: own.ID, Addr: t.Addr})
}

// ResolveAliases returns the list of -a that this host reports. While its disk moves, an entry that leads to a listed
// host stands for that host, so that hosts can be renamed in turn. aliases says where the entries lead.
//
// The list must have exactly one entry for each disk. A further entry may be a name of the original, which is only down.
func (t *Tracker) ResolveAliases(list string, aliases map[string]string) string {
	if !t.IsMoving() {
		return list
	}
	hosts := strings.Fields(list)
	if len(hosts) != len(t.record.Current) {
		return list
	}
	for i, entry := range hosts {
		isKnown := entry == t.Addr || t.record.HasHost(entry)
		if !isKnown && t.record.HasHost(aliases[entry]) {
			hosts[i] = aliases[entry]
		}
	}
	return ctl.JoinHosts(hosts)
}

// hasFormerAddr reports whether r may be of the disk of this host, under another address. A journal takes the address
// from the mark, so a copy reports as its original until the node has rewritten the mark.
func (t *Tracker) hasFormerAddr(r *codec.JournalReport) bool {
	own, isRead := t.Mark()
	return r.Host != t.Addr && (!isRead || own.ID == r.Disk)
}

// awayDisks returns the listed disks that report only from other addresses, with these addresses.
func (t *Tracker) awayDisks() (away []ctl.Disk) {
	for _, d := range t.record.Current {
		if t.diskAt(d.Addr) == d.ID || t.confirmsLately(d) {
			continue
		}
		for _, addr := range slices.Sorted(maps.Keys(t.progress.reports)) {
			if t.diskAt(addr) == d.ID && t.listAt(addr) != nil {
				away = append(away, ctl.Disk{ID: d.ID, Addr: addr})
			}
		}
	}
	return away
}

// listAt returns the list of -a at a host, or nil if it is unknown.
func (t *Tracker) listAt(addr string) []string {
	if report := t.journalOf(addr); report.counts(t.raw) {
		return strings.Fields(report.hosts)
	}
	return nil
}

// listAfterMoves returns the list with the new addresses of disks that have moved, or nil.
func (t *Tracker) listAfterMoves() []ctl.Disk {
	away := t.awayDisks()
	for _, d := range away {
		moves := t.movesBy(t.listAt(d.Addr), away)
		next := t.record.Moved(moves).Current
		if len(moves) > 0 && t.isKnownToNewHosts(next) {
			return next
		}
	}
	return nil
}

// movesBy returns the new addresses that a list of -a gives to some disks, by id. The list has the new address of such a
// disk, and the old one only if another disk is there.
func (t *Tracker) movesBy(hosts []string, away []ctl.Disk) map[string]string {
	moves := map[string]string{}
	for _, old := range t.record.Current {
		hasLeft := !slices.Contains(hosts, old.Addr) || t.diskAt(old.Addr) != ""
		for _, d := range away {
			if d.ID == old.ID && hasLeft && slices.Contains(hosts, d.Addr) {
				moves[d.ID] = d.Addr
			}
		}
	}
	return moves
}

// isKnownToNewHosts reports whether each host that a list adds has all of its hosts in -a. A listed host may lead a
// ballot, and with another -a it would count further copies.
func (t *Tracker) isKnownToNewHosts(list []ctl.Disk) bool {
	return !slices.ContainsFunc(list, func(added ctl.Disk) bool {
		hosts := t.listAt(added.Addr)
		isMissing := func(d ctl.Disk) bool { return !slices.Contains(hosts, d.Addr) }
		return !t.record.HasHost(added.Addr) && slices.ContainsFunc(list, isMissing)
	})
}

// BlockedMoves returns the addresses, by id, of the disks that a working cluster does not list there because of the -a
// of their hosts.
func (t *Tracker) BlockedMoves() map[string]string {
	if !t.Commits() || t.IsChanging() || t.listAfterMoves() != nil {
		return nil
	}
	moves := map[string]string{}
	for _, d := range t.awayDisks() {
		moves[d.ID] = d.Addr
	}
	return moves
}
