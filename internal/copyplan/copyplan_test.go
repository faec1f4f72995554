package copyplan

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/keyspace"
	"github.com/ha/doozerd/internal/plan"
	"github.com/ha/doozerd/store"
)

// A testStore is a real store, with the writes that the tests need.
type testStore struct{ *store.Store }

// storeWith applies edits: see edit.
func storeWith(edits ...string) testStore {
	s := testStore{store.New(1)}
	s.edit(edits...)
	return s
}

// edit applies PATH=VALUE, or -PATH for a deletion.
func (s testStore) edit(edits ...string) {
	for _, e := range edits {
		path, value, _ := strings.Cut(e, "=")
		m := store.Mutation{Op: store.Set, Path: path, Guard: store.Clobber, Body: []byte(value)}
		if deleted, ok := strings.CutPrefix(path, "-"); ok {
			m = store.Mutation{Op: store.Del, Path: deleted, Guard: store.Clobber}
		}
		s.Apply(m.Append(nil))
	}
}

// heldValue begins the values of the files that tree returns as those of a session.
const heldValue = "held"

func (s testStore) tree(root string) Tree {
	t := Tree{Root: root}
	for file := range s.Snapshot().All(store.MustParseGlob(root + "**")) {
		if strings.HasPrefix(string(file.Body), heldValue) {
			file.Session = "S"
		}
		if IsWithin(root, file.Path) {
			t.Files = append(t.Files, file)
		}
	}
	return t
}

// values returns the files at or below root, by their names.
func (s testStore) values(root string) map[string]string {
	values := map[string]string{}
	for _, file := range s.tree(root).Files {
		values[strings.TrimPrefix(file.Path, root)] = string(file.Body)
	}
	return values
}

// commit is the argument of [Move.Apply].
func (s testStore) commit(all []store.Transaction) (revs []int64, err error) {
	for _, t := range all {
		if err := t.Validate(); err != nil {
			return nil, err
		}
		if err := s.Apply(t.Append(nil)).Err; err != nil {
			return nil, err
		}
		for _, c := range t {
			rev, _ := s.Snapshot().Stat(c.Path)
			revs = append(revs, rev)
		}
	}
	return revs, nil
}

// plan returns the copy of /s to /d.
func (s testStore) plan(prune bool, patterns ...string) ([]plan.Change, error) {
	exclusions, err := Exclude(patterns)
	if err != nil {
		return nil, err
	}
	planned, _, err := Copy(s.tree("/s"), s.tree("/d"), exclusions, prune)
	return planned, err
}

func (s testStore) move() (*Move, error) { return PlanMove(s.tree("/s"), s.tree("/d"), 0) }

// describe returns a plan as edits.
func describe(planned []plan.Change) string {
	var edits []string
	for _, c := range planned {
		if c.Want == nil {
			edits = append(edits, "-"+c.Path)
		} else {
			edits = append(edits, c.Path+"="+string(c.Want.Body))
		}
	}
	return strings.Join(edits, " ")
}

func numbered(dir string, n int) (edits []string) {
	for i := range n {
		edits = append(edits, fmt.Sprintf("%s/%04d=%d", dir, i, i))
	}
	return edits
}

