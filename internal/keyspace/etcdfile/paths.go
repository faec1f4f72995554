package etcdfile

import "strings"

// The files with metadata, besides those in AboutDir.
const (
	// MovedPath is a file that changes when a key gets its other name.
	MovedPath = "/etcd/moved"
	// CompactedPath is a file with the revision of the last compaction.
	CompactedPath = "/etcd/compacted"
)

// IsMetadata reports whether the file at a path describes keys.
func IsMetadata(path string) bool {
	return strings.HasPrefix(path, AboutDir) || path == MovedPath || path == CompactedPath
}

// AboutPath returns the path of the description of a file in Dir.
func AboutPath(path string) string { return AboutDir + path[len(Dir):] }

// KeyAt returns the key of the file at a path, or false if that is no file of a key.
func KeyAt(path string) (string, bool) {
	name, ok := strings.CutPrefix(path, Dir)
	if !ok {
		return "", false
	}
	key, ok := Key(name)
	return string(key), ok
}

// IsHidden reports whether a path is below Dir, but is that of no key, so that clients of etcd do not find its file.
func IsHidden(path string) bool {
	_, isKey := KeyAt(path)
	return !isKey && strings.HasPrefix(path, Dir)
}

// FirstPath returns the path with the first name of a key. Any other path stays as it is.
func FirstPath(path string) string {
	first, hasSuffix := strings.CutSuffix(path, OtherName)
	if !hasSuffix { // spares the decoding of most keys
		return path
	}
	if _, ok := KeyAt(path); ok {
		return first
	}
	return path
}

// PrefixGlob returns the glob for the files of all keys that begin with a prefix. If that is long, others may match.
func PrefixGlob(prefix string) string {
	return Dir + Name([]byte(prefix[:min(len(prefix), compactFrom)])) + "*"
}
