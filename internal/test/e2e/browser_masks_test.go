package e2e

import (
	"fmt"
	"testing"

	"github.com/bmizerany/assert"
	"github.com/chromedp/chromedp/kb"

	"github.com/ha/doozerd/internal/test/e2e/browser"
	"github.com/ha/doozerd/internal/test/need"
)

func (s *site) panelShowsNoSecret(harmless string) {
	s.t.Helper()
	s.says(".panel .body", harmless)
	assert.T(s.t, !eval[bool](s, `document.querySelector(".panel").textContent.includes("hunter")`))
}

func TestBrowserSecretStaysWhereItWasRevealed(t *testing.T) {
	need.Slow(t)
	s := newSite(t, Options{Flags: []string{"-web-edit"}}, browser.Options{})
	s.set("/app/db.yaml", "timeout: 30s\npassword: hunter1\n")
	s.txn(`put /app/db.yaml "timeout: 45s, password: hunter2"`, "put /app/token hunter3")
	s.show("/app/db.yaml")
	s.must(s.page.Click(`[data-key="edit"]`))
	s.must(s.page.Click(`[data-key="cancel"]`))
	s.panelShowsNoSecret("45s")

	s.must(s.page.Click(`[data-key="tab-history"]`))
	s.must(s.page.Click(revertButton))
	s.must(s.page.Click("dialog .reveal"))
	s.says("dialog", "hunter1")
	s.must(s.page.Key(kb.Escape))
	s.must(s.page.Click(`[data-key="tab-value"]`))
	s.panelShowsNoSecret("45s")

	s.show("/app?history=1")
	s.must(s.page.Click("button.commit-title"))
	s.must(s.page.Click(".commit-files .reveal"))
	s.says(".commit-files", "hunter2")
	s.must(s.page.Click(".commit-files a.path"))
	s.panelShowsNoSecret("45s")

	// A click beside the dots only opens the file.
	s.show("/app")
	s.wait(`document.querySelector(".value.masked")`)
	s.script(`const text = new Range();
		text.selectNodeContents(document.querySelector(".value.masked"));
		const {right, y, height} = text.getBoundingClientRect();
		document.elementFromPoint(right + 30, y + height / 2).click()`)
	s.says(".panel", "Show the secret")
	s.showsNoSecret()
}

func TestBrowserMaskedDiffShowsWhatHasChanged(t *testing.T) {
	need.Slow(t)
	s := newSite(t, Options{Flags: []string{"-web-edit"}}, browser.Options{})
	const marks = `[...document.querySelectorAll("%s .diff mark")].map((e) => e.textContent).join(" ")`
	const yaml, json = "timeout: %s\npassword: %s\n", `{"timeout":%q,"password":%q}`
	for _, c := range []struct{ path, before, after, inHistory, inRevert string }{
		{"/a.yaml", fmt.Sprintf(yaml, "30s", "hunter1"), fmt.Sprintf(yaml, "45s", "hunter1"), "30s 45s", "45s 30s"},
		{"/a.json", fmt.Sprintf(json, "30s", "hunter1"), fmt.Sprintf(json, "45s", "hunter1"), "30s 45s", "45s 30s"},
		{"/b.yaml", fmt.Sprintf(yaml, "30s", "hunter1"), fmt.Sprintf(yaml, "30s", "hunter2"), "•••••••• ••••••••", "•••••••• ••••••••"},
		{"/b.json", fmt.Sprintf(json, "30s", "hunter1"), fmt.Sprintf(json, "45s", "hunter2"), "30s •••••••• 45s ••••••••", "45s •••••••• 30s ••••••••"},
		{"/password", "hunter1", "hunter2", "•••••••• ••••••••", "•••••••• ••••••••"},
	} {
		s.set(c.path, c.before)
		s.set(c.path, c.after)
		s.show(c.path)
		s.must(s.page.Click(`[data-key="tab-history"]`))
		s.must(s.page.Click(revertButton))
		s.wait(`document.querySelector("dialog[open]")`)
		assert.Equal(t, c.inHistory, eval[string](s, fmt.Sprintf(marks, ".panel")), c.path)
		assert.Equal(t, c.inRevert, eval[string](s, fmt.Sprintf(marks, "dialog")), c.path)
		assert.T(t, !eval[bool](s, `/hunter|\ue000/.test(document.body.innerText)`), c.path)
		s.must(s.page.Click("dialog .reveal"))
		s.says("dialog .diff", "hunter1")
	}
}
