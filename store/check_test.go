package store

import (
	"strings"
	"testing"

	"github.com/bmizerany/assert"
)

// TestCheckFinds breaks each invariant that Check checks.
func TestCheckFinds(t *testing.T) {
	for _, test := range []struct {
		want    string
		breakIt func(s *Store)
	}{
		{"counts 3 entries", func(s *Store) { root(s).entryCount++ }},
		{"and 9 files", func(s *Store) { root(s).fileCount++ }},
		{"an empty directory", func(s *Store) { root(s).get("d").sub = emptyNode() }},
		{"is not a directory", func(s *Store) { root(s).get("d").rev = 1 }},
		{"of rev 99", func(s *Store) { root(s).get("f").rev = 99 }},
		{"of rev 0", func(s *Store) { root(s).get("f").rev = 0 }},
		{"bad path", func(s *Store) { root(s).names = packNames("d", "|") }},
		{`"a" follows "d"`, func(s *Store) { root(s).names = packNames("d", "a") }},
		{"1 names", func(s *Store) { root(s).names = packNames("d") }},
		{"a root with one child", func(s *Store) { n := *root(s); *root(s) = *newParent(packNames(""), []*node{&n}) }},
		{"more than 32", func(s *Store) { *root(s) = *tooLarge() }},
		{"different depths", func(s *Store) {
			n := *root(s)
			deep := newParent(packNames(""), []*node{&n})
			*root(s) = *newParent(packNames("", "z"), []*node{&n, deep})
		}},
		{"no items or children", func(s *Store) { n := *root(s); *root(s) = *newParent(packNames("", "z"), []*node{&n, emptyNode()}) }},
		{"the first child begins at", func(s *Store) { n := *root(s); *root(s) = *newParent(packNames("a", "b"), []*node{&n, &n}) }},
		{"begins at", func(s *Store) { n := *root(s); *root(s) = *newParent(packNames("", "a"), []*node{&n, &n}) }},
		{"in a node from", func(s *Store) { n := *root(s); *root(s) = *newParent(packNames("", "z"), []*node{&n, &n}) }},

		{"not in its place in the ring", func(s *Store) { s.history().slot(8).Store(nil) }},
		{"not in its place in the ring", func(s *Store) { s.history().slot(8).Load().event.Rev = 7 }},
		{"2 versions from before the history", func(s *Store) { s.history().slot(8).Load().first = true }},
		{"no event", func(s *Store) { s.history().slot(8).Load().event = Event{} }},
		{"an event without a rev", func(s *Store) { s.history().slot(8).Load().event.Rev = 0 }},
		{"set of /f", func(s *Store) { s.history().slot(8).Load().event.Body = []byte("other") }},
		{"delete of /f", func(s *Store) { s.history().slot(8).Load().event.Op = Del }},
		{"failure", func(s *Store) { s.history().slot(8).Load().event.Err = ErrIsDir }},

		{"the count is", func(s *Store) { s.waits.count++ }},
		{"future wait 0 has index 1", func(s *Store) { s.waits.future[0].index = 1 }},
		{"future wait for rev 8", func(s *Store) { s.waits.future[0].rev = 8 }},
		{"out of order", func(s *Store) { s.waits.future[0].rev = 50 }},
		{"is not at its index", func(s *Store) { s.waits.groups["/g/*"].index = 1 }},
		{"has no waits", func(s *Store) { s.waits.groups["/g/*"].waiters = nil }},
		{"wait 0, for /g/*", func(s *Store) { s.waits.groups["/g/*"].waiters[0].index = 1 }},
		{"wait 0, for /g/*", func(s *Store) { s.waits.groups["/g/*"].waiters[0].rev = 10 }},
		{"in the index", func(s *Store) { s.waits.index.children = nil }},
		{"is superfluous", func(s *Store) { s.waits.index.children[0].parent = nil }},
		{"is superfluous", func(s *Store) { s.waits.index.nodeFor("/z") }},
		{"is at radix node", func(s *Store) { s.waits.groups["/g/*"].node.prefix = "g" }},
		{"children out of order", func(s *Store) { s.waits.index.children[0].children[1].prefix = "a" }},
	} {
		s := newStoreToBreak(t)
		assert.Equal(t, nil, s.Check())
		test.breakIt(s)
		err := s.Check()
		assert.T(t, err != nil && strings.Contains(err.Error(), test.want), test.want, err)
	}
}

// newStoreToBreak returns a store at rev 8, with waits, whose root has entries d and f.
func newStoreToBreak(t *testing.T) *Store {
	s := New(3)
	for _, path := range strings.Fields("/d/a /d/b /d/c /d/d /d/e /d/f /d/g /f") {
		set(s, path, Clobber, path)
	}
	nothing := func(Event, error) {}
	wait(t, s, "/g/*", 9, nothing)
	wait(t, s, "/h/*", 9, nothing)
	wait(t, s, "/g/*", 20, nothing)
	wait(t, s, "/g/*", 30, nothing)
	return s
}

func root(s *Store) *node { return s.Snapshot().root.sub }

// tooLarge returns a node with one item too many.
func tooLarge() *node {
	n := emptyNode()
	for i := range fanout + 1 {
		n = n.edited(0, fileName(i), func(*entry) *entry { return &entry{rev: 1} }, new(int64))
	}
	return n
}
