package past

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/store"
)

// A trueChange is a change as the test has made it. An empty value stands for no file.
type trueChange struct{ path, before, after string }

// A witness makes random changes at a host, and forgets none.
type witness struct {
	*host
	random  *rand.Rand
	changes map[int64]trueChange
}

// change sets or deletes a file for each of some prefixes, in one transaction.
func (w *witness) change(prefixes ...string) {
	tree := w.store.Snapshot()
	var texts []string
	for i, prefix := range prefixes {
		rev := tree.Rev() + 1 + int64(i)
		c := trueChange{path: fmt.Sprint(prefix, w.random.IntN(4))}
		before, _, _ := tree.Get(c.path)
		c.before = string(before)
		text := c.path
		if c.before == "" || w.random.IntN(4) > 0 {
			c.after = fmt.Sprint(rev)
			text += "=" + c.after
		}
		w.changes[rev] = c
		texts = append(texts, text)
	}
	w.write("", texts...)
}

// endSession makes a transaction with changes both in /ctl and outside.
func (w *witness) endSession() {
	const session, held = store.SessionDir + "s", "/a/held"
	rev := w.store.Snapshot().Rev()
	w.write("", session+"=s")
	w.apply("", store.Transaction{{Op: store.Set, Path: held, Guard: store.Clobber, Body: []byte("h"), Session: "s"}}.Append(nil))
	w.apply("", store.Transaction{{Op: store.Del, Path: session, Guard: store.Clobber}}.Append(nil))
	for i, c := range []trueChange{{session, "", "s"}, {held, "", "h"}, {session, "s", ""}, {held, "h", ""}} {
		w.changes[rev+1+int64(i)] = c
	}
}

func (w *witness) step() {
	switch w.random.IntN(15) {
	case 0:
		w.restart(w.random.IntN(40))
	case 1:
		w.stop()
	case 2:
		w.rotate()
	case 3: // the old segments are lost
		w.old = w.old[:0]
		w.rotate()
	case 4:
		w.change("/a/", "/b/")
	case 5:
		w.change("/a/")
	case 6:
		w.change("/ctl/other/")
	case 7:
		w.write("", "/ctl/node/A/applied=1")
	case 8:
		w.endSession()
	case 9:
		w.change("/ctl/session/", "/ctl/session/t")
	default:
		w.change("/ctl/session/")
	}
}

// An answer has the revs that a source has listed, and its edges.
type answer struct {
	revs  []int64
	edges []Edge
}

func (a answer) accountsFor(rev int64) bool {
	return slices.Contains(a.revs, rev) || a.hasEdgeOver(rev)
}

func (a answer) hasEdgeOver(rev int64) bool {
	return slices.ContainsFunc(a.edges, func(e Edge) bool { return e.After < rev && rev <= e.Rev })
}

// list fails the test if a listed change is false.
func (w *witness) list(t *testing.T, source Source, path string, span Span) (a answer) {
	err := source.Changes(t.Context(), Selection{Path: path}, span, func(e Entry) error {
		if e.Edge != nil {
			a.edges = append(a.edges, *e.Edge)
			return nil
		}
		want, isJudged := w.changes[e.Rev]
		if !isJudged {
			return nil
		}
		got := trueChange{path: e.Path, after: string(e.Body)}
		if e.Before != nil {
			got.before = string(e.Before.Body)
		}
		if !span.Before {
			got.before = want.before
		}
		if got != want || len(a.revs) > 0 && e.Rev <= slices.Max(a.revs) {
			t.Fatalf("%s, %+v: rev %d after %v is %+v, want %+v", path, span, e.Rev, a.revs, got, want)
		}
		a.revs = append(a.revs, e.Rev)
		return nil
	})
	assert.Equal(t, nil, err)
	return a
}

