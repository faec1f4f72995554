package level2

import (
	"bytes"
	"slices"
	"strconv"

	"github.com/ha/doozerd/internal/keyspace"
	"github.com/ha/doozerd/internal/keyspace/etcdfile"
	"github.com/ha/doozerd/store"
)

// The keys are files in the directory of package level2file. The directory of descriptions comes first in the order of the tree: where
// a lease ends with its keys, the last change is that of a value.
const (
	descriptionDir = etcdfile.AboutDir
	movedPath      = etcdfile.MovedPath
	compactedPath  = etcdfile.CompactedPath
)

// Values matches the files of all keys.
var Values = store.MustParseGlob(etcdfile.Dir + "*")

// globOf returns a pattern for the files of all keys of i, and perhaps of some others.
func globOf(i keyspace.Range) *store.Glob {
	n := 0
	for !i.IsOpen() && n < len(i.Key) && n < len(i.End) && i.Key[n] == i.End[n] {
		n++
	}
	if !i.IsOpen() && n == len(i.End)-1 && n < len(i.Key) && i.End[n] == i.Key[n]+1 { // to is the end of a prefix
		n++
	}
	g, err := store.ParseGlob(etcdfile.Dir + etcdfile.Name(i.Key[:n]) + "*")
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
func list(tree *store.Snapshot, i keyspace.Range) []*file {
	if i.IsKey() {
		if f := find(tree, i.Key); f != nil {
			return []*file{f}
		}
		return nil
	}
	var files []*file
	for e := range tree.All(globOf(i)) {
		name := e.Path[len(etcdfile.Dir):]
		key, ok := etcdfile.Key(name)
		if !ok || !i.Has(key) {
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

// asKey returns f as clients see it. f may be nil.
func (f *file) asKey() *keyspace.Key {
	if f == nil {
		return nil
	}
	text, rev, _ := f.tree.Get(descriptionDir + f.name)
	return &keyspace.Key{Key: f.key, Value: f.value, Attrs: keyspace.Description{Text: text, Rev: rev}.Attrs(f.rev, f.session)}
}
