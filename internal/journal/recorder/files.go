package recorder

import (
	"cmp"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/ha/doozerd/internal/localfile"
)

// Suffixes of the files beside the current part. A file that begins after its state is not complete has the first one, and the
// changes have the second one as long as there is no current part.
const (
	newSuffix     = ".new"
	changesSuffix = ".changes"
	lockSuffix    = ".lock"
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
		return found && oldSuffix().MatchString("."+rev)
	})
}

// oldSuffix is that of an old part: its last rev. A number follows if there are several. It is compiled when it is first used, because
// each run of doozer would pay for it otherwise.
var oldSuffix = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^\.([0-9]{1,19})(?:-([0-9]{1,9}))?$`) })

// Parts returns the files of a journal whose current part is file. The oldest is first, and the current one is last. If file is a link,
// they are where its target is.
func Parts(file string) ([]string, error) {
	file, err := localfile.ResolveExisting(file)
	if err != nil {
		return nil, err
	}
	type old struct {
		name       string
		rev, count int64
	}
	entries, err := os.ReadDir(filepath.Dir(file))
	if err != nil {
		return nil, err
	}
	var parts []old
	for _, e := range entries {
		base := filepath.Base(file)
		if len(e.Name()) <= len(base) || e.Name()[:len(base)] != base {
			continue
		}
		if match := oldSuffix().FindStringSubmatch(e.Name()[len(base):]); match != nil {
			rev, _ := strconv.ParseInt(match[1], 10, 64)
			count, _ := strconv.ParseInt(match[2], 10, 64)
			parts = append(parts, old{filepath.Join(filepath.Dir(file), e.Name()), rev, count})
		}
	}
	slices.SortFunc(parts, func(a, b old) int { return cmp.Or(cmp.Compare(a.rev, b.rev), cmp.Compare(a.count, b.count)) })
	var names []string
	for _, p := range parts {
		names = append(names, p.name)
	}
	if _, err := os.Stat(file); err == nil {
		names = append(names, file)
	}
	return names, nil
}

// PartsAfter is Parts without the old ones that end at or before a rev.
func PartsAfter(file string, rev int64) ([]string, error) {
	parts, err := Parts(file)
	for len(parts) > 1 && revInName(parts[0]) <= rev {
		parts = parts[1:]
	}
	return parts, err
}

// revInName returns the rev after which an old part is named, or 0.
func revInName(name string) (rev int64) {
	if match := oldSuffix().FindStringSubmatch(filepath.Ext(name)); match != nil {
		rev, _ = strconv.ParseInt(match[1], 10, 64)
	}
	return rev
}
