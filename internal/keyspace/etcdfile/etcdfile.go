// Package etcdfile names the files that have the keys of etcd's clients. Nodes with -etcd serve them, and doozer import writes
// them.
//
// Each key is one file in a flat directory, because a key may be a prefix of another. The slashes of the key are colons in the
// name of the file, so /service/web is /etcd/kv/:service:web. The value is the content of the file.
package etcdfile

import (
	"encoding/base64"
	"strconv"
	"strings"
)

// Dir is the path of the directory, with a slash at its end.
const Dir = "/etcd/kv/"

// AboutDir has the descriptions of keys, in files with the same names.
const AboutDir = "/etcd/about/"

// OtherName ends the second name of a key. Only a new file can be free of a session to which the old one was bound. So a key
// that loses its lease gets the name that it does not have, in one transaction.
const OtherName = "%"

const digits = "0123456789ABCDEF"

// Name returns the first name of the file of a key. A byte that names cannot have is written as % and two digits.
func Name(key []byte) string { return nameBehind("", key) }

func nameBehind(prefix string, key []byte) string {
	var b strings.Builder
	b.Grow(len(prefix) + len(key))
	b.WriteString(prefix)
	for _, c := range key {
		switch {
		case c == '/':
			b.WriteByte(':')
		case isPlain(c):
			b.WriteByte(c)
		default:
			b.WriteByte('%')
			b.WriteByte(digits[c>>4])
			b.WriteByte(digits[c&15])
		}
	}
	return b.String()
}

// isPlain reports whether a byte of a key stands for itself in a name.
func isPlain(c byte) bool {
	return 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9' || strings.IndexByte(".-_@+=,~", c) >= 0
}

// Key returns the key of a file with this name, either the first or the second. It returns false if no key has the name.
func Key(name string) ([]byte, bool) {
	name = strings.TrimSuffix(name, OtherName)
	head, tail, isCompact := strings.Cut(name, compactMark)
	key, ok := unescape(head)
	if !ok || !isCompact {
		return key, ok
	}
	key, err := base64.RawURLEncoding.AppendDecode(key, []byte(tail))
	path, ok := Path(key)
	return key, err == nil && ok && path[len(Dir):] == name
}

// If the name of a key would make its path longer than maxPath, the file has a compact name: that of the first
// compactFrom bytes, compactMark, and the rest in base64. Level 2 has no such files.
const (
	maxPath     = 4096 // as in package store
	compactFrom = 128
	compactMark = "%%"
)

// Path returns the path of the file of a key at level 3. It returns false if the key is empty or too long. Every key of up
// to 2,900 bytes has a path.
func Path(key []byte) (path string, ok bool) {
	if len(key) == 0 || len(key) > maxPath {
		return "", false
	}
	if path = nameBehind(Dir, key); len(path) > maxPath {
		path = Dir + Name(key[:compactFrom]) + compactMark + base64.RawURLEncoding.EncodeToString(key[compactFrom:])
	}
	return path, len(path) <= maxPath
}

// KeyOf is the inverse of Path. A second name is no key.
func KeyOf(path string) (key []byte, ok bool) {
	name, ok := strings.CutPrefix(path, Dir)
	if !ok || strings.HasSuffix(name, OtherName) {
		return nil, false
	}
	return Key(name)
}

// unescape is the inverse of Name.
func unescape(name string) ([]byte, bool) {
	key, isSimple := make([]byte, 0, len(name)), true
	for i := 0; i < len(name); i++ {
		switch c := name[i]; c {
		case ':':
			key = append(key, '/')
		case '%':
			n, err := strconv.ParseUint(name[i+1:min(i+3, len(name))], 16, 8)
			if err != nil {
				return nil, false
			}
			key, isSimple = append(key, byte(n)), false
			i += 2
		default:
			key, isSimple = append(key, c), isSimple && isPlain(c)
		}
	}
	return key, len(key) > 0 && (isSimple || Name(key) == name)
}
