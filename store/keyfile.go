package store

import (
	"slices"
	"unsafe"

	"github.com/ha/doozerd/internal/keyspace"
)

// A keyFile has the parts of the file of a key in one allocation.
type keyFile struct {
	entry
	binding
	key keyspace.Key
}

// maxPacked is the most bytes of a key and its value that newKeyFile copies.
const maxPacked = 1024

func isPackable(key, value []byte) bool { return len(key)+len(value) <= maxPacked }

// newKeyFile returns the file of the key k. It copies the key and the value if they are packable, and keeps them
// otherwise.
func newKeyFile(rev, changed int64, session string, k *keyspace.Key) *entry {
	var f *keyFile
	key, value := k.Key, k.Value
	if isPackable(key, value) {
		var data []byte
		if session == "" {
			f, data = packedKeyFile(len(key) + len(value))
			copy(data[copy(data, key):], value)
		} else {
			data = slices.Concat(key, value)
		}
		key = data[:len(key):len(key)]
		value = data[len(key):len(data):len(data)]
	}
	if f == nil {
		f = new(keyFile)
	}
	f.key = keyspace.Key{Key: key, Value: value, Attrs: k.Attrs}
	f.binding = binding{session: session, key: &f.key}
	f.entry = entry{rev: rev, changed: changed, body: bodyOf(value), bound: &f.binding}
	return &f.entry
}

// packedKeyFile returns a keyFile and size bytes behind it, in one allocation that the garbage collector does not
// scan. With many keys, scanning their files would be most of the work of a collection.
//
// Every pointer in this keyFile must be nil or point into the same allocation, because it keeps no other memory alive.
// That is enough because the collector does not move objects, and any pointer into an allocation keeps all of it.
func packedKeyFile(size int) (*keyFile, []byte) {
	const header, word = int(unsafe.Sizeof(keyFile{})), 8
	block := unsafe.Pointer(unsafe.SliceData(make([]uint64, (header+size+word-1)/word)))
	return (*keyFile)(block), unsafe.Slice((*byte)(block), header+size)[header:]
}
