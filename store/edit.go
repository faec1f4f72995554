package store

import (
	"cmp"
	"strings"

	"github.com/ha/doozerd/internal/keyspace"
)

// An edit applies one mutation to the tree.
//
// Failures are written to /ctl/err. So that this always succeeds, /ctl counts as a directory and /ctl/err as a file
// even if they do not exist.
type edit struct {
	Mutation
	exact         bool   // the file must have exactly the rev of the guard
	endsSession   bool   // a session may be deleted although files are bound to it
	before, after string // the sessions to which the file was bound, and is bound now
	rev           int64  // the rev that the mutation makes
	err           error  // why the mutation failed, or nil
	turn

	key          *keyspace.Key // that the file becomes, or nil
	isNewKey     bool          // key is a template, which the Set replaces by the key of the new file
	unbinds      bool          // a Set without a session frees the file from its present one
	movesBinding bool          // the binding is not new, so it is allowed while sessions are suspended
	old, made    *entry        // the file before the change, and after a Set

	grown    int64        // by how much the size of the tree has changed
	copied   int64        // about the memory of the nodes that were copied
	replaced replacedFile // what was at the path
}

// A turn is what all mutations have in common that are applied together.
type turn struct {
	run     int64 // see node.edit
	changed int64 // see Event.Changed
}

// apply returns the root after the mutation. It is the same root if the mutation failed or changed nothing.
func (d *edit) apply(root *entry) *entry {
	switch {
	case strings.HasPrefix(d.Path, ctlErr+"/"):
		d.err = ErrNotDir
		return root
	case d.Path == "/":
		d.err = d.checkGuard(Dir)
		return root
	}
	return d.inDir(root, d.Path[1:])
}

// inDir returns the directory dir after the mutation. path is relative to dir.
func (d *edit) inDir(dir *entry, path string) *entry {
	name, below, more := strings.Cut(path, "/")
	change := d.change
	if more {
		change = func(old *entry) *entry { return d.inSub(old, name, below) }
	}
	before, copyCost := dir.sub.counts(), dir.sub.copyCost()
	sub, namesCost := dir.sub.edit(d.run, name, change)
	if sub != dir.sub || sub.counts() != before {
		d.copied += copyCost
	}
	d.copied += namesCost
	if sub == dir.sub {
		return dir
	}
	return &entry{rev: Dir, sub: sub}
}

// inSub returns what replaces old, which must be a directory or missing. A directory is created with its first
// entry and removed with its last.
func (d *edit) inSub(old *entry, name, below string) *entry {
	dir := old
	switch {
	case old == nil:
		dir = emptyDir()
	case !old.isDir():
		d.err = ErrNotDir
		return old
	}
	if dir = d.inDir(dir, below); dir.sub.entryCount == 0 {
		if old != nil {
			d.grown -= dirSize(name)
		}
		return nil
	}
	if old == nil {
		d.grown += dirSize(name)
	}
	return dir
}

// change returns what replaces old, the entry at the path of the mutation.
func (d *edit) change(old *entry) *entry {
	rev := Missing
	switch {
	case old != nil:
		rev = old.rev
	case d.Path == ctlDir:
		rev = Dir
	}
	switch d.err = d.checkGuard(rev); {
	case d.err != nil || d.Op == Check:
		return old
	case d.Op == Del:
		if len(old.files()) > 0 && !d.endsSession {
			d.err = ErrSessionInUse
			return old
		}
		d.before = old.session()
		d.discard(old)
		return nil
	default:
		d.discard(old)
		d.grown += fileSize(d.Path, len(d.Body)) + keySize(d.key)
		d.before = old.session()
		if d.after = d.Session; !d.unbinds {
			d.after = cmp.Or(d.Session, d.before)
		}
		d.made = d.newFile(old)
		return d.made
	}
}

// discard notes that the file old, which may be nil, leaves the tree.
func (d *edit) discard(old *entry) {
	if old != nil {
		d.old = old
		d.replaced = replacedFile{old.rev, fileSize(d.Path, old.body.len) + keySize(old.key())}
		d.grown -= d.replaced.size
	}
}

// newFile returns the file that replaces old.
func (d *edit) newFile(old *entry) *entry {
	if !d.isNewKey {
		return &entry{rev: d.rev, changed: d.changed, body: bodyOf(d.Body), bound: d.binding(old)}
	}
	file := newKeyFile(d.rev, d.changed, d.after, d.key)
	d.key = file.key()
	d.Body = d.key.Value
	return file
}

// binding returns the binding of the file that replaces old.
func (d *edit) binding(old *entry) *binding {
	if d.after != d.before || d.key != old.key() {
		return &binding{session: d.after, key: d.key}
	}
	if old == nil {
		return nil
	}
	return old.bound
}

// checkGuard returns why the mutation must not replace an entry of the given rev, or nil.
func (d *edit) checkGuard(rev int64) error {
	switch {
	case d.exact && rev != d.Guard && rev != Dir, !d.exact && d.Guard < rev && d.Guard != Clobber:
		return ErrRevMismatch
	case rev == Dir:
		return ErrIsDir
	}
	return nil
}
