package store

import (
	"slices"
	"strings"
)

// This file makes parts of a version, for readers that must not see all of it. A part is a Snapshot like any other, and
// shares its files with the whole. Its Size is 0.

// Only returns the part of s that has the files and directories at these valid paths. Sessions list only the files that
// are in the part. It sorts paths. The cost depends on their number, and not on what is below them.
func (s *Snapshot) Only(paths []string) *Snapshot {
	slices.SortFunc(paths, ComparePaths)
	part := &Snapshot{rev: s.rev, root: emptyDir()}
	if root := s.root.only(paths, 0); root != nil {
		part.root = root
	}
	for _, path := range paths {
		if strings.HasPrefix(path, SessionDir) {
			part.dropMissingFiles(path)
		}
	}
	return part
}

// only returns the part of e that has these sorted paths, or nil if that is empty. Their first n bytes are the path of e.
func (e *entry) only(paths []string, n int) *entry {
	switch {
	case e == nil || len(paths) == 0:
		return nil
	case len(paths[0]) == n || paths[0] == "/":
		return e
	case !e.isDir():
		return nil
	}
	nameIn := func(path string) string {
		name, _, _ := strings.Cut(path[n+1:], "/")
		return name
	}
	dir, isEmpty := newOpenDir(""), true
	for len(paths) > 0 {
		name, count := nameIn(paths[0]), 1
		for count < len(paths) && nameIn(paths[count]) == name {
			count++
		}
		if child := e.sub.get(name).only(paths[:count], n+1+len(name)); child != nil {
			dir.add(name, child)
			isEmpty = false
		}
		paths = paths[count:]
	}
	if isEmpty {
		return nil
	}
	return &entry{rev: Dir, sub: dir.tree()}
}

// dropMissingFiles removes the files that s lacks from the list of the session at path.
func (s *Snapshot) dropMissingFiles(path string) {
	for _, file := range s.find(path).files() {
		if s.find(file) == nil {
			s.root = s.root.replace(path[1:], func(e *entry) *entry { return e.without(file) })
		}
	}
}

// Without returns the part of s that lacks the file or directory at a valid path other than the root. It returns s if
// there is none.
func (s *Snapshot) Without(path string) *Snapshot {
	if s.find(path) == nil {
		return s
	}
	return &Snapshot{rev: s.rev, root: s.root.except(path[1:]), keys: s.keys}
}

// except returns the directory e without the entry at a relative path, which must exist.
func (e *entry) except(path string) *entry {
	name, below, more := strings.Cut(path, "/")
	return &entry{rev: Dir, sub: e.sub.edit(0, name, func(old *entry) *entry {
		if !more {
			return nil
		}
		if dir := old.except(below); dir.sub.entryCount > 0 {
			return dir
		}
		return nil
	})}
}

// Prefix returns the part of the pattern before its first wildcard. Every path that matches begins with it.
func (g *Glob) Prefix() string { return g.literal() }