// check fails the test if a source omits a change up to a rev in silence.
func (w *witness) check(t *testing.T, source Source, span Span, last int64) {
	inCtl := w.list(t, source, "/ctl", span)
	for _, path := range []string{"/ctl", "/ctl/session", "/ctl/session/1", "/a", "/**"} {
		a := w.list(t, source, path, span)
		for rev, c := range w.changes {
			isDue := rev > span.After && rev <= last && strings.HasPrefix(c.path, strings.TrimSuffix(path, "**"))
			isExcused := path == "/**" && store.IsInCtl(c.path) && inCtl.hasEdgeOver(rev)
			if isDue && !a.accountsFor(rev) && !isExcused {
				t.Fatalf("%s, %+v: rev %d, %+v, is missing in %+v", path, span, rev, c, a)
			}
		}
	}
}

// Whatever a host has lost, each change comes with its true former file, or an edge covers the change.
func TestChangesAreExactOrBeforeAnEdge(t *testing.T) {
	for seed := range uint64(60) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0))
			w := &witness{newHost(t, 5+random.IntN(40)), random, map[int64]trueChange{}}
			for range 60 {
				w.step()
			}
			if w.w == nil { // a journal alone cannot know that it ends early
				w.rotate()
			}
			both, last := w.config(), w.store.Snapshot().Rev()
			for _, c := range []Config{both, {History: both.History}, {Journal: both.Journal, Segments: both.Segments}} {
				for _, span := range []Span{{}, {Before: true}, {Before: true, After: random.Int64N(last)}} {
					w.check(t, remote(New(c)), span, last)
				}
			}
		})
	}
}

// A new host has a segment whose history lacks the former files in /ctl. All other changes in that history must still be listed.
func TestUnknownFormerFileWithholdsNoOtherChange(t *testing.T) {
	h := newHost(t, 4)
	h.write("", "/ctl/x=0")
	for i := range 5 {
		h.write("", fmt.Sprint("/a=", i))
	}
	h.write("", "/ctl/x=1")
	h.write("", "/ctl/x=2")
	h.write("", "/a=5")
	h.rotate()
	journal := New(Config{Journal: h.config().Journal, Segments: func(file string) ([]string, error) { return []string{file}, nil }})
	for path, want := range map[string]string{"/ctl": "edge 8, /ctl/x 1>2", "/**": "edge 5, /a 2>3, /a 3>4, /ctl/x 1>2, /a 4>5"} {
		var got []string
		err := journal.Changes(t.Context(), Selection{Path: path}, Span{Before: true}, func(e Entry) error {
			switch {
			case e.Edge != nil:
				got = append(got, fmt.Sprint("edge ", e.Edge.Rev))
			case e.Before == nil:
				got = append(got, e.Path+" created")
			default:
				got = append(got, fmt.Sprintf("%s %s>%s", e.Path, e.Before.Body, e.Body))
			}
			return nil
		})
		assert.Equal(t, nil, err)
		assert.Equal(t, want, strings.Join(got, ", "))
	}
}

// The history knows the former file of the second change of a transaction, which the shorter log of the segment does not.
func TestFormerFileWithinTransactionComesFromHistory(t *testing.T) {
	h := newHost(t, 10)
	h.write("", "/ctl/session/a=0")
	for i := range 15 {
		h.write("", fmt.Sprint("/a=", i))
	}
	h.write("", "/ctl/session/b=1")
	h.write("", "/a=x")
	h.write("", "/ctl/session/a=2", "/ctl/session/b=2")
	h.write("", "/a=y")
	h.restart(10)
	h.history = 2
	h.rotate()
	h.old = nil
	var got []string
	err := New(h.config()).Changes(t.Context(), Selection{Path: "/**"}, Span{Before: true}, func(e Entry) error {
		if e.Edge == nil && store.IsInCtl(e.Path) {
			got = append(got, fmt.Sprintf("%s %s>%s", e.Path, cmp.Or(e.Before, new(store.Event)).Body, e.Body))
		}
		return nil
	})
	assert.Equal(t, nil, err)
	assert.Equal(t, []string{"/ctl/session/b 1>2"}, got)
}
