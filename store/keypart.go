package store

import (
	"bytes"
	"slices"

	"github.com/ha/doozerd/internal/keyspace/etcdfile"
)

// This file makes the part of a version that prefixes of etcd's keys stand for. Native clients can put directories, and
// files with other names, among the files of keys.

// OnlyKeys is like [Snapshot.Only], but a path that ends in * stands only for the files that are named like keys, and for
// the directories that hasDir accepts. It looks at each entry with such a prefix, unless the index of keys shows that
// all are keys.
func (s *Snapshot) OnlyKeys(paths []string, hasDir func(path string) bool) *Snapshot {
	return s.only(paths, func(path string, dir *node, prefixes []string) *node {
		part := dir.beginningWith(prefixes, "", endOfNames)
		if part == nil {
			return nil
		}
		mixed := slices.DeleteFunc(prefixes, func(prefix string) bool {
			return path == etcdfile.Dir && s.keys.hasAllEntries(dir, prefix)
		})
		if len(mixed) == 0 {
			return part
		}
		hasName := func(name string) bool { return hasDir(path + name) }
		return removed(part, dir.beginningWith(mixed, "", endOfNames).appendNonKeys(nil, hasName))
	})
}

// hasAllEntries reports whether the index proves that each entry with a prefix in the directory of keys is a key. k may
// be nil.
func (k *keyState) hasAllEntries(dir *node, prefix string) bool {
	if k == nil || k.Revision == k.Compacted { // just after a jump, the index may be ahead of the files
		return false
	}
	key, _ := etcdfile.Key(prefix)
	if etcdfile.PrefixGlob(string(key)) != etcdfile.Dir+prefix+"*" { // not all of the counted keys would have the prefix
		return false
	}
	keys := k.byKey.filesBefore(string(key)+endOfNames) - k.byKey.filesBefore(string(key))
	return keys == dir.filesBefore(prefix+endOfNames)-dir.filesBefore(prefix)
}

// appendNonKeys appends the names of the files that are not named like keys, and of the directories that hasDir refuses.
// n may be nil.
func (n *node) appendNonKeys(list []string, hasDir func(name string) bool) []string {
	if n == nil {
		return list
	}
	for _, child := range n.children {
		list = child.appendNonKeys(list, hasDir)
	}
	hasEscapes := bytes.IndexByte(n.names.text(), '%') >= 0 // a name without an escape is always that of a key
	for i, e := range n.items {
		isKept := true
		switch {
		case e.isDir():
			isKept = hasDir(n.names.at(i))
		case hasEscapes && e.key() == nil:
			_, isKept = etcdfile.Key(n.names.at(i))
		}
		if !isKept {
			list = append(list, n.names.at(i))
		}
	}
	return list
}
