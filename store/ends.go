package store

import (
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/ha/doozerd/internal/keyspace"
)

// An EndClass groups the files of sessions and leases that were deleted for one kind of cause.
type EndClass struct {
	Kind    string // see package cause
	IsLease bool
}

// endCounts counts those deletions. A place in a queue does not count, because its session has held nothing.
type endCounts struct {
	mu sync.Mutex
	of map[EndClass]uint64
}

// note takes the versions of one addition.
func (c *endCounts) note(versions []*version) {
	var author *Author
	var class EndClass
	for _, v := range versions {
		e := &v.event
		if e.Cause().Kind == "" || IsInCtl(e.Path) || strings.Contains(e.Path, QueueSuffix+"/") {
			continue
		}
		if e.Author != author { // a lease may have many keys
			author = e.Author
			class = EndClass{author.Cause.Kind, endsLease(versions, author)}
		}
		c.add(class)
	}
}

func endsLease(versions []*version, author *Author) bool {
	return slices.ContainsFunc(versions, func(v *version) bool {
		return v.event.Author == author && strings.HasPrefix(v.event.Path, keyspace.LeaseDir)
	})
}

func (c *endCounts) add(class EndClass) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.of == nil {
		c.of = map[EndClass]uint64{}
	}
	c.of[class]++
}

// Ends returns how many files of sessions and leases this store has deleted with a cause.
func (s *Store) Ends() map[EndClass]uint64 {
	s.ends.mu.Lock()
	defer s.ends.mu.Unlock()
	return maps.Clone(s.ends.of)
}
