package web

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/store"
)

// A mirror is a page that shows the whole tree. It applies frames, and reloads what they
// tell it to reload.
type mirror struct {
	t    *testing.T
	rev  int64
	rows map[[2]string]string // by directory and name
}

func mirrorOf(t *testing.T, s *store.Snapshot) *mirror {
	m := &mirror{t: t, rev: s.Rev(), rows: make(map[[2]string]string)}
	m.load(s, "/", true)
	return m
}

// load loads a directory, and with deep all directories below it.
func (m *mirror) load(s *store.Snapshot, dir string, deep bool) {
	for _, name := range entries(s, dir) {
		p := join(dir, name)
		row := rowAt(s, p, name)
		m.rows[[2]string{dir, name}] = fmt.Sprint(*row)
		if deep && row.Dir {
			m.load(s, p, true)
		}
	}
}

func (m *mirror) apply(f *frame, now *store.Snapshot) {
	assert.Equal(m.t, m.rev, f.From)
	m.rev = f.To
	if f.All {
		*m = *mirrorOf(m.t, now)
		return
	}
	for _, d := range f.Dirs {
		assert.Equal(m.t, len(entries(now, d.Path)), d.Count)
		maps.DeleteFunc(m.rows, func(at [2]string, _ string) bool { return at[0] == d.Path })
		m.load(now, d.Path, false)
	}
	for _, r := range f.Rows {
		at := [2]string{r.Dir, r.Name}
		_, was := m.rows[at]
		assert.Equal(m.t, was, r.Was, r)
		if delete(m.rows, at); r.Now != nil {
			m.rows[at] = fmt.Sprint(*r.Now)
		}
	}
}

// A page that applies all frames has the same tree as the store.
func TestFramesReproduceTree(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	names := []string{"a", "b", "c", ".", ".."}
	for range 4 {
		s := store.New(5000)
		p := historyOf(s)
		m := mirrorOf(t, emptyTree)
		for range 12 {
			size := []int{1, 3, 30, 600}[r.IntN(4)]
			for range size {
				path := ""
				for range 1 + r.IntN(3) {
					path += "/" + names[r.IntN(len(names))] + strings.Repeat("x", r.IntN(2)) + fmt.Sprint(r.IntN(size))
				}
				mutation := store.Mutation{Op: store.Op(1 + r.IntN(2)), Path: path, Guard: store.Clobber}
				if mutation.Op == store.Set {
					mutation.Body = []byte(fmt.Sprint(r.IntN(3)))
				}
				s.Apply(mutation.Append(nil))
			}
			f := p.frameBetween(m.rev, s.Snapshot())
			m.apply(f, s.Snapshot())
			assert.Equal(t, mirrorOf(t, s.Snapshot()).rows, m.rows)
		}
	}
}

func TestFrameKinds(t *testing.T) {
	tr := newTree(t, 5000)
	p := historyOf(tr.store)
	tr.set("/a/b", "1")
	f := p.frameBetween(0, tr.store.Snapshot())
	assert.Equal(t, 2, len(f.Rows))
	for i := range maxOwnFrameFiles + 1 { // a page that is behind loads only what it shows
		tr.set(fmt.Sprintf("/a/f%d", i), "x")
	}
	f = p.frameBetween(1, tr.store.Snapshot())
	assert.Equal(t, 0, len(f.Rows))
	assert.Equal(t, 2, len(f.Dirs)) // /a, and /, which shows the number of entries of /a
	for i := range MaxFrameFiles + 1 {
		tr.set(fmt.Sprintf("/d%d/x", i), "x")
	}
	assert.T(t, p.frameBetween(1, tr.store.Snapshot()).All)
	c := changes{to: tr.store.Snapshot(), paths: make(map[string]bool)}
	for i := range maxChangedFiles + 1 {
		c.add([]store.Event{{Path: fmt.Sprint("/", i)}})
	}
	assert.Equal(t, maxChangedFiles, len(c.paths))
	assert.T(t, newFrame(emptyTree, c.to, c.paths, MaxFrameFiles).All)
	short := newTree(t, 3, slices.Repeat([]string{"/a", "x"}, 9)...)
	assert.T(t, historyOf(short.store).frameBetween(2, short.store.Snapshot()).All)
}

// entries returns the names in a directory, or none if it does not exist.
func entries(tree *store.Snapshot, dir string) (names []string) {
	for i := 0; ; i++ {
		name, err := tree.Entry(dir, i)
		if err != nil {
			return names
		}
		names = append(names, name)
	}
}
