package store

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// maxRev is the largest rev of a snapshot. The store counts on from there and will never reach the largest int64.
const maxRev = 1 << 62

// Builder makes a version of the tree from the list of its files. The list comes from Snapshot.Files of another
// store, and Store.Install installs the result. Builder checks its input, so that the tree is always one that
// mutations could have made. It may be used by one goroutine only.
//
// It never looks at earlier files again, so the cost of a file does not depend on their number.
type Builder struct {
	rev      int64
	files    int
	newest   int64               // the highest rev of a file
	size     int64               // see Snapshot.Size
	similar  *Snapshot           // see Reuse; may be nil
	last     string              // path of the last file
	openDirs []*openDir          // the root, and the directories on the way to last
	root     *entry              // set when the tree is complete
	set      Event               // the event that set the last file of this rev
	sets     int                 // number of files of this rev
	bound    map[string][]string // the files that are bound to a session, by its id
	deleted  string              // path deleted at this rev; "" if nothing was deleted or Deleted was not called
	past     *past               // see BeginPast; may be nil
	receipts *receipts           // nil unless a Replay or a jump has decided them
	keys     *keyBuilder         // nil below LevelKeys
	err      error               // the first error
}

// NewBuilder returns a builder for the version of rev.
func NewBuilder(rev int64) *Builder {
	b := &Builder{rev: rev, openDirs: []*openDir{newOpenDir("")}}
	if rev < 1 || rev > maxRev {
		b.err = fmt.Errorf("%w: rev %d", ErrBadSnapshot, rev)
	}
	return b
}

// Len returns the number of files added.
func (b *Builder) Len() int { return b.files }

// Size returns the size of what was added: see [Snapshot.Size].
func (b *Builder) Size() int64 { return b.size }

// Add adds the file e.Path with e.Rev, e.Changed, e.Session, e.Key and a copy of e.Body. It ignores the other fields of e. Files must be
// added in directory order. An error wraps ErrBadSnapshot: a tree of this rev cannot have the file, or not in this place.
// After an error, every further call of Add and the Install return the same error.
func (b *Builder) Add(e Event) error {
	if b.err == nil {
		if why := b.problem(e); why != "" {
			b.err = fmt.Errorf("%w: file %d: %s", ErrBadSnapshot, b.files, why)
		}
	}
	if b.err != nil {
		return b.err
	}
	f := b.addKey(&e)
	if f == nil {
		f = &entry{rev: e.Rev, changed: e.Changed, body: bodyOf(b.keep(e))}
		if e.Session != "" {
			f.bound = &binding{session: e.Session}
		}
	}
	kept := f.body.bytes()
	if e.Session != "" {
		if b.bound == nil {
			b.bound = map[string][]string{}
		}
		b.bound[e.Session] = append(b.bound[e.Session], e.Path)
	}
	b.openParent(e.Path).add(e.Path[strings.LastIndexByte(e.Path, '/')+1:], f)
	b.last = e.Path
	b.files++
	b.newest = max(b.newest, e.Rev)
	b.size += fileSize(e.Path, len(kept))
	if f.rev == b.rev {
		b.sets++
		b.set = Event{Rev: f.rev, Op: Set, Path: e.Path, Body: kept, Session: e.Session, Err: failureIn(e.Path, kept), Changed: e.Changed, Key: e.Key}
	}
	return nil
}

// EndAt lowers the rev of the version, for a reader that learns it only after the files. The event of the version is
// then unknown. An error wraps ErrBadSnapshot.
func (b *Builder) EndAt(rev int64) error {
	if b.err == nil && (b.root != nil || rev < b.newest || rev > b.rev) {
		b.err = fmt.Errorf("%w: a file of rev %d, in a tree of rev %d", ErrBadSnapshot, b.newest, rev)
	}
	b.rev, b.sets = rev, 0
	return b.err
}

// Reuse makes Add share each value that s has at the same path, instead of copying it. So a tree that is built beside a
// similar one takes memory only for the values that differ. The builder keeps s until the tree is complete.
func (b *Builder) Reuse(s *Snapshot) { b.similar = s }

