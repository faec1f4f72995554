package recovery

import (
	"cmp"
	"slices"

	"github.com/ha/doozerd/peer/codec"
)

// A Claim is what a process says that has left a lost cluster: which data it has in memory, and which hosts are to create the next cluster.
// Processes may claim different hosts, because hosts were replaced, or because a process has missed the last changes. Only one claim counts:
// its hosts create the cluster, and all others wait for that.
type Claim struct {
	Data  *codec.Journal // nil if it is not known
	Hosts []string       // sorted
}

// Outranks reports whether c counts, and not the other claim. Newer data comes first, then the longer list, then the one that sorts last. If
// the data belongs to unrelated clusters, neither counts.
func (c Claim) Outranks(other Claim) bool {
	switch {
	case !c.Data.HasData() || !other.Data.HasData():
		if c.Data.HasData() != other.Data.HasData() {
			return c.Data.HasData()
		}
	case !IsNewer(c.Data, other.Data):
		return false
	case !IsNewer(other.Data, c.Data):
		return true
	}
	return cmp.Or(cmp.Compare(len(c.Hosts), len(other.Hosts)), slices.Compare(c.Hosts, other.Hosts)) > 0
}
