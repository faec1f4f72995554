package e2e

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/bmizerany/assert"
	"github.com/ha/doozerd/internal/test/e2e/browser"
	"github.com/ha/doozerd/internal/test/need"
)

// axeFile is what make deps gets.
const axeFile = "../../../bin/axe/axe.min.js"

// TestBrowserAxe lets axe-core look for what keeps people from reading or using a page: low contrast, controls without a name, and so on.
func TestBrowserAxe(t *testing.T) {
	need.Slow(t)
	needBrowser(t)
	axe, err := os.ReadFile(axeFile)
	if err != nil {
		need.Missing(t, "axe-core, which make deps downloads: "+err.Error())
	}
	s := newDurableSite(t)
	for path, value := range map[string]string{"/app/config": `{"port":8080}`, "/app/db/host": "10.0.0.5", "/motd": "Hello.\nGood bye.\n", "/key": "\x00\xff"} {
		s.set(path, value)
	}
	locked := startWith(t, Options{Flags: []string{"-w", "127.0.0.1:0"}, Env: []string{"DOOZER_RWSECRET=w", "DOOZER_ROSECRET=r"}})
	for size, look := range map[string]browser.Options{"desktop": {}, "phone": {Width: 390, Height: 780, Phone: true}} {
		open, closed := s.open(s.node.Web, look), s.open(locked.Web, look)
		for _, page := range []struct {
			name  string
			in    *browser.Page
			path  string
			click string // the element to click on, if any
			then  string // an element that is there when the page is complete
		}{
			{"tree", open, "/", "", ".sizer .row"},
			{"file", open, "/app/config", "", ".panel .body"},
			{"editor", open, "/motd", `[data-key="edit"]`, "textarea"},
			{"history", open, "/?history", ".commit-title", ".commit .what"},
			{"status", open, "/_/cluster", "", `td[data-title="Fsync"]`},
			{"locks", open, "/_/locks", "", ".locks h2"},
			{"sign-in", closed, "/", "", ".signin"},
		} {
			s.page = page.in
			s.must(errors.Join(s.page.Darken(false), s.page.Go(page.path)))
			if page.click != "" {
				s.must(s.page.Click(page.click))
			}
			s.wait(fmt.Sprintf(`document.querySelector(%q)`, page.then))
			eval[bool](s, string(axe)+"; true")
			faults := s.faults("")
			assert.Equal(t, []string{}, faults, page.name, size, faults)
			s.must(s.page.Darken(true))
			assert.Equal(t, []string{}, s.faults("color-contrast"), page.name, size, "dark")
			eval[bool](s, `(document.body.append(document.createElement("input")), true)`)
			assert.T(t, len(s.faults("label")) > 0, page.name, size, "axe-core does not notice an input without a label")
		}
		closed.Errors() // the status of the page is 401
	}
}

// faults returns what axe-core finds by one of its rules, or by all. It first finishes the animations, because the
// colors of a changed row would depend on the moment.
func (s *site) faults(rule string) []string {
	s.t.Helper()
	eval[bool](s, `(document.getAnimations().forEach((a) => a.finish()), true)`)
	return eval[[]string](s, fmt.Sprintf(`axe.run({resultTypes: ["violations"], ...(%q && {runOnly: [%[1]q]})}).then((r) => r.violations.flatMap((v) =>
		v.nodes.map((n) => v.id + ": " + n.target.join(" ") + ": " + n.failureSummary)))`, rule))
}

// newDurableSite starts a node whose writes wait for its disk.
func newDurableSite(t *testing.T) *site {
	t.Helper()
	addr, file := freeAddr(t), filepath.Join(t.TempDir(), "journal")
	timeout := fmt.Sprint(Patience.Seconds()) // the first write waits until the journal has started
	s := newSite(t, Options{Flags: []string{"-l", addr, "-a", addr, "-web-edit", "-durable", "-recover", file, "-write-timeout", timeout}}, browser.Options{})
	journal := doozer(t, s.node, "journal", file)
	s.must(journal.Start())
	t.Cleanup(func() {
		_ = journal.Process.Kill()
		_ = journal.Wait()
	})
	return s
}