func TestCopy(t *testing.T) {
	for _, c := range []struct {
		files, patterns string
		prune           bool
		want            string // the plan, or the error
	}{
		{"/s/a=1 /s/b=2 /s/c=3 /d/b=2 /d/c=0 /d/e=5 /d2/x=1", "", false, "/d/a=1 /d/c=3"},
		{"/s/a=1 /d/e=5", "", true, "-/d/e /d/a=1"},
		{"/s=1", "", false, "/d=1"},
		{"/s/a= /s/b= /d/b=", "", false, "/d/a="},
		{"/s/a/x=1 /s/a-b=1 /d/a-b=1 /d/a/x=1", "", true, ""},
		{"/s/db/host=1 /d/db=flat", "", true, "-/d/db /d/db/host=1"},
		{"/s/db/host=1 /s/dbx=1 /d/db/pool=1", "db", true, "/d/dbx=1"},
		{"/s/a=1 /s/pw=1 /s/x/pw=1 /d/y/z/pw=1", "**/pw", true, "/d/a=1"},
		{"/s/a=1 /s/db/host=1", "db/ db/host", true, "/d/a=1"},
		{"/s/a=1 /s/x.key=1 /s/y/x.key=1", "*.key", true, "/d/a=1 /d/y/x.key=1"},

		{"/d/a=1", "", true, "there is no /s"},
		{"/s=1 /d/a=1", "", true, "/s is a file, and /d is a directory: name two files, or two directories"},
		{"/s/a=1 /d=1", "", true, "/d is a file, and /s is a directory: name two files, or two directories"},
		{"/s/db/host=1 /d/db=flat", "", false, "/d/db/host cannot be written: /d/db is a file"},
		{"/s/db=flat /d/db/host=1", "db/host", true, "/d/db cannot be written: it is a directory, with /d/db/host"},
		{"/s/a=1 /d/b=1", "a", true, "there is nothing to copy: each file of /s is excluded, or held on one side by a session or a lease"},
		{"/s/a=1", "/a", true, `-exclude "/a": give a name relative to both sides, such as db/host`},
		{"/s/a=1", "**/a/**/a/**/a/**/a/**/a", true, `-exclude "**/a/**/a/**/a/**/a/**/a": it has **/ more than 4 times`},
	} {
		planned, err := storeWith(strings.Fields(c.files)...).plan(c.prune, strings.Fields(c.patterns)...)
		got := describe(planned)
		if err != nil {
			got += err.Error()
		}
		assert.Equal(t, c.want, got, c)
	}
}

func TestExclusionThatMatchesNothingIsAnError(t *testing.T) {
	s := storeWith("/s/db/host=1", "/s/port=1", "/d/old=1")
	for _, typo := range []string{"db/hots", "host", "d", "./db", "db//host", "db host", ""} {
		_, err := s.plan(true, "old", typo)
		assert.NotEqual(t, nil, err, typo)
	}
}

func TestOverlappingSidesAreRefused(t *testing.T) {
	s := storeWith("/s/in/a=1")
	for _, roots := range [][2]string{{"/s", "/s"}, {"/s", "/s/new"}, {"/s/in", "/s"}, {"/", "/d"}, {"/s", "/"}} {
		src, dst := s.tree(roots[0]), s.tree(roots[1])
		_, _, copyErr := Copy(src, dst, nil, true)
		_, moveErr := PlanMove(src, dst, 0)
		assert.T(t, copyErr != nil && moveErr != nil, roots)
	}
	assert.Equal(t, nil, CheckRoots("/s", "/s2"))
}

func TestTooLongTargetIsRefused(t *testing.T) {
	src, dst := storeWith("/s/a=1", "/s/longer=1").tree("/s"), Tree{Root: "/" + strings.Repeat("d", store.MaxPath-3)}
	_, _, copyErr := Copy(src, dst, nil, false)
	_, moveErr := PlanMove(src, dst, 0)
	assert.T(t, copyErr != nil && moveErr != nil)
}

func TestHeldFilesAreNeverCopiedMovedOverwrittenOrDeleted(t *testing.T) {
	s := storeWith("/s/port=1", "/s/lock=held", "/s/master=plain", "/d/lock=plain", "/d/master=held", "/d/web/1=held")
	src := s.tree("/s")
	src.Files = append(src.Files, store.Event{Path: "/s/zone", Rev: 1, Key: &keyspace.Attrs{Lease: 7}})
	planned, held, err := Copy(src, s.tree("/d"), nil, true)
	assert.Equal(t, []any{"/d/port=1", "/s/lock /d/master /d/web/1 /s/zone", nil}, []any{describe(planned), Some(held), err})

	for _, files := range []string{"/s/a=1 /s/b=held", "/s/a=1 /d/b=held", "/s=held"} {
		_, err := storeWith(strings.Fields(files)...).move()
		assert.T(t, strings.Contains(fmt.Sprint(err), "belong to sessions"), files)
	}
	_, err = storeWith("/s/a/x=1", "/d/a=held").plan(true)
	assert.Equal(t, "/d/a/x cannot be written: /d/a is a file", fmt.Sprint(err))
}

