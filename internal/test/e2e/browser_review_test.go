package e2e

import (
	"fmt"
	"strings"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/test/e2e/browser"
	"github.com/ha/doozerd/internal/test/need"
)

// review replaces the text of a file in the editor, and clicks Save before the form has shown any warning.
func (s *site) review(path, before, after string) {
	s.t.Helper()
	s.set(path, before)
	s.show(path)
	s.must(s.page.Click(`[data-key="edit"]`))
	s.wait(`window.area = document.querySelector("textarea")`)
	eval[bool](s, fmt.Sprintf(`(area.value = %q, area.dispatchEvent(new Event("input")), area.form.requestSubmit(), true)`, after))
}

func TestBrowserReviewHidesNoChange(t *testing.T) {
	need.Slow(t)
	s := newSite(t, Options{Flags: []string{"-web-edit"}}, browser.Options{})
	long := strings.Repeat("same\n", 5000)
	for _, c := range []struct{ path, before, after, want string }{
		{"/far", "a\n" + long + "b", "c\n" + long + "d", "4994 equal lines"},
		{"/all", long, strings.ToUpper(long), "cannot be shown, because more than 4,000 lines differ"},
		{"/word", "db1", "db2\u200b", "db2‹U+200B›"},
		{"/line", "a\n", "a\nb\u200b\n", "b‹U+200B›"},
		{"/tab.yaml", "a: 1", "a:\n\tb: 1", "not valid YAML: line 2"},
		{"/a.toml", "a = 1", "a = one", "not valid TOML: line 1"},
	} {
		s.review(c.path, c.before, c.after)
		s.says("dialog", c.want)
		s.must(s.page.Click(`[data-key="confirm"]`))
		s.wait(`!area.isConnected`)
		assert.Equal(t, c.after, ask(t, s.conn, "GET path=%s", c.path).Value)
	}

	s.review("/a.yml", "db:\n  host: a\n  user: b\n  port: 1\n", "db:\n  host: a\n  user: b\n port: 2\n")
	s.says("dialog .doubt", "This is not valid YAML: line 4")
	s.inspect("yaml")
	s.must(s.page.Click("dialog .to-line"))
	s.wait(`document.activeElement === area && area.value.slice(area.selectionStart, area.selectionEnd) === " port: 2"`)
	s.says("form .doubt", "line 4")
	s.must(s.page.Type("textarea", "  port: 2"))
	s.wait(`document.querySelector("form .doubt").hidden`)
}

func TestBrowserSaysWhyAFileHasNoEdit(t *testing.T) {
	need.Slow(t)
	s := newSite(t, Options{Flags: []string{"-web-edit"}}, phoneSize)
	for why, value := range map[string]string{
		"CRLF": "a\r\n", "U+200B in line 2": "a\nb\u200b", "256 KiB": strings.Repeat("line\n", 60000), "not text": "\xff",
	} {
		rev := s.set("/a", value)
		s.show("/a")
		s.says(".no-edit", why)
		s.says(".no-edit", fmt.Sprintf("doozer -a '%s' set /a %d FILE", s.node.Addr, rev))
	}
	s.inspect("no-edit")
}
