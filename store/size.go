package store

import (
	"math/bits"
	"strings"

	"github.com/ha/doozerd/internal/keyspace"
	"github.com/ha/doozerd/internal/keyspace/etcdfile"
)

// EntryOverhead is what a file or a directory adds to [Snapshot.Size] besides its name and value, in bytes. A file takes
// about a third of that in the tree. The rest is for its binding to a session, and for the second tree that a node builds
// while it recovers or catches up.
const EntryOverhead = 256

func fileSize(path string, bodyLen int) int64 { return int64(EntryOverhead + len(path) + bodyLen) }

func dirSize(name string) int64 { return int64(EntryOverhead + len(name)) }

// Size returns the stored bytes: the path and value of each file, the name of each directory, and EntryOverhead for each of
// them. A key of etcd counts more. All stores have the same size at the same rev.
func (s *Snapshot) Size() int64 { return s.size }

// SizeOf returns the part of Size that is due to the files that match g, without their directories.
func (s *Snapshot) SizeOf(g *Glob) (size int64) {
	for e := range s.All(g) {
		size += fileSize(e.Path, len(e.Body))
	}
	return size
}

// Growth returns at most how many bytes the changes add to the size of s. A change that frees memory does not offset the
// others: an earlier proposal may have freed it already.
func (s *Snapshot) Growth(changes ...Change) (growth int64) {
	for i := range changes {
		if c := &changes[i]; c.Op == Set {
			growth += s.growthOfSet(c.Path, len(c.Body))
		}
	}
	return growth
}

func (s *Snapshot) growthOfSet(path string, bodyLen int) (growth int64) {
	e, rest := s.root, strings.TrimPrefix(path, "/")
	for more := true; more; {
		var name string
		name, rest, more = strings.Cut(rest, "/")
		if e != nil && e.isDir() {
			e = e.sub.get(name)
		} else {
			e = nil
		}
		if more && (e == nil || !e.isDir()) {
			growth += dirSize(name)
		}
	}
	if e == nil || e.isDir() {
		if name, isKey := etcdfile.KeyOf(path); isKey && s.keys != nil {
			growth += keySize(&keyspace.Key{Key: name})
		}
		return growth + fileSize(path, bodyLen)
	}
	return int64(max(bodyLen-e.body.len, 0))
}

// A replacedFile describes the file that a change has overwritten or deleted. It is zero if there was none.
type replacedFile struct{ rev, size int64 }

// nodeOverhead is about the memory of a node without its names, items and children, and of the entry that leads to it.
const nodeOverhead = 144

// copyCost estimates the memory of the nodes that a change of the directory n copies.
func (n *node) copyCost() int64 {
	height := 1 + bits.Len(uint(n.entryCount/fanout))/4 // most nodes are at least half full
	return int64(height * (nodeOverhead + 8*min(n.entryCount, fanout)))
}
