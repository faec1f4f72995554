package successor

import (
	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/store"
)

// A Summary is what the files of /ctl say about a former cluster. Content that is not valid counts as "".
type Summary struct {
	Origin, Disks, Record string // the content of /ctl/origin, /ctl/disks and /ctl/quorum

	HasLevel bool // the tree has /ctl/level

	// OtherName is the printable name of the cluster, if that is not the expected one.
	OtherName    string
	HasOtherName bool
}

// Add takes the next file, in directory order. name is the expected name of the cluster.
func (s *Summary) Add(e store.Event, name string) {
	switch {
	case !ctl.IsNamed(e.Path, e.Body, name):
		s.OtherName, s.HasOtherName = ctl.Printable(string(e.Body)), true
	case ctl.ListsVoterOf(e.Path, name): // any client may have overwritten /ctl/name
		s.OtherName, s.HasOtherName = "", false
	case e.Path == ctl.OriginPath:
		s.Origin = ctl.ValidOrigin(e.Body)
	case e.Path == ctl.DisksPath && ctl.ParseDisks(string(e.Body)).Exists():
		s.Disks = string(e.Body)
	case e.Path == store.LevelPath:
		s.HasLevel = true
	case e.Path == ctl.QuorumPath && s.HasLevel:
		s.Record = ctl.ValidQuorum(e.Body)
	}
}
