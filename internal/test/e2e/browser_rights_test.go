package e2e

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/bmizerany/assert"
	"github.com/chromedp/chromedp/kb"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/test/e2e/browser"
	"github.com/ha/doozerd/internal/test/need"
)

// run runs doozer with a secret or token, and returns its output.
func (s *site) run(secret string, args ...string) string {
	s.t.Helper()
	out, err := doozer(s.t, s.node, append([]string{"-a", s.node.Addr + "&sk=" + secret}, args...)...).Output()
	s.must(err)
	return strings.TrimSpace(string(out))
}

func (s *site) signIn(token, path string) {
	s.t.Helper()
	s.must(s.page.Go(path))
	s.must(s.page.Type("#secret", token))
	s.must(s.page.Key(kb.Enter))
	s.wait(`document.querySelector("#state.live")`)
	s.page.Errors() // status 401
}

func (s *site) offers(selector string) bool {
	return eval[bool](s, fmt.Sprintf(`Boolean(document.querySelector(%q)?.checkVisibility())`, selector))
}

// TestBrowserUser checks what a team sees: its name, only the buttons that work for it, authors, and no passwords.
func TestBrowserUser(t *testing.T) {
	need.Slow(t)
	journal := filepath.Join(t.TempDir(), "journal")
	flags := []string{"-web-edit", "-hist", "20", "-journal", journal}
	s := newSite(t, Options{Flags: flags, Env: []string{"DOOZER_RWSECRET=write", "DOOZER_ROSECRET=read"}}, browser.Options{})
	eventually(t, "the journal has begun", func() bool { return strings.Contains(s.node.Stderr(), "begins with rev") })
	token := s.run("write", "grant", "billing-and-invoices", "-write", "/billing", "-read", "/shared")
	platform := s.run("write", "grant", "platform", "-write", "/shared", "-write", "/busy")
	s.run(platform, "put", "/shared/region", "eu")
	c, err := client.DialURI(t.Context(), "doozer:?ca="+s.node.Addr+"&sk="+platform, "", client.Config{})
	s.must(err)
	defer c.Close()
	for range 30 { // so that only the journal has that change
		_, err = c.Set(t.Context(), "/busy/n", client.Clobber, nil)
		s.must(err)
	}
	session, err := c.OpenSession(t.Context(), client.SessionConfig{Owner: "deploy"})
	s.must(err)
	_, err = session.Lock(t.Context(), "/shared/lock")
	s.must(err)

	s.signIn(token, "/")
	s.says("#who", "billing-and-invoices")
	s.wait(rowOf("/shared/region") + `.querySelector(".author").textContent === "platform"`)
	s.run(token, "put", "/billing/db", "postgres://billing:hunter2@db/billing")
	s.show("/billing/db")
	s.wait(rowOf("/billing/db") + `.querySelector(".changed").textContent !== ""`)
	s.run("write", "put", "/billing/db", "postgres://billing:hunter3@db/billing")
	s.wait(rowOf("/billing/db") + `.querySelector(".author").textContent === "admin"`)
	s.says(".panel .body", "postgres://billing:••••••••@db/billing")
	assert.T(t, s.offers(`[data-key="edit"]`) && s.offers("#delete-dir"))
	s.must(s.page.Click(`[data-key="tab-history"]`))
	s.wait(`document.querySelector(".version .mask")`)
	assert.Equal(t, false, eval[bool](s, `document.body.innerText.includes("hunter")`))
	s.must(s.page.Click(`[data-key="tab-value"]`))
	s.must(s.page.Click(".value-tab .mask"))
	s.says(".panel .body", "hunter3")

	s.show("/shared/region")
	s.says(".panel .read-only", "may only read")
	assert.T(t, !s.offers(`[data-key="edit"]`) && !s.offers("#new-file") && !s.offers("#delete-dir"))
	s.show("/_/locks")
	s.says(`[data-key="lock"] td.user`, "platform")
	s.show("/busy/n")
	s.says("#banner", "user billing-and-invoices has no right to read /busy/n")
	s.page.Errors() // status 403

	s.wait(rowOf("/shared"))
	s.run("write", "revoke", "billing-and-invoices", "-read", "/shared")
	s.wait(`document.querySelector("#state.live") && !` + rowOf("/shared") + ` && ` + rowOf("/billing"))

	s.page = s.open(s.node.Web, browser.Options{Width: 320, Height: 640, Phone: true})
	s.signIn(token, "/")
	assert.Equal(t, 320, eval[int](s, `document.documentElement.scrollWidth`))
	assert.T(t, s.offers("#who") && s.offers(".signout button") && eval[int](s, `document.querySelector(".top").offsetHeight`) < 100)
}
