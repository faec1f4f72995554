package recorder

import (
	"strings"

	"github.com/ha/doozerd/internal/journal/segments"
)

// Suffixes of the files beside the current part. A file that begins after its state is not complete has the first one, and the
// changes have the second one as long as there is no current part.
const (
	newSuffix     = ".new"
	changesSuffix = ".changes"
)

// Files that are no part of the journal have one of these between its name and their last rev.
const (
	droppedInfix = ".dropped-" // a tail that no epoch has adopted. It is kept as long as old parts
	corruptInfix = ".corrupt-" // a part that a quorum has outvoted. It is never deleted: it may be the only good copy
)

// isDropped reports whether name is a tail of a journal.
func isDropped(journal, name string) bool {
	rev, found := strings.CutPrefix(name, journal+droppedInfix)
	return found && segments.IsOldSuffix("."+rev)
}