// keep returns the body of e in memory that the tree may keep.
func (b *Builder) keep(e Event) []byte {
	if b.similar != nil {
		if body, rev, _ := b.similar.Get(e.Path); rev != Missing && bytes.Equal(body, e.Body) {
			return body
		}
	}
	return append([]byte{}, e.Body...)
}

// Snapshot returns the tree that was built. No more files can be added. The error is the one that Install would return
// for an invalid version.
func (b *Builder) Snapshot() (*Snapshot, error) {
	v, err := b.version()
	if err != nil {
		return nil, err
	}
	return &v.snapshot, nil
}

// failureIn returns the error that a set of /ctl/err reports, or nil for any other set.
func failureIn(path string, body []byte) error {
	if path == ctlErr {
		for _, err := range failures {
			if string(body) == err.Error() {
				return err
			}
		}
	}
	return nil
}

// Deleted tells the builder that the version was made by deleting path, which the files do not show. If no file has
// the rev of the version, and Deleted was not called or path cannot have been deleted, then the event of the
// version is unknown.
func (b *Builder) Deleted(path string) { b.deleted = path }

// problem returns why e cannot be the next file, or "". It quotes valid paths only, because an invalid one may have
// any contents.
func (b *Builder) problem(e Event) string {
	if err := CheckPath(e.Path); err != nil {
		return err.Error()
	}
	switch {
	case b.root != nil:
		return "after the last"
	case e.Path == "/" || e.Path == ctlDir:
		return e.Path + " is a directory"
	case strings.HasPrefix(e.Path, ctlErr+"/"):
		return e.Path + " is below a file"
	case e.Rev < 1 || e.Rev > b.rev:
		return fmt.Sprintf("%s of rev %d, in a tree of rev %d", e.Path, e.Rev, b.rev)
	case e.Session != "" && (strings.HasPrefix(e.Path, ctlDir+"/") || checkSession(e.Session) != nil):
		return e.Path + " cannot be bound to a session"
	case e.Key != nil && !e.Key.IsValid():
		return e.Path + " has invalid attributes"
	case len(e.Body) > MaxBody:
		return fmt.Sprintf("%s has a body of %d bytes, more than %d", e.Path, len(e.Body), MaxBody)
	}
	return orderProblem(b.last, e.Path)
}

// orderProblem returns why path cannot be the next file after last, or "". last is "" before the first file.
func orderProblem(last, path string) string {
	shared := sharedPrefix(last, path)
	switch {
	case shared == len(path):
		return path + " is not after " + last
	case last == "":
		return ""
	case shared == len(last):
		if path[shared] == '/' {
			return path + " is below a file"
		}
		return ""
	case path[shared] == '/' || last[shared] != '/' && last[shared] > path[shared]: // a slash sorts before all other bytes
		return path + " is not after " + last
	}
	return ""
}

// openParent returns the open directory that path is in. It closes the directories that path is not in, because no
// more files can come there.
func (b *Builder) openParent(path string) *openDir {
	depth, rest := 0, path[1:]
	for {
		name, below, more := strings.Cut(rest, "/")
		if !more {
			b.closeBelow(depth)
			return b.openDirs[depth]
		}
		depth++
		if depth == len(b.openDirs) || b.openDirs[depth].name != name {
			b.closeBelow(depth - 1)
			b.openDirs = append(b.openDirs, newOpenDir(name))
			b.size += dirSize(name)
		}
		rest = below
	}
}

// closeBelow closes the directories deeper than depth.
func (b *Builder) closeBelow(depth int) {
	for last := len(b.openDirs) - 1; last > depth; last-- {
		d := b.openDirs[last]
		b.openDirs[last] = nil
		b.openDirs = b.openDirs[:last]
		b.openDirs[last-1].add(d.name, &entry{rev: Dir, sub: d.tree()})
	}
}

