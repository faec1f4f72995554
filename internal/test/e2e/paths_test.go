package e2e

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/bmizerany/assert"
	"github.com/ha/doozerd/internal/test/e2e/raw"
)

func testPaths(t *testing.T) {
	n := start(t)
	good := []string{
		"/a", "/a/b", "/A", "/9", "/-", "/.", "/..", "/...", "/a/.", "/a/..", "/../x", "/.x", "/-x",
		"/a.b-C9", "/a-b/c.d", "/0", "/my_app.yml", "/_", "/10.0.0.1:8080", "/a=b", "/~a", "/a+b", "/a%20b",
		"/a,b", "/a@b", "/ctl2", "/" + strings.Repeat("x", 4095), strings.Repeat("/x", 2048),
	}
	for _, path := range good {
		t.Run(name("good ", path), func(t *testing.T) {
			c := dial(t, n.Addr)
			assert.Equal(t, "", call(t, c, "DEL path=%q rev=-1", path))
			set := ask(t, c, "SET path=%q rev=0 value=%q", path, path)
			assert.Equal(t, int64(0), set.Err)
			got := ask(t, c, "GET path=%q", path)
			assert.Equal(t, raw.Answer{Rev: set.Rev, Value: path}, got)
			event := ask(t, c, "WAIT path=%q rev=%d", path, set.Rev)
			assert.Equal(t, path, event.Path)
			walked := ask(t, c, "WALK path=%q offset=0", path)
			assert.Equal(t, path, walked.Path)
			assert.Equal(t, "", call(t, c, "DEL path=%q rev=%d", path, set.Rev))
		})
	}
	bad := []string{
		"", "a", "a/b", "//", "/a/", "//a", "/a//b", "/ctl/a_b", "/ctl/a:b/c", "/a b", "/ ", "/a;b", "/a&b", "/*", "/a?", "/**",
		"/a\n", "\n/a", "/a\x00", "/\x00", "\x00", "/é", "/\x80", "/a\xff", "/a\\b", "/[a]",
		"/" + strings.Repeat("x", 4096), strings.Repeat("/x", 2049),
	}
	for _, path := range bad {
		t.Run(name("bad ", path), func(t *testing.T) {
			c := dial(t, n.Addr)
			before := ask(t, c, "REV").Rev
			const refused = "err=BAD_PATH"
			for request, missing := range map[string]string{
				"SET path=%q rev=-1 value=x": refused, "DEL path=%q rev=-1": refused,
				"GET path=%q": `rev=0 value=""`, "STAT path=%q": "rev=0 len=0", "GETDIR path=%q offset=0": "err=NOENT",
			} {
				want := refused
				if strings.HasPrefix(path, "/") {
					want = missing
				}
				assert.Equal(t, want, call(t, c, request, path), request)
			}
			assert.Equal(t, before, ask(t, c, "REV").Rev)
		})
	}
}

// name is a test's name for any text.
func name(prefix, text string) string {
	const long = 20
	if len(text) > long {
		return fmt.Sprintf("%s%q and on to %d bytes", prefix, text[:4], len(text))
	}
	return prefix + fmt.Sprintf("%q", text)
}

// testPathBytes tries every byte as a name.
func testPathBytes(t *testing.T) {
	const legal = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_:@+=,~%"
	c := dial(t, start(t).Addr)
	for b := range 256 {
		for _, path := range []string{string([]byte{'/', byte(b)}), string([]byte{'/', 'a', byte(b), 'b'})} {
			want := "err=BAD_PATH"
			// "/a/b" is as good as "/aab"; "//" is not.
			if strings.IndexByte(legal, byte(b)) >= 0 || path == "/a/b" {
				want = ""
			}
			assert.Equal(t, want, call(t, c, "DEL path=%q rev=-1", path), path)
		}
	}
}

// globRow is a glob and all that it matches of the files in globFiles.
type globRow struct {
	glob    string
	matches string
}

const globFiles = "/d /e/a /e/ab/c /e/axb /e/a.b /e/b /ex/y /f/e/a /x/..d"

