package access

import (
	"slices"
	"strings"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/internal/keyspace/etcdfile"
	"github.com/ha/doozerd/store"
)

// keyDirs have a file for each key of etcd: its value, and its description.
var keyDirs = [...]string{etcdfile.Dir, etcdfile.AboutDir}

func isInKeyDir(path string) bool {
	return strings.HasPrefix(path, etcdfile.Dir) || strings.HasPrefix(path, etcdfile.AboutDir)
}

// A keyRange is the keys from one up to but not including another. An empty to has no limit.
type keyRange struct{ from, to string }

// rangeOf returns the range that etcd names by a key and an end.
func rangeOf(key, end []byte) keyRange {
	switch string(end) {
	case "":
		return keyRange{string(key), string(key) + "\x00"}
	case "\x00":
		return keyRange{from: string(key)}
	}
	return keyRange{string(key), string(end)}
}

func (r keyRange) isEmpty() bool { return r.to != "" && r.to <= r.from }

// A keySet has ranges in order. No two of them touch.
type keySet []keyRange

// KeyRules returns what r allows of etcd's keys, as rules without a path.
func (r Rule) KeyRules() []Rule {
	keys := func(key, end string) Rule {
		return Rule{Key: []byte(key), End: []byte(end), Read: r.Read, Write: r.Write}
	}
	name, isFile := strings.CutPrefix(r.Path, etcdfile.Dir)
	switch key, isKey := etcdfile.Key(name); {
	case r.Path == "":
		return []Rule{r}
	case isWithin(etcdfile.Dir, r.Path):
		return []Rule{keys("\x00", "\x00")}
	case isFile && isKey:
		return []Rule{keys(string(key), "")}
	}
	return []Rule{keys(r.Path, ""), keys(r.Path+"/", r.Path+"0")} // 0 follows the slash
}

func (s *keySet) add(added keyRange) {
	if added.isEmpty() {
		return
	}
	all := append(*s, added)
	slices.SortFunc(all, func(a, b keyRange) int { return strings.Compare(a.from, b.from) })
	merged := all[:1]
	for _, r := range all[1:] {
		switch last := &merged[len(merged)-1]; {
		case last.to != "" && last.to < r.from:
			merged = append(merged, r)
		case last.to != "" && (r.to == "" || r.to > last.to):
			last.to = r.to
		}
	}
	*s = merged
}

// has reports whether s has all keys of r. An empty range counts as its first key.
func (s keySet) has(r keyRange) bool {
	if r.isEmpty() {
		r.to = r.from + "\x00"
	}
	return slices.ContainsFunc(s, func(own keyRange) bool {
		return own.from <= r.from && (own.to == "" || r.to != "" && r.to <= own.to)
	})
}

// hasFile reports whether path is a file of a key in s.
func (s keySet) hasFile(path string) bool {
	for _, dir := range keyDirs {
		if name, ok := strings.CutPrefix(path, dir); ok {
			key, ok := etcdfile.Key(name)
			return ok && s.has(rangeOf(key, nil))
		}
	}
	return false
}

// hasPlace reports whether path is in the queue of a lock on a key in s. The directory of the queue has the name of
// another key, which nobody can put meanwhile. So s must have both keys.
func (s keySet) hasPlace(path string) bool {
	if !strings.HasPrefix(path, etcdfile.Dir) {
		return false
	}
	lock, _, isPlace := strings.Cut(path, ctl.QueueSuffix+"/")
	return isPlace && s.hasFile(lock) && s.hasFile(lock+ctl.QueueSuffix)
}

// mayHaveFiles reports whether a file of a key in s, or of its queue, can have a path that begins with prefix.
func (s keySet) mayHaveFiles(prefix string) bool {
	for _, dir := range keyDirs {
		name, isInDir := strings.CutPrefix(prefix, dir)
		key, isKey := etcdfile.Key(name)
		switch {
		case isInDir && strings.Contains(name, "/"): // keys are no directories, but their queues are
			return s.hasPlace(prefix)
		case isInDir && isKey && !strings.HasSuffix(name, etcdfile.OtherName):
			return slices.ContainsFunc(s, func(r keyRange) bool {
				return strings.HasPrefix(r.from, string(key)) || r.from <= string(key) && (r.to == "" || string(key) < r.to)
			})
		case isInDir, strings.HasPrefix(dir, prefix):
			return len(s) > 0
		}
	}
	return false
}

// maxFilePrefix is the length up to which the names of files begin alike if their keys do.
const maxFilePrefix = 128

// files returns the files of r as store.Snapshot.OnlyKeys takes them. It returns nil unless r is a key or a prefix.
func (r keyRange) files() (paths []string) {
	prefix, n := r.from, len(r.from)
	switch {
	case n > maxFilePrefix || n == 0:
		return nil
	case r.to == r.from+"\x00":
		for _, dir := range keyDirs {
			first := dir + etcdfile.Name([]byte(r.from))
			paths = append(paths, first, first+etcdfile.OtherName)
		}
		return paths
	case r == keyRange{from: "\x00"}:
		prefix = ""
	case len(r.to) != n || r.to[:n-1] != r.from[:n-1] || r.to[n-1] != r.from[n-1]+1:
		return nil
	}
	for _, dir := range keyDirs {
		paths = append(paths, dir+etcdfile.Name([]byte(prefix))+"*")
	}
	return paths
}

// appendOtherKeys appends the paths in tree that belong to otherKeys. It visits each of them.
func (s *scope) appendOtherKeys(paths []string, tree *store.Snapshot) []string {
	for _, r := range s.otherKeys {
		prefix := r.prefix()
		name := etcdfile.Name([]byte(prefix[:min(len(prefix), maxFilePrefix)]))
		for _, dir := range keyDirs {
			for e := range tree.All(store.MustParseGlob(dir + name + "**")) {
				if s.otherKeys.hasFile(e.Path) || s.keys.hasPlace(e.Path) { // a queue needs two keys, which different rules may name
					paths = append(paths, e.Path)
				}
			}
		}
	}
	return paths
}

// prefix returns what all keys of r begin with.
func (r keyRange) prefix() string {
	if r.to == r.from+"\x00" {
		return r.from
	}
	n := 0
	for n < len(r.from) && n < len(r.to) && r.from[n] == r.to[n] {
		n++
	}
	if n == len(r.to)-1 && n < len(r.from) && r.to[n] == r.from[n]+1 { // to is the end of a prefix
		n++
	}
	return r.from[:n]
}
