package store

import (
	"slices"
	"sort"
)

// fanout is the maximum number of items or children of a node. With fewer, a large directory has more levels. With
// more, a change copies more, and each rev in history takes more memory. See BenchmarkApply.
const fanout = 32

// Two neighbours become one node after a removal if they have at most mergeAt items or children together.
const mergeAt = fanout / 2

// A node is an immutable B+tree that holds the entries of one directory in the order of their names. Each change
// copies the nodes from the root to one leaf and shares all others.
//
// A node without items and children is always the root of an empty directory. Two neighbours are merged only when
// both are small, not as soon as one is half full. Insertions follow removals sooner or later, and the tree stays
// nearly as low (Johnson and Shasha, B-trees with inserts and deletes: why free-at-empty is better than
// merge-at-half, 1993).
type node struct {
	// In a leaf, the names of the items. In other nodes, a lower bound for each child: not greater than any name in
	// the child, and greater than all names before it. The first child has the bound "", because it also takes any
	// smaller name.
	names    names
	items    []*entry // in leaves
	children []*node  // in other nodes

	entryCount int // in this node and below: what GETDIR counts
	fileCount  int // in these entries and their subtrees: what WALK counts

	run int64 // the node belongs to this run, which may change it in place; 0 if it belongs to none
}

// An entry is a file or, if sub is set, a directory. It is immutable. With 48 bytes, it has just the size of an allocation.
type entry struct {
	rev     int64
	changed int64 // see Event.Changed
	body    body
	sub     *node
	bound   *binding // nil for most entries
}

func (e *entry) isDir() bool { return e.sub != nil }

// fileCount returns how many files a walk finds in e.
func (e *entry) fileCount() int {
	if e.isDir() {
		return e.sub.fileCount
	}
	return 1
}

func emptyNode() *node { return &node{names: packNames()} }

// newLeaf returns a leaf with these items.
func newLeaf(names names, items []*entry) *node {
	n := &node{names: names, items: items, entryCount: len(items)}
	for _, e := range items {
		n.fileCount += e.fileCount()
	}
	return n
}

// newParent returns a node with these children.
func newParent(names names, children []*node) *node {
	n := &node{names: names, children: children}
	for _, child := range children {
		n.entryCount += child.entryCount
		n.fileCount += child.fileCount
	}
	return n
}

func (n *node) isLeaf() bool { return n.children == nil }

func (n *node) size() int { return n.names.len() }

// childFor returns the index of the child that name belongs to.
func (n *node) childFor(name string) int {
	i, found := n.names.search(name)
	if found {
		return i
	}
	return max(i-1, 0)
}

// get returns the entry called name, nil if there is none.
func (n *node) get(name string) *entry {
	for !n.isLeaf() {
		n = n.children[n.childFor(name)]
	}
	if i, found := n.names.search(name); found {
		return n.items[i]
	}
	return nil
}

// nth returns the i-th entry in the order of names, which must exist, and its name.
func (n *node) nth(i int) (name string, e *entry) {
	for !n.isLeaf() {
		k := 0
		for i >= n.children[k].entryCount {
			i -= n.children[k].entryCount
			k++
		}
		n = n.children[k]
	}
	return n.names.at(i), n.items[i]
}

// filesBefore returns how many files are in the entries whose names are less than name.
func (n *node) filesBefore(name string) int {
	sum := 0
	for !n.isLeaf() {
		k := n.childFor(name)
		for _, child := range n.children[:k] {
			sum += child.fileCount
		}
		n = n.children[k]
	}
	i, _ := n.names.search(name)
	for _, e := range n.items[:i] {
		sum += e.fileCount()
	}
	return sum
}

// edit returns a tree in which the entry called name is replaced by the result of change. change gets the present
// entry and returns the new one; nil means that there is none. If it returns the same entry, edit returns the same
// tree. If run is not 0, edit may change the nodes of this run in place, and then it may return the same tree,
// too. Its counts say whether it has more or fewer entries or files. namesCost is the memory of the names of a
// leaf that an insertion or a removal has copied.
func (n *node) edit(run int64, name string, change func(old *entry) *entry) (root *node, namesCost int64) {
	root = n.edited(run, name, change, &namesCost)
	if root.size() > fanout {
		left, bound, right := root.split(name)
		return newParent(packNames("", bound), []*node{left, right}), namesCost
	}
	for len(root.children) == 1 {
		root = root.children[0]
	}
	if root.entryCount == 0 {
		return emptyNode(), namesCost
	}
	return root, namesCost
}

// edited does the same for a subtree. It may return a node with one item or child too many, or with none.
//
// It copies the items and children before it knows whether anything changes. In a large directory they are in no
// cache, and neither are the names, and this way the processor fetches them in parallel. If the names are searched
// first, sets in such directories take a quarter longer.
func (n *node) edited(run int64, name string, change func(old *entry) *entry, namesCost *int64) *node {
	if n.isLeaf() {
		return n.withItem(run, name, change, namesCost)
	}
	children := n.children
	if !n.belongsTo(run) {
		children = clone(children)
	}
	i := n.childFor(name)
	old := children[i]
	before := old.counts()
	child := old.edited(run, name, change, namesCost)
	if child == old && child.counts() == before {
		return n
	}
	m := n.ownedBy(run)
	m.children = children
	m.replaceChild(i, child, before, name)
	return m
}

