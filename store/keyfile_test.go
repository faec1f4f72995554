package store

import (
	"bytes"
	"reflect"
	"runtime"
	"testing"
	"unsafe"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/keyspace"
)

// pointersIn returns the addresses to which the fields of v point.
func pointersIn(v reflect.Value) (addresses []uintptr) {
	switch v.Kind() {
	case reflect.Struct:
		for i := range v.NumField() {
			addresses = append(addresses, pointersIn(v.Field(i))...)
		}
	case reflect.Int, reflect.Int64:
	default: // UnsafePointer panics if a new field has a kind that this function does not know
		if !v.IsZero() {
			addresses = append(addresses, uintptr(v.UnsafePointer()))
		}
	}
	return addresses
}

// The file of a key has what it was given, and a packed one refers to no other memory.
func FuzzKeyFile(f *testing.F) {
	for _, size := range []int{0, 1, 95, 96, maxPacked - 1, maxPacked, 5000} {
		f.Add([]byte("k"), make([]byte, size), "", int64(size))
		f.Add([]byte("/a/key"), bytes.Repeat([]byte("v"), size), "session", int64(size))
	}
	f.Fuzz(func(t *testing.T, key, value []byte, session string, n int64) {
		if len(key) == 0 {
			return // no key is empty
		}
		attrs := keyspace.Attrs{Created: n, Modified: n + 1, Version: n + 2, Lease: n + 3}
		given := keyspace.Key{Key: bytes.Clone(key), Value: bytes.Clone(value), Attrs: attrs}
		e := newKeyFile(n+4, n+5, session, &given)
		if isPackable(key, value) {
			clear(given.Key)
			clear(given.Value)
			assert.T(t, e.body.bytes() != nil && e.key().Value != nil, "only a missing file has no body")
			assert.Equal(t, len(key), cap(e.key().Key))
		}
		assert.Equal(t, []int64{n + 4, n + 5}, []int64{e.rev, e.changed})
		assert.Equal(t, session, e.session())
		assert.Equal(t, attrs, e.key().Attrs)
		assert.T(t, bytes.Equal(key, e.key().Key))
		assert.T(t, bytes.Equal(value, e.key().Value) && bytes.Equal(value, e.body.bytes()))
		if !isPackable(key, value) || session != "" {
			return
		}
		begin := uintptr(unsafe.Pointer(e))
		end := begin + unsafe.Sizeof(keyFile{}) + uintptr(len(key)+len(value))
		for _, p := range pointersIn(reflect.ValueOf((*keyFile)(unsafe.Pointer(e))).Elem()) {
			assert.T(t, begin <= p && p < end, "a pointer leaves the allocation")
		}
	})
}

// A reader may keep only the key of a packed file, while its memory would otherwise be used again.
func TestPackedKeysSurviveCollections(t *testing.T) {
	const count = 2000
	keyOf := func(i int) *keyspace.Key {
		return newKeyFile(1, 1, "", &keyspace.Key{Key: []byte(podKey(i)), Value: []byte(fileName(i))}).key()
	}
	var kept []*keyspace.Key
	for i := range 4 * count {
		if k := keyOf(i); i < count {
			kept = append(kept, k)
		}
		if i%count == 0 {
			runtime.GC()
		}
	}
	for i, k := range kept {
		assert.Equal(t, podKey(i)+fileName(i), string(k.Key)+string(k.Value))
	}
}

// A tree that is built beside a similar one shares the files of equal keys, and only those.
func TestBuilderReusesEqualKeys(t *testing.T) {
	s := keyStore()
	must(doOps(s, putOp("same", "v", 0), putOp("rewritten", "v", 0)))
	similar := s.Snapshot()
	must(doOps(s, putOp("rewritten", "v", 0)))
	b := NewBuilder(s.Snapshot().Rev())
	b.Reuse(similar)
	for e := range s.Snapshot().Files(0) {
		must(b.Add(e))
	}
	built, err := b.Snapshot()
	assert.Equal(t, nil, err)
	assert.T(t, built.find("/etcd/kv/same") == similar.find("/etcd/kv/same"))
	assert.Equal(t, int64(2), built.Keys().Get([]byte("rewritten")).Version)
	assert.Equal(t, s.Snapshot().Size(), built.Size())
}
