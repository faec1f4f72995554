package codec

import (
	"fmt"
	"slices"
	"time"
)

// MaxAssembly is the maximum number of addresses in the list of a new cluster, because each may become a voter.
const MaxAssembly = 9

// A Founding is how a cluster begins: its id and its first voters.
type Founding struct {
	Cluster string // id of the cluster, which no other cluster ever had
	Voters  []Voter
	Slots   int // number of slots; at least the number of voters

	// Source is the id of the voter whose journal has the data of the cluster. It is "" for an empty cluster.
	Source  string
	Journal *Journal // of Source; nil for an empty cluster

	First int64    // the cluster's first rev; 0 if the founding sets none, as for an empty cluster
	Disks []string // ids of the voters whose disks count: each stores First before it accepts
}

// A Journal is what a process could recover the data of a cluster from. The zero value means that it has none.
type Journal struct {
	Cluster string // id of the cluster that the journal was written in
	Rev     int64  // the newest rev
	Time    int64  // of Rev, in milliseconds since 1970
	Origin  string // content of /ctl/origin there: see ctl.OriginPath
	Damaged bool   // it cannot be read

	// Memory says that this is no journal, but what a process has in memory from a cluster whose majority has ended.
	Memory   bool
	Complete bool // no other process or journal can have more that was acknowledged
	Slots    int  // number of slots of that cluster

	// What the votes of the last members decide may be added to a journal.
	Known      int64  // the newest rev without them; 0 if there are none in this data
	LacksVotes bool   // the process with the journal adds them, if there are any
	LogIndex   uint64 // of Rev in a journal; 0 if it does not say that. It is not sent

	// For writes that wait for disks: see package diskmark.
	Disks  string // content of /ctl/disks there
	First  int64  // the rev with which a cluster begins that goes on from this data
	Least  int64  // the disk of this process takes no data of a lower rev any more
	Counts bool   // the disk of this process belongs to its host, and this data includes all that it has
	Backup bool   // the file is a backup, and no journal of this host
}

// HasData reports whether a cluster can be recovered from the journal. j may be nil.
func (j *Journal) HasData() bool { return j != nil && j.Cluster != "" && !j.Damaged }

// String says for the log what the journal has. j may be nil.
func (j *Journal) String() string {
	switch {
	case j == nil:
		return "not shown"
	case j.Damaged:
		return "damaged"
	case !j.HasData():
		return "none"
	}
	if j.Memory {
		return fmt.Sprintf("rev %d of cluster %s, in memory", j.Rev, j.Cluster)
	}
	return fmt.Sprintf("rev %d of cluster %s, written %s", j.Rev, j.Cluster, time.UnixMilli(j.Time).UTC().Format(time.RFC3339))
}

// A Voter is a process and the address at which others reach it.
type Voter struct{ ID, Addr string }

// Has reports whether id is one of the first voters.
func (f *Founding) Has(id string) bool {
	return slices.ContainsFunc(f.Voters, func(v Voter) bool { return v.ID == id })
}