func (n *node) belongsTo(run int64) bool { return run != 0 && n.run == run }

// ownedBy returns n if the run may change it, and otherwise a copy. The caller must give that items or children of its own.
func (n *node) ownedBy(run int64) *node {
	if n.belongsTo(run) {
		return n
	}
	m := *n
	m.run = run
	return &m
}

// counts is what a parent needs to know of a child before that is changed, perhaps in place.
type counts struct{ size, entries, files int }

func (n *node) counts() counts { return counts{n.size(), n.entryCount, n.fileCount} }

// filesOf is e.fileCount for an entry that may be nil.
func filesOf(e *entry) int {
	if e == nil {
		return 0
	}
	return e.fileCount()
}

// withItem returns the leaf n with the entry called name changed.
func (n *node) withItem(run int64, name string, change func(old *entry) *entry, namesCost *int64) *node {
	var fetched [fanout]*entry // on the stack, because the size of the new leaf is not known yet
	items := fetched[:copy(fetched[:], n.items)]
	var old *entry
	i, found := n.names.search(name)
	if found {
		old = items[i]
	}
	before := filesOf(old)
	e := change(old)
	if e == old && filesOf(e) == before {
		return n
	}
	m := n.ownedBy(run)
	m.fileCount += filesOf(e) - before
	switch {
	case e == nil:
		m.names, m.items = n.names.remove(i), clone(slices.Delete(items, i, i+1))
	case old == nil:
		m.names, m.items = n.names.insert(i, name), insertAt(items, i, e)
	case m == n:
		m.items[i] = e
	default:
		items[i] = e
		m.items = clone(items)
	}
	if m.entryCount != len(m.items) {
		*namesCost = int64(len(m.names))
	}
	m.entryCount = len(m.items)
	return m
}

// replaceChild replaces the i-th child, which had these counts until name was changed in it. It modifies n, which must not
// be shared yet.
func (n *node) replaceChild(i int, child *node, before counts, name string) {
	n.children[i] = child
	n.entryCount += child.entryCount - before.entries
	n.fileCount += child.fileCount - before.files
	switch {
	case child.size() > fanout:
		left, bound, right := child.split(name)
		n.names = n.names.insert(i+1, bound)
		n.children[i] = left
		n.children = insertAt(n.children, i+1, right)
	case child.size() == 0:
		bound := i
		if i == 0 && len(n.children) > 1 {
			bound = 1 // the second child becomes the first
		}
		n.names, n.children = n.names.remove(bound), slices.Delete(n.children, i, i+1)
	case child.size() < before.size:
		n.mergeAround(i)
	}
}

// splitPoint returns how many of the names of a node stay in its left part, after a change of name has made the node
// too large. Usually that is half of them. But names that are inserted in order would leave half-filled nodes behind:
//
//   - If name is the last one, only name moves to the right.
//   - If name is the last one with its prefix, the names of other prefixes move. Then the first rule applies to the
//     next names with this prefix, and each node stores the prefix only once.
func splitPoint(list []string, name string) int {
	half := len(list) / 2
	next := sort.Search(len(list), func(i int) bool { return list[i] > name })
	if next == len(list) {
		return next - 1
	}
	// The bound of a first child is empty, so the second name stands for the beginning of the node.
	if next > half && commonPrefix(list[1], name) > commonPrefix(name, list[next]) {
		return next
	}
	return half
}

// split returns the two parts of n, and the lower bound of the right one. A change of name has made n too large.
func (n *node) split(name string) (left *node, bound string, right *node) {
	list := n.names.unpack()
	cut := splitPoint(list, name)
	bound = list[cut]
	if n.isLeaf() {
		left = newLeaf(packNames(list[:cut]...), slices.Clone(n.items[:cut]))
		return left, bound, newLeaf(packNames(list[cut:]...), slices.Clone(n.items[cut:]))
	}
	left = newParent(packNames(list[:cut]...), slices.Clone(n.children[:cut]))
	list[cut] = "" // the bound of a first child
	return left, bound, newParent(packNames(list[cut:]...), slices.Clone(n.children[cut:]))
}

// mergeAround merges the i-th child, which has become smaller, with a neighbour if they are small enough. It
// modifies n, which must not be shared yet.
func (n *node) mergeAround(i int) {
	switch {
	case i > 0 && n.fits(i-1):
		n.merge(i - 1)
	case i+1 < len(n.children) && n.fits(i):
		n.merge(i)
	}
}

// fits reports whether the i-th child and the next are small enough to be merged.
func (n *node) fits(i int) bool { return n.children[i].size()+n.children[i+1].size() <= mergeAt }

// merge merges the i-th child with the next. It modifies n, which must not be shared yet.
func (n *node) merge(i int) {
	left, right := n.children[i], n.children[i+1]
	list := right.names.unpack()
	if left.isLeaf() {
		left = newLeaf(packNames(slices.Concat(left.names.unpack(), list)...), slices.Concat(left.items, right.items))
	} else {
		list[0] = n.names.at(i + 1) // no longer the first child
		left = newParent(packNames(slices.Concat(left.names.unpack(), list)...), slices.Concat(left.children, right.children))
	}
	n.names = n.names.remove(i + 1)
	n.children[i] = left
	n.children = slices.Delete(n.children, i+1, i+2)
}
