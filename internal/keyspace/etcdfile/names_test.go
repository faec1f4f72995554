package etcdfile

import (
	"testing"

	"pgregory.net/rapid"
)

// A key of level 2 may have either name, and the raise must find the same key behind both.
func TestEachKeyHasItsNames(t *testing.T) {
	keys := rapid.SliceOfN(rapid.SampledFrom([]byte("ab/:%\x00\xff")), 1, 4)
	rapid.Check(t, func(t *rapid.T) {
		key := keys.Draw(t, "key")
		for _, name := range []string{Name(key), Name(key) + OtherName} {
			if back, ok := Key(name); !ok || string(back) != string(key) {
				t.Fatalf("%q is the key of %s, the file of %q", back, name, key)
			}
		}
	})
}
