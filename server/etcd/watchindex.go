package etcd

import (
	"bytes"
	"iter"
	"maps"
	"slices"

	"github.com/ha/doozerd/internal/keyspace"
)

// A watchIndex finds the watches of a key by the prefix that all keys of their range share. A lookup costs one map access
// for each length of prefix in use, however many watches there are. The zero value is empty.
type watchIndex struct {
	byPrefix map[string][]*watchGroup
	lengths  []prefixLength // ascending
}

type prefixLength struct{ bytes, groups int }

// A watchGroup has the watches of one range.
type watchGroup struct {
	keys    keyspace.Range
	watches map[*watch]bool
}

func (x *watchIndex) isEmpty() bool { return len(x.byPrefix) == 0 }

func (x *watchIndex) add(w *watch) {
	if x.byPrefix == nil {
		x.byPrefix = map[string][]*watchGroup{}
	}
	prefix := prefixOf(w.keys)
	i := slices.IndexFunc(x.byPrefix[prefix], func(g *watchGroup) bool {
		return bytes.Equal(g.keys.Key, w.keys.Key) && bytes.Equal(g.keys.End, w.keys.End)
	})
	if i < 0 {
		i = len(x.byPrefix[prefix])
		x.byPrefix[prefix] = append(x.byPrefix[prefix], &watchGroup{keys: w.keys, watches: map[*watch]bool{}})
		x.count(len(prefix), 1)
	}
	w.group = x.byPrefix[prefix][i]
	w.group.watches[w] = true
}

// remove removes w if the index has it.
func (x *watchIndex) remove(w *watch) {
	g := w.group
	if w.group = nil; g == nil {
		return
	}
	if delete(g.watches, w); len(g.watches) > 0 {
		return
	}
	prefix := prefixOf(g.keys)
	x.count(len(prefix), -1)
	x.byPrefix[prefix] = slices.DeleteFunc(x.byPrefix[prefix], func(other *watchGroup) bool { return other == g })
	if len(x.byPrefix[prefix]) == 0 {
		delete(x.byPrefix, prefix)
	}
}

func (x *watchIndex) count(length, groups int) {
	i, found := slices.BinarySearchFunc(x.lengths, length, func(l prefixLength, n int) int { return l.bytes - n })
	if !found {
		x.lengths = slices.Insert(x.lengths, i, prefixLength{bytes: length})
	}
	if x.lengths[i].groups += groups; x.lengths[i].groups == 0 {
		x.lengths = slices.Delete(x.lengths, i, i+1)
	}
}

// candidates yields the groups whose range may have key.
func (x *watchIndex) candidates(key []byte) iter.Seq[*watchGroup] {
	return func(yield func(*watchGroup) bool) {
		for _, l := range x.lengths {
			if l.bytes > len(key) {
				return
			}
			for _, g := range x.byPrefix[string(key[:l.bytes])] {
				if !yield(g) {
					return
				}
			}
		}
	}
}

func (x *watchIndex) all() (watches []*watch) {
	for _, groups := range x.byPrefix {
		for _, g := range groups {
			watches = slices.AppendSeq(watches, maps.Keys(g.watches))
		}
	}
	return watches
}

// prefixOf returns what all keys of r begin with.
func prefixOf(r keyspace.Range) string {
	switch {
	case r.IsKey():
		return string(r.Key)
	case r.IsOpen():
		return ""
	}
	n := 0
	for n < min(len(r.Key), len(r.End)) && r.Key[n] == r.End[n] {
		n++
	}
	if n == len(r.End)-1 && n < len(r.Key) && r.End[n] == r.Key[n]+1 { // End is the end of a prefix
		n++
	}
	return string(r.Key[:n])
}
