// Package clusterstatus describes how a node sees itself and its cluster. Package peer makes a [Status], and doozer status,
// the WebView and the metrics show it. Its JSON is the output of doozer status -json, so no field may change.
//
// The package must not find out anything by itself.
package clusterstatus

import (
	"time"

	"github.com/ha/doozerd/consensus"
)

// Status is how a node sees itself and its cluster.
type Status struct {
	ID       string             `json:"id"`       // of this process
	Name     string             `json:"name"`     // name of the cluster
	Cluster  string             `json:"cluster"`  // id of the cluster
	Commit   string             `json:"commit"`   // of the source of this process; empty if the build did not record it
	Writable bool               `json:"writable"` // the node accepts writes
	Rev      int64              `json:"rev"`
	Instance uint64             `json:"instance"`           // the last one applied
	Level    int                `json:"level"`              // see store.LevelKeys
	Members  []Member           `json:"members"`            // sorted by id, this node included
	Majority bool               `json:"majority"`           // the node hears a majority of the voters
	Trouble  []string           `json:"trouble"`            // problems, in words; empty if there are none
	Problems []Problem          `json:"problems,omitempty"` // the same in parts, and what helps
	Gone     []GoneVoter        `json:"gone,omitempty"`     // whose slots are free, sorted by slot
	Advice   []string           `json:"advice"`             // hints for the operator that are no problems, in words
	Volatile bool               `json:"volatile,omitempty"` // no host keeps a journal, so a power cut of all hosts loses all data
	Journals []Journal          `json:"journals,omitempty"` // that follow this node, sorted by name
	Disks    []Disk             `json:"disks,omitempty"`    // that keep writes after a power cut, sorted by host; none if nobody has waited for them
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

// A Member is how a node sees one member.
type Member struct {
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

// A Journal is how a node sees a journal that follows it.
type Journal struct {
	Name   string        `json:"name"`
	Stored int64         `json:"stored"`   // everything up to this rev is on a disk
	Behind time.Duration `json:"behindNs"` // how long ago that was everything. One to two seconds are normal

	Ended bool `json:"ended,omitempty"` // it was asked to end, so it need not keep up
}

// A Disk is how a node sees the disk of a host, as its journal has reported last.
type Disk struct {
	Host    string        `json:"host"`              // address of its node
	Stored  int64         `json:"stored"`            // everything up to this rev is on the disk; 0 if that is unknown
	Sync    time.Duration `json:"syncNs"`            // how long the last fsync took
	Problem string        `json:"problem,omitempty"` // why the disk does not keep up
}

// GoneVoter is a voter that has stopped or was evicted, and whose slot nobody has taken.
type GoneVoter struct {
	ID   string        `json:"id"`
	Addr string        `json:"addr"`
	Slot string        `json:"slot"`  // name of its file in /ctl/cal
	For  time.Duration `json:"forNs"` // since it was last heard, or since this node learned that it is gone
}