// Jump gives a higher rev to the version and to all of its files. Keys fare as in [Store.Jump]. No more files can be added.
func (b *Builder) Jump(rev int64) error {
	v, err := b.version()
	if err != nil || rev <= b.rev {
		return err
	}
	if rev > maxRev {
		return fmt.Errorf("%w: rev %d", ErrBadSnapshot, rev)
	}
	tree := v.snapshot.jumped(rev)
	b.rev, b.root, b.size, b.set.Rev = rev, tree.root, tree.size, rev
	b.receipts = &receipts{since: rev}
	if tree.Len() > 1 {
		b.sets = tree.Len()
	}
	if b.keys != nil {
		b.keys = &keyBuilder{state: tree.keys, since: tree.keys.Compacted, isClosed: true}
	}
	return nil
}

// version returns the version that was built. No more files can be added.
func (b *Builder) version() (*version, error) {
	if b.err != nil {
		return nil, b.err
	}
	if b.root == nil {
		b.closeBelow(0)
		b.root = &entry{rev: Dir, sub: b.openDirs[0].tree()}
		b.openDirs, b.similar = nil, nil
		if b.err = cmp.Or(b.bindAll(), b.keys.complete(&Snapshot{rev: b.rev, root: b.root})); b.err != nil {
			return nil, b.err
		}
	}
	v := &version{snapshot: Snapshot{rev: b.rev, root: b.root, size: b.size}}
	v.event, v.lost = b.change()
	if b.keys != nil {
		v.snapshot.keys = b.keys.state
		b.keys.describe(&v.event)
	}
	return v, nil
}

// change returns the event that made the version, or reports that it is unknown. A jump has neither: it gives its
// rev to all files.
func (b *Builder) change() (e Event, lost bool) {
	switch {
	case b.sets == 1:
		return b.set, false
	case b.sets > 1:
		return Event{}, false
	case CheckPath(b.deleted) != nil || b.root.find(b.deleted[1:]) != nil:
		return Event{}, true
	}
	return Event{Rev: b.rev, Op: Del, Path: b.deleted}, false
}

// An openDir is a directory to which entries are added in order. Its tree grows from the leaves up: when a level is
// full, it becomes a node in the level above.
type openDir struct {
	name   string
	levels []level // from the leaves up
}

// A level holds the contents of the next node at this height.
type level struct {
	names    []string
	items    []*entry // for a leaf
	children []*node  // for other nodes
}

func newOpenDir(name string) *openDir { return &openDir{name: name, levels: make([]level, 1)} }

// add adds e. Its name must be greater than all before.
func (d *openDir) add(name string, e *entry) {
	d.makeRoom(0)
	l := &d.levels[0]
	l.names = append(l.names, name)
	l.items = append(l.items, e)
}

// makeRoom makes room for one more element in level i.
func (d *openDir) makeRoom(i int) {
	if len(d.levels[i].names) == fanout {
		d.promote(i)
	}
}

// promote makes a node of the contents of level i, which must not be empty, and adds it to the level above.
func (d *openDir) promote(i int) {
	if i+1 == len(d.levels) {
		d.levels = append(d.levels, level{})
	}
	d.makeRoom(i + 1)
	first := d.levels[i].names[0]
	child := d.levels[i].node()
	above := &d.levels[i+1]
	above.names = append(above.names, first)
	above.children = append(above.children, child)
}

// tree returns the tree of the directory. Nothing can be added afterwards.
func (d *openDir) tree() *node {
	for i := 0; i+1 < len(d.levels); i++ { // a full level may add another one above
		d.promote(i)
	}
	return d.levels[len(d.levels)-1].node()
}

// node returns a node with the contents of l, and empties l.
func (l *level) node() *node {
	var n *node
	if l.children == nil {
		n = newLeaf(packNames(l.names...), slices.Clone(l.items))
	} else {
		l.names[0] = "" // the bound of a first child
		n = newParent(packNames(l.names...), slices.Clone(l.children))
	}
	l.names, l.items, l.children = l.names[:0], l.items[:0], l.children[:0]
	return n
}
