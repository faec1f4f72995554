package store

import "fmt"

// Check returns an error that names the first broken invariant in the newest version, the history and the waits, or
// nil. It looks at everything and blocks the writer, so it is meant for tests.
func (s *Store) Check() error {
	s.waits.mu.Lock()
	defer s.waits.mu.Unlock()
	newest := &s.history().newest.Load().snapshot
	if err := newest.check(); err != nil {
		return fmt.Errorf("rev %d: %w", newest.rev, err)
	}
	if err := s.history().check(); err != nil {
		return fmt.Errorf("history: %w", err)
	}
	if err := s.waits.check(newest.rev); err != nil {
		return fmt.Errorf("waits: %w", err)
	}
	if view := s.commits.view; view != nil {
		if err := view.Check(); err != nil {
			return fmt.Errorf("committed view: %w", err)
		}
	}
	return nil
}

func (s *Snapshot) check() error {
	if err := s.root.checkDir("/", s.rev); err != nil {
		return err
	}
	if size := s.root.sub.measure(len("/")); size != s.size {
		return fmt.Errorf("the size is %d, and the tree has %d", s.size, size)
	}
	if err := s.checkKeys(); err != nil {
		return err
	}
	return s.checkBindings()
}

// measure returns the size of everything in n. Its directory has a path of dirLen bytes, with the last slash.
func (n *node) measure(dirLen int) (size int64) {
	for _, child := range n.children {
		size += child.measure(dirLen)
	}
	for i, e := range n.items {
		nameLen := len(n.names.at(i))
		if size += int64(EntryOverhead + nameLen); e.isDir() {
			size += e.sub.measure(dirLen + nameLen + 1)
		} else {
			size += int64(dirLen+e.body.len) + keySize(e.key())
		}
	}
	return size
}

// checkDir checks the directory e at path, which ends with a slash, and everything below it.
func (e *entry) checkDir(path string, newest int64) error {
	if !e.isDir() || e.rev != Dir || e.body != (body{}) {
		return fmt.Errorf("%s: is not a directory", path)
	}
	if e.sub.entryCount == 0 && path != "/" {
		return fmt.Errorf("%s: an empty directory", path)
	}
	c := nodeCheck{path: path, newest: newest, height: e.sub.height()}
	return c.node(e.sub, 0)
}

func (e *entry) checkFile(path string, newest int64) error {
	if e.rev < 1 || e.rev > newest {
		return fmt.Errorf("%s: of rev %d", path, e.rev)
	}
	return CheckPath(path)
}

func (n *node) height() int {
	height := 0
	for ; !n.isLeaf(); n = n.children[0] {
		height++
	}
	return height
}

// A nodeCheck checks the nodes of one directory.
type nodeCheck struct {
	path   string
	newest int64
	height int    // of the tree
	last   string // the last name; names must be in order
	floor  string // a lower bound for all further names
}

func (c *nodeCheck) node(n *node, depth int) error {
	if err := c.shape(n, depth); err != nil {
		return fmt.Errorf("%s: node at depth %d: %w", c.path, depth, err)
	}
	entries, files := len(n.items), 0
	for i, child := range n.children {
		if i > 0 {
			c.floor = n.names.at(i)
		}
		if i > 0 && c.floor <= c.last {
			return fmt.Errorf("%s: a child at depth %d begins at %q, after %q", c.path, depth+1, c.floor, c.last)
		}
		if err := c.node(child, depth+1); err != nil {
			return err
		}
		entries += child.entryCount
		files += child.fileCount
	}
	for i, e := range n.items {
		if err := c.entry(n.names.at(i), e); err != nil {
			return err
		}
		files += e.fileCount()
	}
	if n.entryCount != entries || n.fileCount != files {
		return fmt.Errorf("%s: node at depth %d counts %d entries and %d files, has %d and %d",
			c.path, depth, n.entryCount, n.fileCount, entries, files)
	}
	return nil
}

// shape checks n without the contents of its items and children.
func (c *nodeCheck) shape(n *node, depth int) error {
	switch {
	case n.names.len() != len(n.items)+len(n.children):
		return fmt.Errorf("%d names, %d items, %d children", n.names.len(), len(n.items), len(n.children))
	case n.isLeaf() != (depth == c.height):
		return fmt.Errorf("leaves at different depths, the first at %d", c.height)
	case n.size() > fanout:
		return fmt.Errorf("%d items or children, more than %d", n.size(), fanout)
	case n.size() == 0 && depth > 0:
		return fmt.Errorf("no items or children")
	case !n.isLeaf() && len(n.names.at(0)) > 0:
		return fmt.Errorf("the first child begins at %q", n.names.at(0))
	case depth == 0 && len(n.children) == 1:
		return fmt.Errorf("a root with one child")
	}
	return nil
}

func (c *nodeCheck) entry(name string, e *entry) error {
	if name <= c.last || name < c.floor {
		return fmt.Errorf("%s: %q follows %q, in a node from %q", c.path, name, c.last, c.floor)
	}
	c.last = name
	if e.isDir() {
		return e.checkDir(c.path+name+"/", c.newest)
	}
	return e.checkFile(c.path+name, c.newest)
}

