package e2e

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/bmizerany/assert"
	"github.com/chromedp/chromedp/kb"

	"github.com/ha/doozerd/internal/test/e2e/browser"
	"github.com/ha/doozerd/internal/test/need"
)

// These tests check that only the reader changes a review. Package routes tries the same steps in random orders.

// txn makes one entry of History.
func (s *site) txn(changes ...string) {
	s.t.Helper()
	out, err := doozer(s.t, s.node, append([]string{"txn"}, changes...)...).CombinedOutput()
	assert.Equal(s.t, nil, err, string(out))
}

func TestBrowserReviewSurvivesLinksAndComparingAgain(t *testing.T) {
	s := newStagedSite(t, "-web-edit")
	s.show("/_/compare?from=" + staging + "/&to=" + prod + "/") // as a shell completes them
	s.must(s.page.Click(copyButton))
	s.must(s.page.Click(checkboxOf(prod + "/db/host")))
	s.must(s.page.Key(kb.Escape))
	s.must(s.page.Click(`.compare a[href$="/port"]`))
	s.says(".panel .body", "8081")
	s.set(prod+"/port", "hotfix")
	s.script("setTimeout(() => history.back())")
	s.says(`.compare li:has(a[href$="/port"])`, "changed since your review")

	s.set(prod+"/db/password", "hunter9")
	s.must(s.page.Click(`[data-key="outdated"]:not([hidden]) button`))
	s.says(`.compare li:has(a[href$="/password"])`, "changed since your review")
	s.showsNoSecret()
	s.must(s.page.Click(copyButton))
	s.says("dialog h2", "Copy 2 files?")
	s.must(s.page.Click(checkboxOf(prod + "/port")))
	assert.Equal(t, "Copied.", s.confirm())
	assert.Equal(t, "8081 prod-db hunter9 on", s.values(prod, "port db/host db/password feature"))
}

func TestBrowserSecondConflictNeedsANewDecision(t *testing.T) {
	need.Slow(t)
	s := newSite(t, Options{Flags: []string{"-web-edit"}}, browser.Options{})
	const saveMine = `[data-key="save-mine"]`
	s.set("/a", "one\ntwo")
	s.show("/a")
	s.must(s.page.Click(`[data-key="edit"]`))
	s.must(s.page.Type("textarea", "!"))
	s.set("/a", "ONE\ntwo")
	s.says(saveMine, "Save both")
	s.script(fmt.Sprintf("window.pressed = document.querySelector(%q)", saveMine))
	s.set("/a", "ONE\nsecond")
	s.says(`[data-key="theirs"] .added`, "second")
	assert.T(t, !s.offers(saveMine) && !eval[bool](s, "pressed.isConnected"))
	s.inspect("second-conflict")
	s.must(s.page.Click(`[data-key="accept-rival"]`))
	s.says(`[data-key="mine"] .removed`, "ONE")
	s.must(s.page.Click(saveMine))
	s.says("#note", "Saved.")
	assert.Equal(t, "one\ntwo!", ask(t, s.conn, "GET path=/a").Value)
}

func TestBrowserUndoKeepsARotatedPassword(t *testing.T) {
	need.Slow(t)
	for name, others := range map[string]int{"with checkboxes": 0, "more than the page lists": 210} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t, Options{Flags: []string{"-web-edit"}}, browser.Options{})
			s.txn("put /app/limit old", "put /app/password leaked")
			release := []string{"put /app/limit new", "put /app/password released"}
			for i := range others {
				release = append(release, fmt.Sprintf("put /app/f%d new", i))
			}
			s.txn(release...)
			first := ask(t, s.conn, "GET path=/app/limit").Rev
			s.set("/app/password", "rotated")
			s.show("/app?history=1")
			s.must(s.page.Click(fmt.Sprintf(`.commit[data-key="%d"] [data-key="undo"]`, first)))
			s.says("dialog li", "changed again since")
			assert.Equal(t, "Undone.", s.confirm())
			assert.Equal(t, "old rotated -", s.values("/app", "limit password f7"))
		})
	}
}

func TestBrowserSuggestedUndoLeavesLaterFiles(t *testing.T) {
	need.Slow(t)
	for name, c := range map[string]struct{ page, stem, outside string }{
		"files":                 {"/app", "/app/", "/app/same"},
		"part of a transaction": {"/app", "/app/", "/elsewhere"},
		"keys":                  {"/etcd/kv/app:*", "/etcd/kv/app:", "/etcd/kv/app:same"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t, Options{}, browser.Options{})
			s.txn("put "+c.stem+"limit old", "put "+c.outside+" 1")
			s.txn("put "+c.outside+" 1", "put "+c.stem+"limit new", "put "+c.stem+"flag on")
			s.set(c.stem+"before", "theirs")
			s.show(c.page + "?history=1")
			s.wait(`document.querySelectorAll('[data-key="explain"]').length === 3`)
			s.script(`document.querySelectorAll('[data-key="explain"]')[1].click()`)
			s.says("dialog .command", "..")
			s.set(c.stem+"after", "theirs")
			sh := exec.CommandContext(t.Context(), "sh", "-c", eval[string](s, `document.querySelector("dialog .command code").textContent`))
			sh.Env = append(Environ(), "PATH="+filepath.Dir(bins.Doozer))
			out, err := sh.CombinedOutput()
			assert.Equal(t, nil, err, sh.Args, string(out))
			var values []string
			for _, name := range []string{"limit", "flag", "before", "after"} {
				values = append(values, ask(t, s.conn, "GET path=%s", c.stem+name).Value)
			}
			assert.Equal(t, "old,,theirs,theirs", strings.Join(values, ","))
		})
	}
}

func TestBrowserPhoneSaysThatTheListOfACopyScrolls(t *testing.T) {
	need.Slow(t)
	s := newStagedSite(t, "-web-edit")
	s.fill(staging+"/zones", 20, "eu")
	s.page = s.open(s.node.Web, phoneSize)
	s.show(compareStage)
	s.must(s.page.Click(copyButton))
	const hint = `getComputedStyle(document.querySelector(".names"), "::after").content`
	s.wait(`/Scroll for \d+ more files/.test(` + hint + `)`)
	s.script(`document.querySelector(".names").scrollTop = 1e6`)
	s.wait(hint + ` === "none"`)
}
