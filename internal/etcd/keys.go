package etcd

import (
	"bytes"
	"slices"
	"strconv"
	"strings"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/ha/doozerd/internal/etcd/etcdfile"
	"github.com/ha/doozerd/store"
)

// The keys are files in the directory of package etcdfile. The directory of descriptions comes first in the order of the tree: where
// a lease ends with its keys, the last change is that of a value.
const (
	descriptionDir = etcdfile.AboutDir
	movedPath      = etcdfile.MovedPath
	compactedPath  = etcdfile.CompactedPath
)

var valueGlob = store.MustParseGlob(etcdfile.Dir + "*")

// An interval is the keys that a request names.
type interval struct {
	from []byte
	to   []byte // the first key after the interval; empty: it is only from; "\0": all keys after from
}

func (i interval) isKey() bool  { return len(i.to) == 0 }
func (i interval) isOpen() bool { return string(i.to) == "\x00" }

func (i interval) has(key []byte) bool {
	if i.isKey() {
		return bytes.Equal(key, i.from)
	}
	return bytes.Compare(key, i.from) >= 0 && (i.isOpen() || bytes.Compare(key, i.to) < 0)
}

// glob returns a pattern for the files of all keys of i, and perhaps of some others.
func (i interval) glob() *store.Glob {
	n := 0
	for !i.isOpen() && n < len(i.from) && n < len(i.to) && i.from[n] == i.to[n] {
		n++
	}
	if !i.isOpen() && n == len(i.to)-1 && n < len(i.from) && i.to[n] == i.from[n]+1 { // to is the end of a prefix
		n++
	}
	g, err := store.ParseGlob(etcdfile.Dir + etcdfile.Name(i.from[:n]) + "*")
	if err != nil { // the prefix is longer than a path: no file has it
		return store.MustParseGlob(etcdfile.Dir + etcdfile.OtherName)
	}
	return g
}

// A file is the newest file of a key in one version of the tree.
type file struct {
	tree    *store.Snapshot
	key     []byte
	name    string
	rev     int64
	value   []byte
	session string
}

// find returns the file of a key, or nil if the key does not exist.
func find(tree *store.Snapshot, key []byte) *file {
	var found *file
	first := etcdfile.Name(key)
	for _, name := range []string{first, first + etcdfile.OtherName} {
		e, err := tree.File(etcdfile.Dir + name)
		if err == nil && e.Rev > 0 && (found == nil || e.Rev > found.rev) {
			found = &file{tree, key, name, e.Rev, e.Body, e.Session}
		}
	}
	return found
}

// list returns the files of the keys in i, in the order of the keys.
func (i interval) list(tree *store.Snapshot) []*file {
	if i.isKey() {
		if f := find(tree, i.from); f != nil {
			return []*file{f}
		}
		return nil
	}
	var files []*file
	for e := range tree.All(i.glob()) {
		name := e.Path[len(etcdfile.Dir):]
		key, ok := etcdfile.Key(name)
		if !ok || !i.has(key) {
			continue
		}
		f := &file{tree, key, name, e.Rev, e.Body, e.Session}
		if n := len(files) - 1; n >= 0 && bytes.Equal(files[n].key, key) { // the second name follows the first
			if f.rev > files[n].rev {
				files[n] = f
			}
			continue
		}
		files = append(files, f)
	}
	slices.SortFunc(files, func(a, b *file) int { return bytes.Compare(a.key, b.key) })
	return files
}

// A description has what etcd knows of a key besides its value. It is a file of its own, with the same name, and applies to the
// value that the next change has written. Without one, the value is the first of its key, and the last change of its transaction.
type description struct {
	created int64 // the revision that created the key; 0: the present one
	version int64 // how many values the key has had, this one included
	behind  int64 // how many changes the same transaction has after the value
}

func (d description) text() []byte {
	b := strconv.AppendInt(make([]byte, 0, 32), d.created, 10)
	b = strconv.AppendInt(append(b, ' '), d.version, 10)
	return strconv.AppendInt(append(b, ' '), d.behind, 10)
}

// describe returns the description of f.
func (f *file) describe() description {
	none := description{version: 1}
	text, rev, err := f.tree.Get(descriptionDir + f.name)
	if err != nil || rev == 0 || rev != f.rev-1 && rev != f.rev { // after an escape or a recovery, both have the same rev
		return none
	}
	words := strings.Fields(string(text))
	if len(words) != 3 {
		return none
	}
	var n [3]int64
	for i := range n {
		v, err := strconv.ParseInt(words[i], 10, 64)
		if err != nil || v < 0 {
			return none
		}
		n[i] = v
	}
	if rev == f.rev || n[2] > store.MaxChanges {
		n[2] = 0
	}
	return description{created: n[0], version: max(n[1], 1), behind: n[2]}
}

// keyValue returns f as clients see it. f may be nil.
func (f *file) keyValue() *mvccpb.KeyValue {
	if f == nil {
		return nil
	}
	d := f.describe()
	kv := &mvccpb.KeyValue{Key: f.key, Value: f.value, ModRevision: f.rev + d.behind, CreateRevision: d.created, Version: d.version, Lease: leaseOf(f.session)}
	if kv.CreateRevision == 0 {
		kv.CreateRevision = kv.ModRevision
	}
	return kv
}