// check checks that the ring holds exactly the newest revs, back to where history begins, and that each has its
// event.
func (h *history) check() error {
	newest := h.newest.Load()
	retained, first := 0, false
	for rev := newest.snapshot.rev; !first && rev >= h.oldestRev(); rev-- {
		v := h.slot(rev).Load()
		if v == nil || v.snapshot.rev != rev || v.hasEvent() && v.event.Rev != rev {
			return fmt.Errorf("rev %d is not in its place in the ring", rev)
		}
		if err := v.check(); err != nil {
			return fmt.Errorf("rev %d: %w", rev, err)
		}
		retained++
		first = v.first
	}
	return h.checkCount(retained)
}

// checkCount checks that the ring has this many versions.
func (h *history) checkCount(retained int) error {
	for i := range h.ring {
		if h.ring[i].Load() != nil {
			retained--
		}
	}
	if retained != 0 {
		return fmt.Errorf("%d versions from before the history", -retained)
	}
	return nil
}

// check checks that the snapshot of v shows what its event says.
func (v *version) check() error {
	e := v.event
	tree := v.tree()
	body, rev, err := tree.Get(e.Path)
	switch {
	case !v.hasEvent() && (e.Op != 0 || e.Path != "" || e.Body != nil || e.Err != nil):
		return fmt.Errorf("an event without a rev")
	case !v.hasEvent() && !v.first:
		return fmt.Errorf("no event")
	case !v.hasEvent(), e.More && tree.keys != nil: // a transaction of keys may change a file again
		return nil
	case e.Op == Set && (err != nil || rev != e.Rev || string(body) != string(e.Body) || tree.SessionOf(e.Path) != e.Session):
		return fmt.Errorf("set of %s, which is at rev %d, error %v", e.Path, rev, err)
	case e.Op == Del && (err != nil || rev != Missing):
		return fmt.Errorf("delete of %s, which is at rev %d, error %v", e.Path, rev, err)
	case e.Err != nil && (e.Op != Set || e.Path != ctlErr || string(e.Body) != e.Err.Error()):
		return fmt.Errorf("failure %v of %s as %q", e.Err, e.Path, e.Body)
	}
	return nil
}

// check checks that each wait can be found, when the newest rev is newest.
func (s *waits) check(newest int64) error {
	count, err := s.future.check(newest)
	if err != nil {
		return err
	}
	for pattern, g := range s.groups {
		if err := g.check(pattern, newest); err != nil {
			return fmt.Errorf("glob %s: %w", pattern, err)
		}
		count += len(g.waiters) + len(g.watchers)
	}
	if count != s.count {
		return fmt.Errorf("the count is %d, and there are %d", s.count, count)
	}
	groups, err := s.index.check(nil, "")
	if err == nil && groups != len(s.groups) {
		err = fmt.Errorf("%d globs, but %d in the index", len(s.groups), groups)
	}
	return err
}

// check returns the number of waits in e.
func (e futureWaits) check(newest int64) (count int, err error) {
	for i, w := range e {
		switch {
		case w.index != i || w.group != nil:
			return 0, fmt.Errorf("future wait %d has index %d", i, w.index)
		case w.rev <= newest:
			return 0, fmt.Errorf("future wait for rev %d", w.rev)
		case i > 0 && w.rev < e[(i-1)/2].rev:
			return 0, fmt.Errorf("future wait %d, for rev %d, is out of order", i, w.rev)
		}
	}
	return len(e), nil
}

func (g *group) check(pattern string, newest int64) error {
	if g.glob.pattern != pattern || g.index >= len(g.node.groups) || g.node.groups[g.index] != g {
		return fmt.Errorf("is not at its index, %d", g.index)
	}
	if len(g.waiters)+len(g.watchers) == 0 {
		return fmt.Errorf("has no waits and no watches")
	}
	if len(g.events) > 0 {
		return fmt.Errorf("has %d events that are not delivered", len(g.events))
	}
	for i, w := range g.watchers {
		if w.group != g || w.index != i {
			return fmt.Errorf("watch %d has index %d", i, w.index)
		}
	}
	for i, w := range g.waiters {
		if w.group != g || w.index != i || w.glob.pattern != pattern || w.rev > newest+1 {
			return fmt.Errorf("wait %d, for %s from rev %d, has index %d", i, w.glob, w.rev, w.index)
		}
	}
	return nil
}

// check returns the number of groups in the subtree of r. path is the prefix of its parent.
func (r *radixNode) check(parent *radixNode, path string) (groups int, err error) {
	path += r.prefix
	if r.parent != parent || parent != nil && (r.prefix == "" || len(r.groups) == 0 && len(r.children) < 2) {
		return 0, fmt.Errorf("radix node %q is superfluous", path)
	}
	for _, g := range r.groups {
		if g.node != r || g.glob.literal() != path {
			return 0, fmt.Errorf("glob %s is at radix node %q", g.glob, path)
		}
	}
	groups = len(r.groups)
	for i, child := range r.children {
		if i > 0 && child.prefix[0] <= r.children[i-1].prefix[0] {
			return 0, fmt.Errorf("radix node %q has children out of order", path)
		}
		n, err := child.check(r, path)
		if err != nil {
			return 0, err
		}
		groups += n
	}
	return groups, nil
}
