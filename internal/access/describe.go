package access

import (
	"fmt"
	"slices"
	"strings"

	"github.com/ha/doozerd/internal/keyspace/etcdfile"
)

// This file tells a user what it may do, so that a page offers only that.

// Describe returns the rights of the caller's user in words.
func (r *Rights) Describe() string {
	if r.IsAdmin() {
		return "administrator"
	}
	var all []string
	if r.level == Reader {
		all = append(all, "read everything")
	}
	if r.user != nil {
		for _, rule := range r.user.rules {
			all = append(all, rule.describe())
		}
	}
	if all == nil {
		return "no rights"
	}
	return strings.Join(all, ", ")
}

func (r Rule) describe() string {
	verb := "read"
	if r.Write {
		verb = "write"
	}
	switch {
	case r.Path != "":
		return verb + " " + r.Path
	case len(r.End) == 0:
		return fmt.Sprintf("%s the key %q", verb, r.Key)
	}
	return fmt.Sprintf("%s the keys from %q to %q", verb, r.Key, r.End)
}

// WritablePaths returns the files and directories that a user may write. A path that ends in * stands for all that begin
// like it; for a range of keys that is no prefix, these are too many. The result is nil for an administrator, and for a
// caller that may write nothing.
func (r *Rights) WritablePaths() []string {
	if r.IsAdmin() || r.user == nil {
		return nil
	}
	writes := &r.user.writes
	paths := slices.Concat(writes.roots, writes.keyFiles)
	for _, keys := range writes.otherKeys {
		paths = append(paths, etcdfile.Dir+etcdfile.Name([]byte(keys.prefix()))+"*")
	}
	return paths
}
