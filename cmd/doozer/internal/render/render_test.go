package render

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/cmd/doozer/internal/paths"
	"github.com/ha/doozerd/internal/test/testnode"
	"github.com/ha/doozerd/peer"
	"github.com/ha/doozerd/store"
)

// A template for all files does not read them again for each change in /ctl, where the servers write each second.
func TestRenderIgnoresOtherChanges(t *testing.T) {
	_, addr := testnode.Start(t, peer.Config{})
	cl, err := client.Dial(context.Background(), addr)
	assert.Equal(t, nil, err)
	defer cl.Close()
	set := func(path string) int64 {
		rev, err := cl.Set(context.Background(), path, client.Clobber, nil)
		assert.Equal(t, nil, err)
		return rev
	}

	r := &Renderer{client: cl}
	r.glob, r.has, _ = paths.Subtree("/")
	before := set("/a") // what was rendered
	set("/ctl/x")
	ctx, cancel := context.WithTimeout(context.Background(), 100*time.Millisecond)
	defer cancel()
	assert.NotEqual(t, nil, r.waitForChange(ctx, before, false)) // until ctx ended
	set("/b")
	assert.Equal(t, nil, r.waitForChange(context.Background(), before, false))
}

// The functions of a template search the sources. They must find what a look at each file finds.
func TestSearchOfSources(t *testing.T) {
	all := strings.Fields("/a/b/c /a/b/d/e /a/b-x /a/bb /a/c /a-b /ab/c /b /ctl/x")
	assert.T(t, slices.IsSortedFunc(all, store.ComparePaths))
	var s sources
	for _, path := range all {
		s = append(s, client.Event{Path: path, Body: []byte(path)})
	}
	names := func(found []source) string {
		var text []string
		for _, f := range found {
			text = append(text, f.Path)
		}
		return strings.Join(text, " ")
	}
	for arg, want := range map[string]string{
		"/": strings.Join(all[:8], " "), "/a/b": "/a/b/c /a/b/d/e", "a/b/": "/a/b/c /a/b/d/e", "/a/bb": "/a/bb", "/a/ba": "", "/z": "",
		"/a/b*": "/a/b-x /a/bb", "/a**": strings.Join(all[:7], " "), "/*/c": "/a/c /ab/c", "/a/?": "/a/c",
	} {
		found, err := s.files(arg)
		assert.Equal(t, []any{want, nil}, []any{names(found), err}, arg)
	}
	for dir, want := range map[string]string{"/": "/a-b /b", "a": "/a/b-x /a/bb /a/c", "/a/b/": "/a/b/c", "/b": "", "/z": ""} {
		assert.Equal(t, want, names(s.in(dir)), dir)
	}
	for _, path := range all {
		body, err := s.get(path, nil)
		assert.Equal(t, []any{path, nil}, []any{body, err})
	}
	for _, path := range []string{"/a", "/a/ba", "/z"} {
		_, err := s.get(path, nil)
		assert.NotEqual(t, nil, err, path)
	}
}
