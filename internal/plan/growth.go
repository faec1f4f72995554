package plan

import (
	"github.com/ha/doozerd/internal/keyspace"
	"github.com/ha/doozerd/internal/keyspace/etcdfile"
	"github.com/ha/doozerd/internal/memory"
	"github.com/ha/doozerd/store"
)

// Absent is in the place of the length of a file that does not exist.
const Absent = -1

// LenOf returns the length of a file, or Absent for nil.
func LenOf(file *store.Event) int {
	if file == nil {
		return Absent
	}
	return len(file.Body)
}

// A Growth is how many bytes a series of changes adds to [store.Snapshot.Size].
type Growth struct {
	Now   int64 // after the last change
	Peak  int64 // after a change that adds bytes, at most
	grows bool

	changes  int
	hasLarge bool // a file grows that no reserve takes
}

// Add adds a change of the length of a file.
func (g *Growth) Add(path string, before, after int) {
	added := sizeOf(path, after) - sizeOf(path, before)
	g.Now += added
	g.changes++
	g.hasLarge = g.hasLarge || (added > 0 && after > memory.MaxReservedValue)
	if added > 0 && (!g.grows || g.Now > g.Peak) {
		g.Peak, g.grows = g.Now, true
	}
}

// Fits reports whether a store of this size may take all changes. A quota of 0 is none. Only the server knows how much
// is left of a user's reserve, so it decides on what may fit there as one transaction.
func (g *Growth) Fits(size, quota int64) bool {
	mayUseReserve := !g.hasLarge && g.changes <= store.MaxChanges && g.Peak <= memory.Reserve(quota)/memory.ReserveParts
	return quota == 0 || !g.grows || size+g.Peak <= quota || mayUseReserve
}

func sizeOf(path string, length int) int64 {
	if length == Absent {
		return 0
	}
	size := store.EntryOverhead + len(path) + length
	if key, isKey := etcdfile.KeyOf(path); isKey {
		size += keyspace.Overhead + 2*len(key)
	}
	return int64(size)
}
