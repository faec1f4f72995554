package store

import (
	"slices"
	"strings"
)

// This file makes parts of a version, for readers that must not see all of it. A part is a Snapshot like any other, and
// shares its files with the whole. Its Size is 0.

// Only returns the part of s that has the files and directories at these valid paths. Sessions list only the files that
// are in the part. It sorts paths. A path that ends in * stands for all entries of its directory whose names begin like
// that. The cost depends on their number, and not on what is below them.
func (s *Snapshot) Only(paths []string) *Snapshot {
	return s.only(paths, func(_ string, dir *node, prefixes []string) *node {
		return dir.beginningWith(prefixes, "", endOfNames)
	})
}

// A prefixSelector returns the part of a directory that some prefixes stand for, or nil. The path ends with a slash.
type prefixSelector func(path string, dir *node, prefixes []string) *node

func (s *Snapshot) only(paths []string, selectPrefixes prefixSelector) *Snapshot {
	slices.SortFunc(paths, ComparePaths)
	part := &Snapshot{rev: s.rev, root: emptyDir()}
	if root := s.root.only(paths, 0, selectPrefixes); root != nil {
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
func (e *entry) only(paths []string, n int, selectPrefixes prefixSelector) *entry {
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
	var prefixes []string
	dirPath := paths[0][:n+1]
	dir, isEmpty := newOpenDir(""), true
	for len(paths) > 0 {
		name, count := nameIn(paths[0]), 1
		for count < len(paths) && nameIn(paths[count]) == name {
			count++
		}
		if prefix, isPrefix := strings.CutSuffix(name, "*"); isPrefix {
			prefixes = append(prefixes, prefix)
		} else if child := e.sub.get(name).only(paths[:count], n+1+len(name), selectPrefixes); child != nil {
			dir.add(name, child)
			isEmpty = false
		}
		paths = paths[count:]
	}
	part := selectPrefixes(dirPath, e.sub, prefixes)
	switch {
	case part == nil && isEmpty:
		return nil
	case part == nil:
		return &entry{rev: Dir, sub: dir.tree()}
	}
	for named, i := dir.tree(), 0; i < named.entryCount; i++ {
		if name, child := named.nth(i); part.get(name) == nil {
			part = part.with(0, name, child)
		}
	}
	return &entry{rev: Dir, sub: part}
}

// endOfNames is greater than anything that may follow a prefix in a name.
const endOfNames = "\xff"

// beginningWith returns the part of n whose names begin with one of the prefixes, or nil if that is empty. All names in n
// are at least from, and less than to. The part shares all nodes but those at the ends of the prefixes.
func (n *node) beginningWith(prefixes []string, from, to string) *node {
	var near []string
	for _, prefix := range prefixes {
		switch end := prefix + endOfNames; {
		case prefix <= from && to <= end && n.entryCount > 0:
			return n
		case prefix < to && from < end:
			near = append(near, prefix)
		}
	}
	if near == nil {
		return nil
	}
	var kept level
	names := n.names.unpack()
	for i, e := range n.items {
		if slices.ContainsFunc(near, func(prefix string) bool { return strings.HasPrefix(names[i], prefix) }) {
			kept.names, kept.items = append(kept.names, names[i]), append(kept.items, e)
		}
	}
	for i, child := range n.children {
		end := to
		if i+1 < len(names) {
			end = names[i+1]
		}
		if child = child.beginningWith(near, max(from, names[i]), end); child != nil {
			kept.names, kept.children = append(kept.names, names[i]), append(kept.children, child)
		}
	}
	if len(kept.names) == 0 {
		return nil
	}
	return kept.node()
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
	sub, _ := e.sub.edit(0, name, func(old *entry) *entry {
		if !more {
			return nil
		}
		if dir := old.except(below); dir.sub.entryCount > 0 {
			return dir
		}
		return nil
	})
	return &entry{rev: Dir, sub: sub}
}

// Prefix returns the part of the pattern before its first wildcard. Every path that matches begins with it.
func (g *Glob) Prefix() string { return g.literal() }
