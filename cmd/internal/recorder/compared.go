package recorder

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"time"
)

// A file with the id of the cluster may still have other data: it may have been written with the reading secret, or by a
// host with bad memory. So a node continues only the file from which its tree was built, or which was written from its tree.

// A comparison names the file that leads to the tree of the node in this process, until that installs another snapshot.
type comparison struct {
	file      fs.FileInfo // nil if there is none
	snapshots int         // see [journal.Fetched]
}

// isCompared reports whether the current segment leads to the tree of the node. A client has no tree to compare.
func (f *segmentWriter) isCompared() bool {
	if f.near == nil {
		return true
	}
	return os.SameFile(f.compared.file, f.present) && f.compared.snapshots == f.cluster.Snapshots
}

// mayContinue reports whether changes may be appended to a current segment with this scope. Without a disk quorum, one that
// was not compared gets the missed changes for the sake of its history, and a new segment replaces it at once.
func (f *segmentWriter) mayContinue(scope string) bool {
	isDurable := f.Durable || f.cluster.Quorum.Commits()
	return scope == f.cluster.Scope && (f.isCompared() || !isDurable)
}

// errRescoped means that the header of the segment no longer says what it has.
var errRescoped = errors.New("the journal may read another part of the cluster now")

// watchScope returns errRescoped when the scope changes. For example, the scope of the read-only secret changes when
// the cluster gets its first user.
func (f *segmentWriter) watchScope(ctx context.Context) error {
	for f.near == nil {
		select {
		case <-time.After(tendInterval):
		case <-ctx.Done():
			return nil
		}
		scope, err := f.source.Scope(ctx)
		if err == nil && scope != f.cluster.Scope { // the watch reports other errors
			return errRescoped
		}
	}
	return nil
}