func TestMetadataOfKeysIsLeftAlone(t *testing.T) {
	s := storeWith("/etcd/about/a=1", "/etcd/kv/a=1", "/s/about/b=1", "/s/x=1")
	planned, _, _ := Copy(s.tree("/s"), s.tree("/etcd"), nil, true)
	assert.Equal(t, "-/etcd/kv/a /etcd/x=1", describe(planned))
	_, err := PlanMove(s.tree("/etcd"), s.tree("/new"), 0)
	assert.NotEqual(t, nil, err)
}

func TestEachWriteHasTheRevThatThePlanHasSeenAsItsGuard(t *testing.T) {
	for _, rival := range []string{"/d/changed=hotfix", "/d/changed=old", "-/d/changed", "/d/new=hotfix", "/d/new/x=1", "/d/extra=hotfix", "-/d/extra"} {
		s := storeWith("/s/changed=1", "/s/new=1", "/d/changed=old", "/d/extra=1")
		planned, _ := s.plan(true)
		s.edit(rival)
		want := s.values("/d")
		_, err := s.commit(plan.Transactions(planned, 0))
		assert.NotEqual(t, nil, err, rival)
		assert.Equal(t, want, s.values("/d"), rival)
	}
	for _, rival := range []string{"/s/a=hotfix", "-/s/a", "/d/a=hotfix", "/d/b=hotfix", "-/d/b"} {
		s := storeWith("/s/a=1", "/s/b=2", "/d/b=2")
		m, _ := s.move()
		s.edit(rival)
		want := []any{s.values("/s"), s.values("/d")}
		assert.NotEqual(t, nil, m.Apply(s.commit), rival)
		assert.Equal(t, want, []any{s.values("/s"), s.values("/d")}, rival)
	}
}

func TestMoveDeletesAFileOnlyTogetherWithACheckOfItsCopy(t *testing.T) {
	for _, rival := range []string{"-/d/0200", "/d/0200=other"} {
		s := storeWith(numbered("/s", 300)...)
		m, _ := s.move()
		err := m.Apply(func(all []store.Transaction) ([]int64, error) {
			defer s.edit(rival) // after the copies
			return s.commit(all)
		})
		assert.NotEqual(t, nil, err)
		assert.Equal(t, "200", s.values("/s")["/0200"])
	}
}

func TestTransactionsOfAMove(t *testing.T) {
	large := strings.Repeat("v", plan.MaxBytes)
	for _, c := range []struct {
		files []string
		want  []int // the changes of each
	}{
		{numbered("/s", 128), []int{256}},
		{numbered("/s", 129), []int{129, 256, 2}},
		{[]string{"/s=v" + large}, []int{2}},
		{[]string{"/s/a=" + large, "/s/b=1"}, []int{1, 1, 4}},
	} {
		s := storeWith(c.files...)
		m, _ := s.move()
		var sizes []int
		err := m.Apply(func(all []store.Transaction) ([]int64, error) {
			for _, t := range all {
				sizes = append(sizes, len(t))
			}
			return s.commit(all)
		})
		assert.Equal(t, []any{c.want, nil}, []any{sizes, err})
	}
}

func TestMoveDoesNotMerge(t *testing.T) {
	for _, files := range [][]string{
		{"/s=1", "/d=2"},
		{"/s/b=1", "/d/b=2"},
		{"/s/b=1", "/d/a=1", "/d/b=1"},
		{"/s/b=1", "/d/b=1", "/d/c=1"},
		append(numbered("/d", 300), "/s/x=1"),
		slices.Concat(numbered("/s", 300), numbered("/d", 301)),
	} {
		_, err := storeWith(files...).move()
		assert.T(t, errors.Is(err, ErrOccupied), files[0], err)
	}
}

func TestChooseKeepsTheDeletionsThatAChangeNeeds(t *testing.T) {
	planned, _ := storeWith("/s/db/host=1", "/s/port=1", "/d/db=flat").plan(true)
	_, err := Choose(planned, func(c plan.Change) bool { return c.Want != nil })
	assert.Equal(t, "/d/db/host cannot be written: /d/db is a file", fmt.Sprint(err))
	chosen, err := Choose(planned, func(c plan.Change) bool { return c.Path == "/d/port" })
	assert.Equal(t, []any{"/d/port=1", nil}, []any{describe(chosen), err})
}

