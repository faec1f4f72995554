package level2

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/ha/doozerd/internal/keyspace"
	"github.com/ha/doozerd/internal/keyspace/etcdfile"
	"github.com/ha/doozerd/store"
)

// Each key has two names of its own, and the pattern of an interval matches those of all its keys.
func TestEachKeyHasItsNames(t *testing.T) {
	keys := rapid.SliceOfN(rapid.SampledFrom([]byte("ab/:%\x00\xff")), 1, 4)
	rapid.Check(t, func(t *rapid.T) {
		key, from := keys.Draw(t, "key"), keys.Draw(t, "from")
		to := rapid.OneOf(rapid.Just([]byte{0}), rapid.SliceOfN(rapid.SampledFrom([]byte("ab/0:%\x00\xff")), 0, 4))
		i := keyspace.Range{Key: from, End: to.Draw(t, "to")}
		for _, name := range []string{etcdfile.Name(key), etcdfile.Name(key) + etcdfile.OtherName} {
			back, ok := etcdfile.Key(name)
			if !ok || string(back) != string(key) || store.CheckPath(etcdfile.Dir+name) != nil {
				t.Fatalf("%q is the key of %s, the file of %q", back, name, key)
			}
			if i.Has(key) && !globOf(i).Match(etcdfile.Dir+name) {
				t.Fatalf("%v does not match %s", globOf(i), name)
			}
		}
	})
}
