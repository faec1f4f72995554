package plan

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/bmizerany/assert"
	"pgregory.net/rapid"

	"github.com/ha/doozerd/internal/test/threshold"
	"github.com/ha/doozerd/store"
)

var everything = store.MustParseGlob("/**")

func files(s *store.Store) []store.Event { return slices.Collect(s.Snapshot().All(everything)) }

func values(s *store.Store) map[string]string {
	found := map[string]string{}
	for _, f := range files(s) {
		if !store.IsInCtl(f.Path) {
			found[f.Path] = string(f.Body)
		}
	}
	return found
}

func write(s *store.Store, op store.Op, path, body string) {
	m := store.Mutation{Op: op, Path: path, Guard: store.Clobber}
	if op == store.Set {
		m.Body = []byte(body)
	}
	s.Apply(m.Append(nil))
}

func TestPlanRestoresAnyTree(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s := store.New(1)
		scramble := func() {
			for range rapid.IntRange(0, 20).Draw(t, "writes") {
				op := rapid.SampledFrom([]store.Op{store.Set, store.Del}).Draw(t, "op")
				write(s, op, rapid.StringMatching(`(/[ab]){1,3}`).Draw(t, "path"), rapid.StringMatching(`[xy]?`).Draw(t, "body"))
			}
		}
		scramble()
		past, want := files(s), values(s)
		scramble()
		for _, txn := range Transactions(Undo(past, files(s)), 0) {
			if err := txn.Validate(); err != nil {
				t.Fatal(err)
			}
			s.Apply(txn.Append(nil))
		}
		if got := values(s); fmt.Sprint(got) != fmt.Sprint(want) {
			t.Fatalf("got %v, want %v", got, want)
		}
	})
}

// Files replace directories and the reverse, also across the limits of transactions.
func TestPlanRestoresTreesOfMixedSizes(t *testing.T) {
	crossed := threshold.Require(t, "MaxChanges", "MaxBytes")
	for seed := range uint64(30) {
		r, s := rand.New(rand.NewPCG(seed, 1)), store.New(1)
		scramble := func() {
			n := []int{1, 5, store.MaxChanges + 1, 700}[r.IntN(4)]
			body := fmt.Sprint(r.Int(), strings.Repeat("v", r.IntN(3)*MaxBytes/n))
			for i := range n {
				paths, k := []string{fmt.Sprint("/", i), fmt.Sprint("/", i, "/x")}, r.IntN(2)
				write(s, store.Del, paths[k], "")
				write(s, store.Set, paths[1-k], body)
			}
		}
		scramble()
		past, want := files(s), values(s)
		scramble()
		total := 0
		for _, txn := range Transactions(Undo(past, files(s)), 0) {
			size := 0
			for _, c := range txn {
				size += len(c.Body)
			}
			total += size
			assert.T(t, len(txn) == 1 || size <= MaxBytes, seed)
			assert.Equal(t, nil, s.Apply(txn.Append(nil)).Err, seed)
			crossed.Note("MaxChanges", len(txn) == store.MaxChanges)
		}
		crossed.Note("MaxBytes", total > MaxBytes)
		assert.T(t, maps.Equal(want, values(s)), seed)
	}
}

func TestLaterWritesAreNeverOverwritten(t *testing.T) {
	for _, later := range []struct {
		op   store.Op
		path string
	}{{store.Set, "/changed"}, {store.Del, "/changed"}, {store.Set, "/deleted"}, {store.Set, "/new"}} {
		s := store.New(1)
		write(s, store.Set, "/changed", "old")
		write(s, store.Set, "/deleted", "old")
		past := files(s)
		write(s, store.Set, "/changed", "bad")
		write(s, store.Del, "/deleted", "")
		write(s, store.Set, "/new", "bad")
		all := Transactions(Undo(past, files(s)), 0)
		write(s, later.op, later.path, "later")
		want := values(s)
		assert.Equal(t, 1, len(all))
		assert.NotEqual(t, nil, s.Apply(all[0].Append(nil)).Err, later)
		assert.Equal(t, want, values(s))
	}
}

func TestExemptFilesAndSecondNames(t *testing.T) {
	file := func(path, body, session string, rev int64) store.Event {
		return store.Event{Path: path, Body: []byte(body), Session: session, Rev: rev}
	}
	past := []store.Event{
		file("/ctl/x", "", "", 1), file("/etcd/about/a", "1", "", 2), file("/etcd/kv/a", "old", "", 3),
		file("/freed", "", "S", 4), file("/taken", "", "", 5),
	}
	now := []store.Event{
		file("/etcd/kv/a%", "new", "", 6), file("/etcd/kv/b", "1", "", 7), file("/etcd/kv/b%", "2", "", 8),
		file("/etcd/moved", "", "", 9), file("/held", "", "T", 10), file("/taken", "x", "T", 11),
	}
	assert.Equal(t, []store.Transaction{{
		{Op: store.Del, Path: "/etcd/kv/b", Guard: 7, Exact: true},
		{Op: store.Del, Path: "/etcd/kv/b%", Guard: 8, Exact: true},
		{Op: store.Set, Path: "/etcd/kv/a%", Guard: 6, Exact: true, Body: []byte("old")},
	}}, Transactions(Undo(past, now), 0))
}

func TestLargePlansAreSplit(t *testing.T) {
	var many []store.Event
	for i := range store.MaxChanges + 1 {
		many = append(many, store.Event{Path: fmt.Sprint("/", i), Rev: 1})
	}
	assert.Equal(t, 2, len(Transactions(Undo(many, nil), 0)))
	large := []store.Event{{Path: "/a", Body: make([]byte, MaxBytes+1)}, {Path: "/b", Body: []byte("x")}}
	assert.Equal(t, 2, len(Transactions(Undo(large, nil), 0)))
}

// A request has little room besides its values.
func TestLongPathsCountTowardTheSizeOfATransaction(t *testing.T) {
	var files []store.Event
	for i := range store.MaxChanges {
		files = append(files, store.Event{Path: fmt.Sprint("/", strings.Repeat("n", 500), i), Body: make([]byte, MaxBytes/store.MaxChanges)})
	}
	assert.Equal(t, 2, len(Transactions(Undo(files, nil), 0)))
}

func TestUndoBringsFilesBackBeforeItDeletesAny(t *testing.T) {
	files := func(paths ...string) (all []store.Event) {
		for _, path := range paths {
			all = append(all, store.Event{Path: path, Rev: 1, Body: []byte(fmt.Sprint(len(paths)))})
		}
		return all
	}
	pathsOf := func(changes []Change) (paths []string) {
		for _, c := range changes {
			paths = append(paths, c.Path)
		}
		return paths
	}
	changes := Undo(files("/changed", "/dir/x", "/file", "/old"), files("/a-new", "/changed", "/dir", "/file/x", "/file/y"))
	ordered, isSafe := SafeOrder(changes, 0, 0, 0)
	assert.Equal(t, []any{[]string{"/old", "/dir", "/file/x", "/file/y", "/dir/x", "/file", "/changed", "/a-new"}, true}, []any{pathsOf(ordered), isSafe})

	ordered, isSafe = SafeOrder(changes, 0, 1000, 1000)
	assert.Equal(t, []any{changes, false}, []any{ordered, isSafe})
	_, isSafe = SafeOrder(Undo(files("/old"), files("/new")), 0, 1000, 1000)
	assert.T(t, isSafe, "one transaction needs no order")
}
