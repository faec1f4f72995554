package membership

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	"github.com/ha/doozerd/consensus"
	"github.com/ha/doozerd/internal/version"
	"github.com/ha/doozerd/store"
)

var commit = version.Commit()

// Status is how a node sees itself and its cluster.
type Status struct {
	ID       string             `json:"id"`       // of this process
	Name     string             `json:"name"`     // name of the cluster
	Cluster  string             `json:"cluster"`  // id of the cluster
	Commit   string             `json:"commit"`   // of the source of this process; empty if the build did not record it
	Writable bool               `json:"writable"` // the node accepts writes
	Rev      int64              `json:"rev"`
	Instance uint64             `json:"instance"`           // the last one applied
	Level    int                `json:"level"`              // 1: as in release 1.0.0; 2: transactions; 3: see store.LevelKeys
	Members  []MemberStatus     `json:"members"`            // sorted by id, this node included
	Majority bool               `json:"majority"`           // the node hears a majority of the voters
	Trouble  []string           `json:"trouble"`            // problems, in words; empty if there are none
	Problems []Problem          `json:"problems,omitempty"` // the same in parts, and what helps
	Gone     []GoneVoter        `json:"gone,omitempty"`     // whose slots are free, sorted by slot
	Advice   []string           `json:"advice"`             // hints for the operator that are no problems, in words
	Volatile bool               `json:"volatile,omitempty"` // no host keeps a journal, so a power cut of all hosts loses all data
	Journals []JournalStatus    `json:"journals,omitempty"` // that follow this node, sorted by name
	Disks    []DiskStatus       `json:"disks,omitempty"`    // that keep writes after a power cut, sorted by host; none if nobody has waited for them
	OnDisks  int64              `json:"onDisks,omitempty"`  // a majority of the disks has everything up to this rev
	MaxValue int                `json:"maxValue,omitempty"` // the largest value that this server accepts, in bytes; 0 if unknown
	Size     int64              `json:"size,omitempty"`     // the stored bytes
	Quota    int64              `json:"quota,omitempty"`    // the lowest one of all voters, in bytes; 0 if there is none
	Counters consensus.Counters `json:"counters"`           // of consensus

	// Tolerates is how many more hosts may fail before writes stop, by voters and disks. Observers do not know it.
	Tolerates *int `json:"tolerates,omitempty"`

	Durable       bool `json:"durable,omitempty"`       // clients see only what a quorum of the disks has
	Suspended     bool `json:"suspended,omitempty"`     // nobody can get a lock
	OtherClusters int  `json:"otherClusters,omitempty"` // how many hosts of this cluster run another one

	// WarningKinds has the kind of each hint that [Status.Warn] has added, for the metrics. Clients do not get it.
	WarningKinds []string `json:"-"`
}

// MemberStatus is how a node sees one member.
type MemberStatus struct {
	ID        string        `json:"id"`
	Addr      string        `json:"addr"`
	Hostname  string        `json:"hostname"`
	Version   string        `json:"version"`
	Self      bool          `json:"self"`
	Voter     bool          `json:"voter"`
	Slot      string        `json:"slot"`    // name of its file in /ctl/cal; empty if it has none
	Rev       int64         `json:"rev"`     // the rev in its applied file; 0 if unknown
	Known     bool          `json:"known"`   // this node hears the member directly, so the fields below are set
	Applied   uint64        `json:"applied"` // the last instance that the member has applied
	Lag       uint64        `json:"lag"`     // how many decisions the member is behind this node
	RoundTrip time.Duration `json:"roundTripNs"`
	Silence   time.Duration `json:"silenceNs"` // since the member was last heard

	// JournalSince is when the oldest segment of the member's own journal began. It is zero if that is unknown.
	JournalSince time.Time `json:"journalSince,omitzero"`
}

// JournalStatus is how a node sees a journal that follows it.
type JournalStatus struct {
	Name   string        `json:"name"`
	Stored int64         `json:"stored"`   // everything up to this rev is on a disk
	Behind time.Duration `json:"behindNs"` // how long ago that was everything. One to two seconds are normal

	Ended bool `json:"ended,omitempty"` // it was asked to end, so it need not keep up
}

// DiskStatus is how a node sees the disk of a host, as its journal has reported last.
type DiskStatus struct {
	Host    string        `json:"host"`              // address of its node
	Stored  int64         `json:"stored"`            // everything up to this rev is on the disk; 0 if that is unknown
	Sync    time.Duration `json:"syncNs"`            // how long the last fsync took
	Problem string        `json:"problem,omitempty"` // why the disk does not keep up
}

// Status returns the status of this node and of its cluster, whose id is given.
func (c *Controller) Status(cluster string) *Status {
	s := &Status{ID: c.config.ID, Name: c.config.Cluster, Cluster: cluster, Commit: commit, Writable: c.isWritable(), Advice: append([]string{}, c.config.Advice...)}
	if c.engine == nil {
		s.Report("this node has not joined its cluster yet")
		return s
	}
	tree := c.store.Snapshot()
	s.Rev, s.Instance, s.Counters = tree.Rev(), c.engine.LastApplied(), c.engine.Counters()
	s.Majority = c.Majority()
	if c.Decides() {
		s.Tolerates = new(c.spareVoters())
	}
	known := map[string]consensus.Peer{}
	for p := range c.engine.Peers() {
		known[p.ID] = p
	}
	for _, id := range c.allIDs() {
		s.Members = append(s.Members, c.memberStatus(tree, id, known))
	}
	s.Trouble = []string{}
	c.findProblems(s)
	return s
}

// allIDs returns the sorted ids of all members and voters, and of this node, which may not be registered yet.
func (c *Controller) allIDs() []string {
	ids := append(slices.Clone(c.engine.Voters()), c.config.ID)
	for _, m := range c.roster.members {
		ids = append(ids, m.id)
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

func (c *Controller) memberStatus(tree *store.Snapshot, id string, known map[string]consensus.Peer) MemberStatus {
	m := MemberStatus{
		ID:       id,
		Addr:     bodyOf(tree, nodePath(id, addrFile)),
		Hostname: bodyOf(tree, nodePath(id, hostnameFile)),
		Version:  bodyOf(tree, nodePath(id, versionFile)),
		Self:     id == c.config.ID,
		Voter:    slices.Contains(c.engine.Voters(), id),
	}
	if l, ok := c.roster.slotOf(id); ok {
		m.Slot = l.path[len(calDir):]
	}
	m.Rev, _ = strconv.ParseInt(bodyOf(tree, AppliedPath(id)), 10, 64) // 0 if a client wrote something else
	if m.Self {
		m.Addr, m.Hostname, m.Version = cmp.Or(m.Addr, c.config.Addr), cmp.Or(m.Hostname, c.config.Hostname), cmp.Or(m.Version, c.config.Version)
		m.Rev, m.Known, m.Applied = tree.Rev(), true, c.engine.LastApplied()
		return m
	}
	if p, ok := known[id]; ok && (c.engine.Writable() || c.hearsNow(p)) {
		m.Known, m.Applied, m.RoundTrip, m.Silence = true, p.Applied, p.RoundTrip, p.Silence
		m.Lag = c.engine.LastApplied() - min(p.Applied, c.engine.LastApplied())
	}
	return m
}

// hearsNow reports whether an observer hears p. If it does not, p may still be alive: an observer exchanges
// heartbeats with one voter only.
func (c *Controller) hearsNow(p consensus.Peer) bool {
	return p.RoundTrip > 0 && p.Silence < c.silenceLimit()
}
