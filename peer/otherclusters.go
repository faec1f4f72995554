package peer

import (
	"maps"
	"slices"
	"time"

	"github.com/ha/doozerd/internal/clusterstatus"
	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/internal/warning"
	"github.com/ha/doozerd/peer/link"
)

const (
	// otherClusterDelay is how long a host belongs to another cluster before that is a problem. In a recovery, hosts
	// change their cluster one after the other.
	otherClusterDelay = 3 * time.Second

	// otherClusterMemory is how long a sighting counts. A link that was refused is dialled again within a second.
	otherClusterMemory = 5 * time.Second

	// maxSightings is for how many hosts a sighting is kept, besides those that should belong to this cluster.
	maxSightings = 16
)

// A sighting says when a host was first and last found in another cluster. It only serves the status.
type sighting struct{ first, last time.Duration }

// noteOtherCluster records that the process at addr has proved to belong to another cluster of the same name.
func (s *running) noteOtherCluster(addr string) {
	maps.DeleteFunc(s.sightings, func(_ string, seen sighting) bool { return s.now-seen.last > otherClusterMemory })
	seen, ok := s.sightings[addr]
	if !ok && len(s.sightings) >= maxSightings && !s.expects(addr) {
		return
	}
	if !ok {
		seen.first = s.now
	}
	if s.sightings == nil {
		s.sightings = map[string]sighting{}
	}
	s.sightings[addr] = sighting{seen.first, s.now}
}

// expects reports whether a host should belong to this cluster.
func (s *running) expects(addr string) bool {
	status := s.lastStatus.Load()
	return slices.Contains(s.config.Attach, addr) ||
		slices.ContainsFunc(status.Members, func(m clusterstatus.Member) bool { return m.Addr == addr }) ||
		slices.ContainsFunc(status.Gone, func(g clusterstatus.GoneVoter) bool { return g.Addr == addr }) ||
		slices.ContainsFunc(status.Disks, func(d clusterstatus.Disk) bool { return d.Host == addr })
}

// absentHosts returns the hosts of the list that have no member, while a slot is free. They may have another cluster.
func (s *running) absentHosts(dialled []link.Peer) (absent []link.Peer) {
	if c := s.core; !c.Writable() || c.Members().Slots() <= len(c.Members().SlotHosts()) {
		return nil
	}
	for _, addr := range s.config.Attach {
		if addr != s.config.Addr && !slices.ContainsFunc(dialled, func(p link.Peer) bool { return p.Addr == addr }) {
			absent = append(absent, link.Peer{Addr: addr})
		}
	}
	return absent
}

// chooseSide is the remedy for two histories. No node can tell which one is right. A node that is emptied while
// others of the wrong cluster still run would join them again.
const chooseSide = "back up both clusters, and compare their data. Then stop all nodes of the wrong one, move away all " +
	"files that begin with their journals' names, and only then start them with a host of the right one in -a. See Split brain in repair.md"

// addOtherClusters reports a split brain.
func (s *running) addOtherClusters(status *clusterstatus.Status) {
	for _, addr := range slices.Sorted(maps.Keys(s.sightings)) {
		seen := s.sightings[addr]
		if seen.last-seen.first < otherClusterDelay || s.now-seen.last > otherClusterMemory {
			continue
		}
		if !s.expects(addr) {
			status.Warn(warning.Stranger, "another cluster of this name, at "+ctl.Printable(addr)+", expects this host: it is ignored")
			continue
		}
		status.OtherClusters++
		host, remedy := ctl.Printable(addr), chooseSide
		if slices.ContainsFunc(status.Disks, func(d clusterstatus.Disk) bool { return d.Host == addr }) {
			// When a quorum of the disks has moved, the unmoved host stays in its epoch. Emptying the moved disks loses writes.
			remedy = "if journals have just moved to other hosts, do not clear any journal directory: restart " + host + " with the -a that its status shows. Otherwise " + remedy
		}
		status.Add(clusterstatus.Problem{Text: "split brain: a second cluster runs on " + host, For: s.now - seen.first,
			Steps: []clusterstatus.Step{{Text: remedy}}})
	}
}

// addRivals reports the hosts with another history of this cluster. One that is none of its hosts does no harm.
func (s *running) addRivals(status *clusterstatus.Status) {
	for _, r := range s.epochs.machine.Rivals() {
		switch {
		case r.For < otherClusterDelay:
		case r.Expected:
			status.Add(clusterstatus.Problem{Text: describeRival(r), For: r.For, Steps: []clusterstatus.Step{{Text: chooseSide}}})
		default:
			status.Warn(warning.Stranger, describeRival(r)+": it is ignored")
		}
	}
}
