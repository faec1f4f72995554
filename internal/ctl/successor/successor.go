// Package successor says what the files of /ctl are in a cluster that continues with the data of another one. An escape,
// a recovery, a salvage, a clean shutdown and a new epoch all follow its one table.
//
// It is pure, and changes no store. It knows nothing of revs, which its callers choose, or of the files about members.
package successor

import (
	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/store"
)

// A Cause is the reason why another cluster begins.
type Cause struct {
	// suspension is the content of /ctl/suspended if writes may be lost. Clients may then have locks of which the next
	// cluster knows nothing.
	suspension string

	keepsDisks  bool // the list in /ctl/disks still counts
	keepsRecord bool // and so does that in /ctl/quorum
}

// The causes.
var (
	NextEpoch = Cause{keepsDisks: true, keepsRecord: true}
	CleanStop = Cause{keepsDisks: true}
	Recovery  = Cause{keepsDisks: true, suspension: ctl.AfterRecovery}
	Backup    = Cause{suspension: ctl.AfterRecovery}
	Escape    = Cause{suspension: ctl.AfterEscape}
	Salvage   = Cause{} // its result is a backup, so the start from it suspends the sessions
)

// Keeps reports whether the next cluster takes a file of the former one as it is. Releases before 1.3.0 let clients
// write other content at the paths of /ctl, and files below them.
func (c Cause) Keeps(e store.Event) bool {
	switch {
	case e.Path == ctl.DisksPath && ctl.ParseDisks(string(e.Body)).Exists():
		return c.keepsDisks
	case e.Path == ctl.QuorumPath:
		return c.keepsRecord
	case e.Path == store.SuspendedPath:
		return c.suspension == ""
	}
	return !ctl.IsOfRecovery(e.Path)
}

// Former is the cluster whose data the next one has.
type Former struct {
	Cluster string
	Rev     int64  // up to which the next one has its changes
	Origin  string // the content of /ctl/origin there

	HasDisks, HasRecord bool // files that the caller has not left out by [Cause.Keeps]
}

// Changes returns what makes the tree of f that of the next cluster. The last change writes /ctl/origin.
func (c Cause) Changes(f Former) (changes []store.Mutation) {
	add := func(op store.Op, path string, body []byte) {
		changes = append(changes, store.Mutation{Op: op, Path: path, Guard: store.Clobber, Body: body})
	}
	if f.HasDisks && !c.keepsDisks {
		add(store.Del, ctl.DisksPath, nil)
	}
	if f.HasRecord && !c.keepsRecord {
		add(store.Del, ctl.QuorumPath, nil)
	}
	if c.suspension != "" {
		add(store.Set, store.SuspendedPath, []byte(c.suspension))
	}
	add(store.Set, ctl.OriginPath, ctl.ParseOrigin([]byte(f.Origin)).With(f.Cluster, f.Rev).Append(nil))
	return changes
}
