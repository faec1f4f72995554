package store

import (
	"slices"
	"sort"
)

// This file has the operations on many entries of a B+tree.

// privateRun is for a series of edits of a tree that has no node of this run. Once the result is shared, only edits of
// other runs may start from it.
const privateRun = -1

// with returns the tree in which name is e, or is missing if e is nil.
func (n *node) with(run int64, name string, e *entry) *node {
	root, _ := n.edit(run, name, func(*entry) *entry { return e })
	return root
}

// ascend visits the entries with the ranks from up to, but not including, to. It reports whether to continue.
func (n *node) ascend(from, to int, visit func(*entry) bool) bool {
	for _, child := range n.children {
		if to > 0 && from < child.entryCount && !child.ascend(from, to, visit) {
			return false
		}
		from, to = from-child.entryCount, to-child.entryCount
	}
	for i := max(from, 0); i < min(to, len(n.items)); i++ {
		if !visit(n.items[i]) {
			return false
		}
	}
	return true
}

// descend does the same in reverse order.
func (n *node) descend(from, to int, visit func(*entry) bool) bool {
	first := n.entryCount
	for _, child := range slices.Backward(n.children) {
		first -= child.entryCount
		if to > first && from < first+child.entryCount && !child.descend(from-first, to-first, visit) {
			return false
		}
	}
	for i := min(to, len(n.items)) - 1; i >= max(from, 0); i-- {
		if !visit(n.items[i]) {
			return false
		}
	}
	return true
}

// removeAll returns the tree without these names, which are sorted and all exist. It does not look into a subtree that
// loses all its entries.
func removeAll[T string | []byte](n *node, list []T) *node {
	if n = removed(n, list); n == nil {
		return emptyNode()
	}
	for len(n.children) == 1 {
		n = n.children[0]
	}
	return n
}

// removed does the same for a subtree. It returns nil if nothing is left.
func removed[T string | []byte](n *node, list []T) *node {
	switch len(list) {
	case 0:
		return n
	case n.entryCount:
		return nil
	}
	var kept level
	names := n.names.unpack()
	for i, e := range n.items {
		if len(list) > 0 && string(list[0]) == names[i] {
			list = list[1:]
		} else {
			kept.names, kept.items = append(kept.names, names[i]), append(kept.items, e)
		}
	}
	for i, child := range n.children {
		count := sort.Search(len(list), func(k int) bool { return i+1 < len(names) && string(list[k]) >= names[i+1] })
		if child, list = removed(child, list[:count]), list[count:]; child != nil {
			kept.names, kept.children = append(kept.names, names[i]), append(kept.children, child)
		}
	}
	m := kept.node()
	for i := len(m.children) - 2; i >= 0; i-- {
		if m.fits(i) {
			m.merge(i)
		}
	}
	return m
}
