package client_test

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/ha/doozerd/client"
)

type modelFile struct {
	rev  int64
	body string
}

// A modelChange is one call of a method of Txn.
type modelChange struct {
	method, path string
	rev          int64
}

func (c modelChange) isCheck() bool { return c.method == "Check" }

// accepts reports whether a file with this rev passes the change.
func (c modelChange) accepts(rev int64) bool {
	if c.isCheck() || c.method == "Replace" {
		return rev == c.rev
	}
	return c.rev == client.Clobber || rev <= c.rev
}

// invalidChanges returns the indexes of the changes that cannot share their path with another change.
func invalidChanges(changes []modelChange) (indexes []int) {
	for i, a := range changes {
		for k, b := range changes {
			if i == k || a.path != b.path {
				continue
			}
			contradicts := a.isCheck() && !b.accepts(a.rev)
			if a.isCheck() == b.isCheck() || contradicts {
				indexes = append(indexes, i, k)
			}
		}
	}
	return indexes
}

// failedChange returns the index of the change that fails first, or -1. The check of a written file comes just before the write.
func failedChange(changes []modelChange, files map[string]modelFile) int {
	for i, c := range changes {
		partner := slices.IndexFunc(changes, func(other modelChange) bool { return other.path == c.path && other != c })
		switch rev := files[c.path].rev; {
		case partner >= 0 && c.isCheck():
		case partner >= 0 && !changes[partner].accepts(rev):
			return partner
		case !c.accepts(rev):
			return i
		}
	}
	return -1
}

// drawChanges returns a transaction with a write. Most guards pass, and most paths have at most one check and one write.
func drawChanges(t *rapid.T, dir string, files map[string]modelFile) (changes []modelChange) {
	forms := [][]string{
		{"Check", "Set"}, {"Check", "Del"}, {"Set"}, {"Del"}, {"Check", "Replace"}, {"Replace"},
		{"Check", "Check", "Del"}, {"Check", "Set", "Del"},
	}
	for _, name := range rapid.SliceOfNDistinct(rapid.IntRange(0, 3), 1, 4, rapid.ID).Draw(t, "files") {
		path := fmt.Sprint(dir, name)
		now := files[path].rev
		for _, method := range rapid.SampledFrom(forms).Draw(t, "methods") {
			rev := rapid.SampledFrom([]int64{now, now, now, client.Clobber, now + 1, now - 1, client.Missing, now}).Draw(t, "rev")
			lowest := map[string]int64{"Check": client.Missing, "Replace": 1, "Set": client.Clobber, "Del": client.Clobber}
			changes = append(changes, modelChange{method, path, max(rev, lowest[method])})
		}
		forms = slices.Insert(forms, 2, []string{"Check"}) // the first file is written, so the others need not be
	}
	return rapid.Permutation(changes).Draw(t, "changes")
}

func txnOf(c *client.Client, changes []modelChange, body string) *client.Txn {
	txn := c.Txn()
	for _, ch := range changes {
		switch ch.method {
		case "Check":
			txn.Check(ch.path, ch.rev)
		case "Set":
			txn.Set(ch.path, ch.rev, []byte(body))
		case "Replace":
			txn.Replace(ch.path, ch.rev, []byte(body))
		case "Del":
			txn.Del(ch.path, ch.rev)
		}
	}
	return txn
}

// applyChanges changes the files, and returns the rev of each change if the first write gets the rev next.
func applyChanges(changes []modelChange, body string, files map[string]modelFile, next int64) []int64 {
	revs := make([]int64, len(changes))
	for i, c := range changes {
		switch c.method {
		case "Check":
			continue
		case "Del":
			delete(files, c.path)
		default:
			files[c.path] = modelFile{next, body}
		}
		revs[i] = next
		next++
	}
	return revs
}

func commitAndCompare(t *rapid.T, txn *client.Txn, changes []modelChange, body string, files map[string]modelFile) {
	revs, err := txn.Commit(t.Context())
	failed, isNamed := errors.AsType[*client.ChangeError](err)
	if isNamed && failed.Path != changes[failed.Index].path {
		t.Fatalf("change %d does not have the path %s", failed.Index, failed.Path)
	}
	isMismatch := errors.Is(err, client.ErrRevMismatch)
	switch invalid, first := invalidChanges(changes), failedChange(changes, files); {
	case len(invalid) > 0:
		hasPath := func(i int) bool { return changes[i].path == failed.Path }
		if !isNamed || isMismatch || !slices.ContainsFunc(invalid, hasPath) {
			t.Fatalf("the changes %v are invalid, but the error is %v", invalid, err)
		}
	case first >= 0:
		if !isNamed || !isMismatch || failed.Index != first {
			t.Fatalf("change %d must fail, but the error is %v (%#v)", first, err, failed)
		}
	case err != nil:
		t.Fatal(err)
	default:
		firstWrite := slices.IndexFunc(changes, func(c modelChange) bool { return !c.isCheck() })
		want := applyChanges(changes, body, files, revs[firstWrite])
		if !slices.Equal(want, revs) {
			t.Fatalf("the revs are %v, not %v", revs, want)
		}
	}
}

func TestTxnAgreesWithModel(t *testing.T) {
	c := dial(t, startNode(t, 100).listen(""))
	runs := 0
	rapid.Check(t, func(t *rapid.T) {
		runs++
		dir, files := fmt.Sprint("/run", runs, "/"), map[string]modelFile{}
		for step := range 10 {
			changes, body := drawChanges(t, dir, files), fmt.Sprint(step)
			txn := txnOf(c, changes, body)
			for range 2 { // the second commit is that of a slower worker
				commitAndCompare(t, txn, changes, body, files)
			}
			stored := map[string]modelFile{}
			for f, err := range c.Walk(t.Context(), dir+"*", client.Now) {
				if err != nil {
					t.Fatal(err)
				}
				stored[f.Path] = modelFile{f.Rev, string(f.Body)}
			}
			if !maps.Equal(files, stored) {
				t.Fatalf("the files are %v, not %v", stored, files)
			}
		}
	})
}
