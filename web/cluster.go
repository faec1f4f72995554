package web

import (
	"cmp"
	"net/http"
	"slices"
	"time"
)

// Cluster reports what a node knows about its cluster. Status is called often, and
// from any goroutine.
type Cluster interface{ Status() Status }

// A Role is the role of a member in its cluster.
type Role string

// The roles.
const (
	Voter        Role = "voter"        // holds a slot
	Observer     Role = "observer"     // applies all changes, and accepts no writes
	Unregistered Role = "unregistered" // holds a slot, but is not listed as a member
	Gone         Role = "gone"         // was a voter; its slot is free
)

// Status is what a node knows about its cluster at one moment.
type Status struct {
	Members []Member `json:"members"` // in any order, with the node itself
	Trouble []string `json:"trouble"` // problems, one sentence each
	Advice  []string `json:"advice"`  // notes for the operator that are not problems, one sentence each
	CutOff  bool     `json:"cut"`     // the node hears no majority: writes fail, and the tree may be out of date

	Journals []Journal `json:"journals,omitempty"` // that follow the node
	Disks    []Disk    `json:"disks,omitempty"`    // that keep writes after a power cut; none if nobody waits for them
	OnDisks  int64     `json:"onDisks,omitempty"`  // most disks have everything up to this rev

	Size  int64 `json:"size,omitempty"`  // the stored bytes
	Quota int64 `json:"quota,omitempty"` // their limit; 0 if there is none

	Tolerates     *int `json:"tolerates,omitempty"`     // how many more hosts may fail; nil: unknown
	Level         int  `json:"level,omitempty"`         // of the cluster; 0: unknown
	Durable       bool `json:"durable,omitempty"`       // clients see only what a quorum of the disks has
	Suspended     bool `json:"suspended,omitempty"`     // nobody can get a lock
	OtherClusters int  `json:"otherClusters,omitempty"` // how many hosts of this cluster run another one

	// Problems has the problems with what helps, the most urgent first. Without them, the pages show Trouble.
	Problems []Problem `json:"problems"`
	Former   []Member  `json:"former"` // voters that are gone, while nobody has their slots

	// WarningKinds has the labels of the metric doozerd_warning, in any order. A kind may repeat.
	WarningKinds []string `json:"-"`
}

// A Problem is something that an operator should repair. Its texts do not change while it lasts.
type Problem struct {
	Text   string        `json:"text"`   // one sentence
	Member string        `json:"member"` // the id of the member that is the problem, or empty
	For    time.Duration `json:"forNs"`  // how long it has lasted; 0: unknown
	Urgent bool          `json:"urgent"` // nothing can be written
	Steps  []Step        `json:"steps"`  // what helps, in this order
}

// A Step is part of the repair of a problem.
type Step struct {
	Text    string `json:"text"`    // one sentence
	Command string `json:"command"` // for a shell, or empty
}

// problemsOf returns the problems in a status. The first one is urgent if there is no majority.
func problemsOf(s Status) []Problem {
	problems := slices.Clone(s.Problems)
	if len(problems) == 0 {
		for _, text := range s.Trouble {
			problems = append(problems, Problem{Text: text})
		}
	}
	if s.CutOff && (len(problems) == 0 || !problems[0].Urgent) {
		problems = slices.Insert(problems, 0, Problem{Text: "Nothing can be written: there is no majority.", Urgent: true})
	}
	for i := range problems {
		problems[i].Steps = append([]Step{}, problems[i].Steps...)
	}
	return append([]Problem{}, problems...)
}

// A Journal keeps the data of the cluster on a disk.
type Journal struct {
	Name   string        `json:"name"`
	Stored int64         `json:"stored"`   // everything up to this rev is on the disk
	Behind time.Duration `json:"behindNs"` // how long ago that was everything
}

// A Disk is that of a host with a journal.
type Disk struct {
	Host    string        `json:"host"`
	Stored  int64         `json:"stored"` // everything up to this rev is on the disk
	Sync    time.Duration `json:"syncNs"` // how long the last fsync took
	Problem string        `json:"problem,omitempty"`
}

// A Member is a process that belongs to the cluster.
type Member struct {
	ID       string `json:"id"`
	Addr     string `json:"addr"`
	Hostname string `json:"hostname"`
	Version  string `json:"version"`

	Role Role   `json:"role"`
	Slot string `json:"slot"` // the name of its file in /ctl/cal; empty for an observer
	Self bool   `json:"self"` // this is the node that reports

	Applied   int64         `json:"applied"`     // the newest rev that it has reported as applied; 0: unknown
	Lag       int64         `json:"lag"`         // decisions behind the reporting node; negative: unknown
	RoundTrip time.Duration `json:"roundTripNs"` // 0: not measured
	Silence   time.Duration `json:"silenceNs"`   // since its last message; negative: unknown

	JournalSince time.Time `json:"journalSince,omitzero"` // when the oldest segment of its journal began; zero: unknown
}

// A clusterView is the data of the cluster page.
type clusterView struct {
	Status
	Rev     int64   `json:"rev"`
	Oldest  int64   `json:"oldest"`
	Waits   int     `json:"waits"`
	Streams int     `json:"streams"`
	Conns   *int    `json:"conns,omitempty"`
	Uptime  float64 `json:"uptime"` // in seconds
	Rates   series  `json:"rates"`
}

// status answers with the data of the cluster page.
func (v *View) status(w http.ResponseWriter, r *http.Request) {
	s := v.config.Members.Status()
	rev := v.history.Rev()
	s.Problems = problemsOf(s)
	s.Members = sortMembers(s.Members, rev)
	// The page expects lists, not null.
	s.Trouble = append([]string{}, s.Trouble...)
	s.Advice = append([]string{}, s.Advice...)
	s.Former = append([]Member{}, s.Former...)
	view := clusterView{
		Status: s,
		Rev:    rev, Oldest: v.history.oldestRev(), Waits: v.history.Waits(), Streams: len(v.streams),
		Uptime: time.Since(v.rates.since).Seconds(), Rates: v.rates.series(),
	}
	if v.config.Server != nil {
		view.Conns = new(v.config.Server.Traffic().Conns)
	}
	v.sendJSON(w, r, http.StatusOK, view)
}

// sortMembers returns the members with a slot by slot, and then the others by id. rev is the newest one applied here,
// which is more recent than what the node has reported.
func sortMembers(members []Member, rev int64) []Member {
	members = append([]Member{}, members...)
	slices.SortFunc(members, func(a, b Member) int {
		return cmp.Or(boolCompare(a.Slot == "", b.Slot == ""), cmp.Compare(a.Slot, b.Slot), cmp.Compare(a.ID, b.ID))
	})
	for i := range members {
		if members[i].Self {
			members[i].Applied = rev
		}
	}
	return members
}

// boolCompare orders false before true.
func boolCompare(a, b bool) int {
	switch {
	case a == b:
		return 0
	case b:
		return -1
	}
	return 1
}
