package paths

import (
	"strings"

	"github.com/ha/doozerd/internal/keyspace/etcdfile"
)

// A Selection is the files that a command is about: a file, a directory, or the etcd keys with a prefix.
type Selection struct {
	Glob string // matches all of them, and perhaps others
	Has  func(path string) bool
}

// EtcdPrefix selects the keys that begin with a prefix.
func EtcdPrefix(prefix string) Selection {
	return Selection{etcdfile.PrefixGlob(prefix), func(path string) bool {
		key, ok := etcdfile.KeyAt(path)
		return ok && strings.HasPrefix(key, prefix)
	}}
}