// testGlobs asks three times what a glob matches: by WAIT for what is to happen and for what has happened, and by WALK.
func testGlobs(t *testing.T) {
	table := []globRow{
		{"/*", "/d"},
		{"/**", globFiles},
		{"/***", globFiles},
		{"/****", globFiles},
		{"/e/**", "/e/a /e/ab/c /e/axb /e/a.b /e/b"},
		{"/e/***", "/e/a /e/ab/c /e/axb /e/a.b /e/b"},
		{"/e**", "/e/a /e/ab/c /e/axb /e/a.b /e/b /ex/y"},
		{"/d**", "/d"},
		{"/e/*", "/e/a /e/axb /e/a.b /e/b"},
		{"/e/a*", "/e/a /e/axb /e/a.b"},
		{"/e/a**", "/e/a /e/ab/c /e/axb /e/a.b"},
		{"/e/a***", "/e/a /e/ab/c /e/axb /e/a.b"},
		{"/**/c", "/e/ab/c"},
		{"/**c", "/e/ab/c"},
		{"/**/a", "/e/a /f/e/a"},
		{"/**a", "/e/a /f/e/a"},
		{"/e/**/a", ""},
		{"/**/e/a", "/f/e/a"},
		{"/**/e/**", "/f/e/a"},
		{"/e**/a", "/e/a"},
		{"/e/?", "/e/a /e/b"},
		{"/e/??", ""},
		{"/e/a?b", "/e/axb /e/a.b"},
		{"/e/a?", ""},
		{"/e?a", ""},
		{"/e*a", ""},
		{"/?", "/d"},
		{"/?/?", "/e/a /e/b"},
		{"/*/*", "/e/a /e/axb /e/a.b /e/b /ex/y /x/..d"},
		{"/*/*/*", "/e/ab/c /f/e/a"},
		{"/e/a.b", "/e/a.b"},
		{"/e/a.*", "/e/a.b"},
		{"/e/*.b", "/e/a.b"},
		{"/e/*b", "/e/axb /e/a.b /e/b"},
		{"/e/*?", "/e/a /e/axb /e/a.b /e/b"},
		{"/e/?*", "/e/a /e/axb /e/a.b /e/b"},
		{"/e/a*b*", "/e/axb /e/a.b"},
		{"/x/..*", "/x/..d"},
		{"/x/.*", "/x/..d"},
		{"/x/??d", "/x/..d"},
		{"/D", ""},
		{"/E/*", ""},
		{"/", ""},
		{"/e", ""},
		{"/e/ab", ""},
		{"/e/ab/*", "/e/ab/c"},
		{"/e/ab/c", "/e/ab/c"},
		{"/nothing", ""},
	}
	files := strings.Fields(globFiles)
	n := start(t)
	c, writer := dial(t, n.Addr), dial(t, n.Addr)
	for _, g := range table {
		t.Run(name("", g.glob), func(t *testing.T) {
			var matches []string
			for _, f := range files {
				rev := ask(t, c, "REV").Rev + 1
				wait := fmt.Sprintf("tag=1 WAIT path=%q rev=%d", g.glob, rev)
				assert.Equal(t, nil, c.Send(wait))
				assert.Equal(t, raw.Answer{Tag: 2, Rev: rev - 1}, ask(t, c, "tag=2 REV"))
				assert.Equal(t, rev, ask(t, writer, "SET path=%s rev=-1", f).Rev)
				event := cancelled(t, c)
				assert.Equal(t, nil, c.Send(wait))
				assert.Equal(t, event, cancelled(t, c))
				if event.Err == 0 {
					assert.Equal(t, raw.Answer{Tag: 1, Flags: 4, Rev: rev, Path: f}, event)
					matches = append(matches, f)
				}
			}
			assert.Equal(t, g.matches, strings.Join(matches, " "))
			walked := slices.DeleteFunc(walk(t, c, g.glob), func(path string) bool { return strings.HasPrefix(path, "/ctl/") })
			slices.Sort(matches)
			slices.Sort(walked)
			assert.Equal(t, strings.Join(matches, " "), strings.Join(walked, " "))
			for _, f := range files {
				assert.Equal(t, "", call(t, c, "DEL path=%s rev=-1", f))
			}
		})
	}
}

// cancelled returns the answer to the request with tag 1, which is cancelled if it still waits.
func cancelled(t *testing.T, c *raw.Conn) raw.Answer {
	t.Helper()
	a := ask(t, c, "tag=3 CANCEL other=1")
	done, err := c.RecvAnswer()
	assert.Equal(t, nil, err)
	assert.Equal(t, raw.Answer{Tag: 3}, done)
	return a
}

// walk returns what a glob matches now.
func walk(t *testing.T, c *raw.Conn, glob string) []string {
	t.Helper()
	return list(t, c, fmt.Sprintf("WALK path=%q", glob))
}

// list repeats a request with ascending offsets until RANGE, and returns the paths of the answers.
func list(t *testing.T, c *raw.Conn, request string) (paths []string) {
	t.Helper()
	for {
		a := ask(t, c, "%s offset=%d", request, len(paths))
		if a.Err != 0 {
			assert.Equal(t, codeRange, a.Err)
			return paths
		}
		paths = append(paths, a.Path)
	}
}

const codeRange = int64(8)

func testBadGlobs(t *testing.T) {
	n := start(t)
	for _, glob := range []string{
		"", "**", "*", "a", "/w/", "//", "//*", "/a//*", "/[a]", "/ctl/a_b", "/a b", "/*/", "/**/", "/{a,b}", "/a\\*",
		"/\x00", "/*\n", "/é", "/;*", "/" + strings.Repeat("*", 4096),
	} {
		t.Run(name("", glob), func(t *testing.T) {
			c := dial(t, n.Addr)
			want := raw.Answer{Err: 127, Detail: "invalid glob pattern: " + glob}
			assert.Equal(t, want, ask(t, c, "WAIT path=%q rev=1", glob))
			assert.Equal(t, want, ask(t, c, "WALK path=%q offset=0", glob))
		})
	}
}
