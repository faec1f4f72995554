// Package segments finds the files of a journal, and locks them against a second writer. The current segment has the
// name of the journal, FILE. Older segments are called FILE.REV, after their last rev.
//
// It must not write or delete a segment: the recorder does that. Package journal defines their format.
package segments

import (
	"cmp"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/ha/doozerd/internal/sys/localfile"
)

// oldSuffix matches the suffix of an old segment: its last rev, and a number if several end there. It is compiled when
// it is first used, because each run of doozer would pay for it otherwise.
var oldSuffix = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^\.([0-9]{1,19})(?:-([0-9]{1,9}))?$`)
})

// IsOldSuffix reports whether the name of a journal, followed by suffix, is the name of an old segment.
func IsOldSuffix(suffix string) bool { return oldSuffix().MatchString(suffix) }

// List returns the segments of a journal. The oldest is first, and the current one is last. If file is a link, they are
// where its target is.
func List(file string) ([]string, error) {
	file, err := localfile.ResolveExisting(file)
	if err != nil {
		return nil, err
	}
	entries, err := localfile.ReadDir(filepath.Dir(file))
	if err != nil {
		return nil, err
	}
	type segment struct {
		name       string
		rev, count int64
	}
	var old []segment
	for _, e := range entries {
		suffix, found := strings.CutPrefix(e.Name(), filepath.Base(file))
		if !found || suffix == "" {
			continue
		}
		if match := oldSuffix().FindStringSubmatch(suffix); match != nil {
			rev, _ := strconv.ParseInt(match[1], 10, 64)
			count, _ := strconv.ParseInt(match[2], 10, 64)
			old = append(old, segment{filepath.Join(filepath.Dir(file), e.Name()), rev, count})
		}
	}
	slices.SortFunc(old, func(a, b segment) int {
		return cmp.Or(cmp.Compare(a.rev, b.rev), cmp.Compare(a.count, b.count))
	})
	var names []string
	for _, s := range old {
		names = append(names, s.name)
	}
	current, err := localfile.Stat(file)
	if err != nil {
		return nil, err
	}
	if current != nil {
		names = append(names, file)
	}
	return names, nil
}

// ListAfter is List without the old segments that end at or before a rev.
func ListAfter(file string, rev int64) ([]string, error) {
	names, err := List(file)
	for len(names) > 1 && RevInName(names[0]) <= rev {
		names = names[1:]
	}
	return names, err
}

// RevInName returns the rev after which an old segment is named, or 0.
func RevInName(name string) (rev int64) {
	if match := oldSuffix().FindStringSubmatch(filepath.Ext(name)); match != nil {
		rev, _ = strconv.ParseInt(match[1], 10, 64)
	}
	return rev
}