func TestIDChangesWithThePlanAndWithNothingElse(t *testing.T) {
	idAfter := func(cluster string, edits ...string) string {
		s := storeWith("/s/port=81", "/s/same=1", "/s/pw=1", "/d/port=80", "/d/same=1", "/d/old=1")
		s.edit(edits...)
		planned, _ := s.plan(true, "pw")
		return ID(cluster, planned)
	}
	id := idAfter("C")
	assert.Equal(t, IDLength, len(id))
	assert.Equal(t, id, idAfter("C", "/other=1", "/d/pw=2", "/s/pw=3", "/d/same=1"))
	assert.NotEqual(t, id, idAfter("D"))
	for _, edit := range []string{"/s/port=82", "/d/port=80", "-/d/port", "/d/same=2", "/d/hotfix=1", "/d/old=2", "-/d/old", "/s/new=1"} {
		assert.NotEqual(t, id, idAfter("C", edit), edit)
	}
}

func TestIDConfirmsNoGuessOfAValue(t *testing.T) {
	right, _ := storeWith("/s/pin=4711").plan(false)
	wrong, _ := storeWith("/s/pin=0000").plan(false)
	assert.Equal(t, ID("C", right), ID("C", wrong))

	secretID := func(value, secret string) string {
		d := NewDigest("C")
		d.Add("/d/pin", 0, value)
		id, err := d.SecretID(secret)
		assert.Equal(t, []any{IDLength, nil}, []any{len(id), err})
		return id
	}
	id := secretID("4711", "ann")
	assert.Equal(t, id, secretID("4711", "ann"))
	assert.NotEqual(t, id, secretID("4711", "bob"))
	assert.NotEqual(t, id, secretID("0000", "ann"))
}

func TestEqualValuesAreInMemoryOnce(t *testing.T) {
	a, b := storeWith("/s/a=1", "/s/b/x=2", "/s/c=3").tree("/s"), Tree{Root: "/d"}
	assert.Equal(t, nil, b.Add(store.Event{Path: "/d/b/x", Body: []byte("2")}, a))
	assert.Equal(t, nil, b.Add(store.Event{Path: "/d/c", Body: []byte("4")}, a))
	assert.T(t, &a.Files[1].Body[0] == &b.Files[0].Body[0])
	assert.Equal(t, "4", string(b.Files[1].Body))

	planned, _, _ := Copy(a, b, nil, false)
	assert.T(t, &a.Files[0].Body[0] == &plan.Transactions(planned, 0)[0][0].Body[0])
}

func TestLimitsOfATree(t *testing.T) {
	for want, body := range map[int][]byte{MaxFiles: nil, MaxBytes >> 20: make([]byte, 1<<20)} {
		tree := Tree{Root: "/s"}
		var err error
		for err == nil {
			err = tree.Add(store.Event{Path: "/s/a", Body: body}, Tree{})
		}
		assert.Equal(t, []any{want, true}, []any{len(tree.Files), errors.Is(err, ErrTooLarge)})
	}
}

func TestSomeCountsTheRest(t *testing.T) {
	assert.Equal(t, strings.Repeat("/a ", 20)+"and 2 more", Some(slices.Repeat([]string{"/a"}, 22)))
}

// Each directory above a file was matched on its own, so the cost was quadratic.
func TestExclusionCostsOneMatchForEachGlob(t *testing.T) {
	exclusions, err := Exclude([]string{"**/a/**/b/**/c/**/password"})
	assert.Equal(t, nil, err)
	path := strings.Repeat("/a", 2000)
	fastest := func(f func()) time.Duration {
		best := time.Hour
		for range 5 {
			began := time.Now()
			f()
			best = min(best, time.Since(began))
		}
		return best
	}
	once := fastest(func() {
		for _, g := range exclusions[0].globs {
			g.Match(path)
		}
	})
	all := fastest(func() { assert.T(t, !exclusions.Has("", path)) })
	assert.T(t, all < 100*once, all, once)
	assert.T(t, exclusions.Has("", "/a/b/c/password"+path))
}
