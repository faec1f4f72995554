package epoch

import (
	"slices"
	"strings"
	"time"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/peer/codec"
)

// A Host is the last state of a process.
type Host struct {
	ID, Addr string
	codec.EpochState

	record  ctl.Quorum
	origin  ctl.Ancestors
	heardAt time.Duration
	isOwed  bool // the process has asked for this host's state, and has not been sent it yet

	// See findConflicts.
	conflict   Conflict
	conflictAt time.Duration
	mayBeCopy  bool // its disk counts for nothing, and nobody follows it
}

func (h *Host) compareID(id string) int { return strings.Compare(h.ID, id) }

func (h *Host) disk() ctl.Disk { return ctl.Disk{ID: h.Disk, Addr: h.Addr} }

// counts reports whether the disk of h counts for a ballot.
func (h *Host) counts() bool { return h.Disk != "" && !h.mayBeCopy }

func (h *Host) setData(d codec.EpochData) {
	if d.Quorum != h.Quorum {
		h.record = ctl.ParseQuorum(d.Quorum)
	}
	if d.Origin != h.Origin {
		h.origin = ctl.ParseOrigin([]byte(d.Origin))
	}
	h.EpochData = d
}

// isRelated reports whether the data of two hosts comes from one cluster. A host without data is related to every host.
func (h *Host) isRelated(other *Host) bool {
	isEmpty := h.Cluster == "" || other.Cluster == ""
	return isEmpty || h.descendsFrom(other) || other.descendsFrom(h)
}

// canReplaceDataOf reports whether other may join h and take its data. A member that is behind other's journal may
// never catch up, and may not even have applied the quorum record.
func (h *Host) canReplaceDataOf(other *Host) bool {
	isBehind := h.Cluster == other.Cluster && h.Rev < other.Rev
	return !isBehind && h.isRelated(other)
}

func (h *Host) descendsFrom(other *Host) bool {
	return slices.ContainsFunc([]string{other.record.Identity, other.Cluster}, func(id string) bool {
		isOwn := id == h.Cluster || id == h.record.Identity
		return id != "" && (isOwn || h.origin.Has(id))
	})
}

// isInLineWith reports whether two hosts are related, and no forced recovery has given one of them another identity.
func (h *Host) isInLineWith(other *Host) bool {
	if a, b := h.record.Identity, other.record.Identity; a != "" && b != "" {
		return a == b
	}
	return h.isRelated(other)
}

// newest returns the related host with the newest data. The result may be this host.
func (m *Machine) newest() *Host {
	newest := m.self
	for _, h := range m.others {
		if h.Rev > newest.Rev && h.isRelated(m.self) && h.conflict == NoConflict {
			newest = h
		}
	}
	return newest
}

// hostsIf returns the wanted hosts, sorted by id. It considers this host, and all others that are not ignored.
func (m *Machine) hostsIf(wanted func(*Host) bool) []*Host {
	k, _ := slices.BinarySearchFunc(m.others, m.self.ID, (*Host).compareID)
	return only(slices.Concat(m.others[:k], []*Host{m.self}, m.others[k:]), func(h *Host) bool {
		return h.conflict == NoConflict && wanted(h)
	})
}

func only(hosts []*Host, wanted func(*Host) bool) []*Host {
	return slices.DeleteFunc(slices.Clone(hosts), func(h *Host) bool { return !wanted(h) })
}

// HearsRecord reports whether another host has data of a durable cluster.
func (m *Machine) HearsRecord() bool {
	return slices.ContainsFunc(m.others, func(h *Host) bool { return h.record.Continues() })
}

// Addrs returns the addresses of the disks in this host's quorum record, and in the newest known quorum record.
func (m *Machine) Addrs() []string {
	if m.IsApart() {
		return nil
	}
	return slices.Concat(m.self.record.Hosts().All(), m.hostsToAsk(m.newest().record))
}

// HasHost reports whether this host's quorum record has a disk at an address.
func (m *Machine) HasHost(addr string) bool { return m.self.record.HasHost(addr) }

// A Shortage says why no epoch begins. Its fields are addresses.
type Shortage struct {
	Silent  []string // no host reports the listed disk, and nobody responds at its address
	Lost    []string // the host at a listed address has an empty, damaged or different disk
	Busy    []string // the host at a listed address is still reading its disk
	Foreign []string // the host has the data of a cluster that this host may not join

	HasQuorum bool // the disks that are reported or still being read form a quorum
}

// Shortage returns what is missing now.
func (m *Machine) Shortage() (s Shortage) {
	newest := m.newest()
	isShown := func(d ctl.Disk) bool {
		return len(m.hostsIf(func(h *Host) bool { return h.Disk == d.ID && h.isInLineWith(newest) })) > 0
	}
	for _, d := range newest.record.All() {
		switch there := only(m.all(), func(h *Host) bool { return h.Addr == d.Addr }); {
		case isShown(d):
		case slices.ContainsFunc(there, func(h *Host) bool { return !h.Ready && !h.Member && h.conflict == NoConflict }):
			s.Busy = append(s.Busy, d.Addr)
		case len(there) > 0:
			s.Lost = append(s.Lost, d.Addr)
		default:
			s.Silent = append(s.Silent, d.Addr)
		}
	}
	for _, h := range m.others {
		isOther := h.conflict == NoConflict && !h.isInLineWith(m.self)
		if isOther && (h.Member || m.isAmongStrangers()) {
			s.Foreign = append(s.Foreign, h.Addr)
		}
	}
	s.HasQuorum = newest.record.HasQuorum(func(d ctl.Disk) bool { return isShown(d) || slices.Contains(s.Busy, d.Addr) })
	return s
}
