package web

import (
	"regexp"
	"strings"

	"github.com/ha/doozerd/internal/keyspace/etcdfile"
	"github.com/ha/doozerd/store"
)

// The files of etcd keys are in one flat directory, and a colon in a name is a slash in the key. Pages show them as a
// tree. A key directory stands for all keys with a prefix that ends in a slash. Its path is the glob for their files,
// such as /etcd/kv/:service:*, so no file has it. assets/paths.js splits paths in the same way.

// keysRoot is the directory with the files of all keys.
var keysRoot = strings.TrimSuffix(etcdfile.Dir, "/")

// keyPrefixOf returns how the names of the files in a key directory begin, or false for any other path.
func keyPrefixOf(dir string) (prefix string, ok bool) {
	if dir == keysRoot {
		return "", true
	}
	name, isInside := strings.CutPrefix(dir, etcdfile.Dir)
	if !isInside || !strings.HasSuffix(name, ":*") || strings.Contains(name, "/") {
		return "", false
	}
	prefix = strings.TrimSuffix(name, "*")
	return prefix, store.CheckPath(etcdfile.Dir+prefix) == nil
}

// isKeyDir reports whether a path is that of a key directory below keysRoot.
func isKeyDir(p string) bool {
	prefix, ok := keyPrefixOf(p)
	return ok && prefix != ""
}

// checkDir is [store.CheckPath] for what a page can show as a directory.
func checkDir(p string) error {
	if isKeyDir(p) {
		return nil
	}
	return store.CheckPath(p)
}

// globBelow returns the pattern for all files below a directory.
func globBelow(dir string) string {
	if isKeyDir(dir) {
		return dir
	}
	return strings.TrimSuffix(dir, "/") + "/**"
}

// isHiddenIn reports whether a list of the changes in dir leaves a file out: metadata would double each put of a key.
func isHiddenIn(dir, p string) bool { return etcdfile.IsMetadata(p) && !etcdfile.IsMetadata(dir+"/") }

// A keyEntry is an entry of a key directory.
type keyEntry struct {
	name string // without the prefix; that of a key directory ends in *
	keys int    // in a key directory; 0 for a file
}

// eachKeyEntry visits the entries of a key directory, in byte order. Its cost does not depend on the keys further down.
func eachKeyEntry(snap *store.Snapshot, prefix string, visit func(keyEntry)) {
	if rev, _ := snap.Stat(keysRoot); rev != store.Dir {
		return
	}
	endOf := func(prefix string) int { return rankOf(snap, keysRoot, prefix+"\xff") }
	for i, end := rankOf(snap, keysRoot, prefix+"\x00"), endOf(prefix); i < end; {
		name, err := snap.Entry(keysRoot, i)
		if err != nil {
			break // cannot happen: rankOf has counted the entries
		}
		rest := name[len(prefix):]
		slash := 1 + strings.IndexByte(rest[1:], ':') // a slash at the beginning belongs to the name
		if slash == 0 || slash == len(rest)-1 {
			visit(keyEntry{name: rest})
			i++
			continue
		}
		next := endOf(prefix + rest[:slash+1])
		visit(keyEntry{rest[:slash+1] + "*", next - i})
		i = next
	}
}

// listKeys is listAt for a key directory. If near is not empty, it lists the rows around that name.
func listKeys(snap *store.Snapshot, dir string, first int, near string) *listing {
	prefix, _ := keyPrefixOf(dir)
	if near != "" {
		rank := 0
		eachKeyEntry(snap, prefix, func(e keyEntry) {
			if e.name < near {
				rank++
			}
		})
		first = max(0, rank-MaxRows/2)
	}
	l := &listing{Rev: snap.Rev(), Dir: dir, First: first, Rows: []*row{}}
	eachKeyEntry(snap, prefix, func(e keyEntry) {
		l.Count++
		switch {
		case l.Count <= first, len(l.Rows) == MaxRows:
		case e.keys > 0:
			l.Rows = append(l.Rows, &row{Name: e.name, Dir: true, Count: e.keys})
		default:
			l.Rows = append(l.Rows, rowAt(snap, etcdfile.Dir+prefix+e.name, e.name))
		}
	})
	return l
}

// listForPage returns the first rows of a directory as pages show it.
func listForPage(snap *store.Snapshot, dir string) *listing {
	if _, ok := keyPrefixOf(dir); ok {
		return listKeys(snap, dir, 0, "")
	}
	return listAt(snap, dir, 0)
}

var keyFiles = store.MustParseGlob(etcdfile.Dir + "*")

// notInGlob matches the characters that a key may have, and a glob may not.
var notInGlob = regexp.MustCompile(`[^\w.:@+=,~%/*?-]+`)

// escapedForGlob spells these characters as the name of a key's file does.
func escapedForGlob(text string) string {
	return notInGlob.ReplaceAllStringFunc(text, func(part string) string { return etcdfile.Name([]byte(part)) })
}

// keysMatching yields the files of the keys that match a glob, unless their paths match it, too.
func keysMatching(snap *store.Snapshot, g *store.Glob) func(func(store.Event) bool) {
	return func(yield func(store.Event) bool) {
		for e := range snap.All(keyFiles) {
			key, ok := etcdfile.KeyAt(e.Path)
			key = "/" + strings.TrimPrefix(key, "/")
			if ok && (g.Match(key) || g.Match(escapedForGlob(key))) && !g.Match(e.Path) && !yield(e) {
				return
			}
		}
	}
}
