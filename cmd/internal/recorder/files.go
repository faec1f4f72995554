package recorder

import (
	"strings"

	"github.com/ha/doozerd/internal/journal/segments"
)

// Suffixes of the temporary files beside the current segment. The first is for a new segment that is not complete yet.
// The second is for the file that collects the changes while there is no current segment.
const (
	newSuffix     = ".new"
	changesSuffix = ".changes"
)

// Files that are no part of the journal have one of these between its name and their last rev.
const (
	droppedInfix = ".dropped-" // a tail that no epoch has adopted. It is kept as long as old segments
	corruptInfix = ".corrupt-" // a segment that a quorum has outvoted. It is never deleted: it may be the only good copy
)

// isDropped reports whether name is a tail of a journal.
func isDropped(journal, name string) bool {
	rev, found := strings.CutPrefix(name, journal+droppedInfix)
	return found && segments.IsOldSuffix("."+rev)
}
