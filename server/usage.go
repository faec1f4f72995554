package server

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"

	"github.com/ha/doozerd/internal/keyspace"
	"github.com/ha/doozerd/internal/keyspace/etcdfile"
	"github.com/ha/doozerd/internal/wire"
	"github.com/ha/doozerd/store"
)

// maxLargest is how many directories the answer for wire.UsagePath has at most.
const maxLargest = 5

// largestDirectories reads the whole tree, so it is no part of the status, which every doozer get asks for.
func largestDirectories(c *conn, r *request) error {
	tree := c.node.Store().Snapshot()
	value, _ := json.Marshal(largestOf(tree)) // cannot fail for strings and numbers
	c.respond(response{tag: r.tag, fields: hasRev | hasValue, rev: tree.Rev(), value: value})
	return nil
}

// largestOf returns the largest entries of the root. Each is named by the deepest directory that has all of its files.
func largestOf(tree *store.Snapshot) []wire.Usage {
	largest, top := []wire.Usage{}, ""
	keepLargest := func() {
		slices.SortStableFunc(largest, func(a, b wire.Usage) int { return cmp.Compare(b.Size, a.Size) })
		largest = largest[:min(len(largest), maxLargest)]
	}
	hasKeys := tree.Keys() != nil
	for file := range tree.Files(0) {
		name, _, _ := strings.Cut(file.Path[1:], "/")
		if name != top {
			keepLargest()
			top = name
			largest = append(largest, wire.Usage{Path: cmp.Or(parentOf(file.Path), file.Path)})
		}
		u := &largest[len(largest)-1]
		for u.Path != file.Path && !isBelow(file.Path, u.Path) {
			u.Path = parentOf(u.Path)
		}
		u.Size += int64(store.EntryOverhead + len(file.Path) + len(file.Body))
		if key, isKey := etcdfile.KeyOf(file.Path); isKey && hasKeys {
			u.Size += int64(keyspace.Overhead + 2*len(key))
		}
	}
	keepLargest()
	return largest
}

// parentOf returns "" for an entry of the root.
func parentOf(path string) string { return path[:strings.LastIndexByte(path, '/')] }

func isBelow(path, dir string) bool {
	rest, ok := strings.CutPrefix(path, dir)
	return ok && strings.HasPrefix(rest, "/")
}
