package recorder

import (
	"slices"
	"strings"

	"github.com/ha/doozerd/internal/journal/segments"
)

// Suffixes of the files beside the current part. A file that begins after its state is not complete has the first one, and the
// changes have the second one as long as there is no current part.
const (
	newSuffix     = ".new"
	changesSuffix = ".changes"
)

// Files that are no part of the journal have one of these between its name and their last rev. They are kept as long as
// old parts.
const (
	droppedInfix = ".dropped-" // a tail that no epoch has adopted
	corruptInfix = ".corrupt-" // a part whose data had another digest than the cluster's
)

// isSetAside reports whether name is such a file of a journal.
func isSetAside(journal, name string) bool {
	return slices.ContainsFunc([]string{droppedInfix, corruptInfix}, func(infix string) bool {
		rev, found := strings.CutPrefix(name, journal+infix)
		return found && segments.IsOldSuffix("."+rev)
	})
}
