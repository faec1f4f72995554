package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/test/e2e/browser"
	"github.com/ha/doozerd/internal/test/need"
)

// These tests check that a page says only what it knows.

func TestBrowserClaimsNothingOfAFrozenNode(t *testing.T) {
	need.Slow(t)
	s := newSite(t, Options{}, browser.Options{})
	s.show("/_/cluster")
	s.says(".health h2", "All is well")
	s.must(s.page.Click(`.tab[data-page="tree"]`))
	s.must(syscall.Kill(s.node.PID(), syscall.SIGSTOP))
	defer syscall.Kill(s.node.PID(), syscall.SIGCONT)
	s.says("#state", "no answer")
	s.says("#banner", "No answer since")
	s.must(s.page.Click(`.tab[data-page="cluster"]`))
	s.says(".health h2", "No answer")
	assert.T(t, eval[bool](s, `!/All is well|may fail/.test(document.body.innerText)`))
	s.must(syscall.Kill(s.node.PID(), syscall.SIGCONT))
	s.says(".health h2", "All is well")
	s.arrived()
	expected(t, s.page)
}

func TestBrowserNamesTheLastOfManyChanges(t *testing.T) {
	need.Slow(t)
	s := newSite(t, Options{}, browser.Options{})
	s.set("/older", "")
	s.must(s.page.BeforeScripts(`Object.defineProperty(document, "hidden", {value: true, configurable: true})`))
	s.must(s.page.Go("/"))
	var requests []string
	for i := range 100 { // more than a frame names
		requests = append(requests, fmt.Sprintf("SET path=/many/%d rev=-1 value=x", i))
	}
	s.many(requests)
	s.set("/many/last", "")
	s.script(`delete document.hidden; document.dispatchEvent(new Event("visibilitychange"))`)
	s.says("#banner .last", "/many/last")
}

func TestBrowserOffersNoFileInThePlaceOfAService(t *testing.T) {
	need.Slow(t)
	s := newSite(t, Options{Flags: []string{"-web-edit"}}, browser.Options{})
	healthy := filepath.Join(t.TempDir(), "healthy")
	keepRunning(t, doozer(t, s.node, "hold", "-check", "test -e "+healthy, "-interval", "100ms", "/service/web/a", "sleep", "1000"))
	c, err := client.Dial(t.Context(), s.node.Addr)
	s.must(err)
	defer c.Close()
	owner := "failing: check of hold /service/web/b on h2, pid 9, since " + time.Now().UTC().Format(time.RFC3339)
	_, err = c.OpenSession(t.Context(), client.SessionConfig{TTL: time.Minute, Owner: owner})
	s.must(err)
	s.show("/_/locks")
	s.says(`[data-key="vacant"]`, "b on h2: check fails by a timeout or a signal")
	s.says(`[data-key="vacant"]`, "check fails with status 1")
	s.must(s.page.Click(`[data-key="vacant"] a`))
	s.says(`[data-key="awaited"]`, "will register here")
	assert.T(t, !s.offers(`[data-key="create"]`))

	s.set("/service/web", "in the way")
	s.must(os.WriteFile(healthy, nil, 0o600))
	s.must(s.page.Click("#banner .failures"))
	s.says(`[data-key="vacant"]`, "cannot register")
	s.page.Errors() // status 404
}

func TestBrowserLocksAreNeverOfThePast(t *testing.T) {
	need.Slow(t)
	s := newSite(t, Options{}, browser.Options{})
	rev := s.set("/a", "old")
	s.set("/a", "new")
	s.show(fmt.Sprint("/?rev=", rev))
	s.must(s.page.Click(`.tab[data-page="locks"]`))
	s.arrived()
	assert.T(t, eval[bool](s, `!document.body.matches(".past")`))
	s.must(s.page.Click(`.tab[data-page="tree"]`))
	s.wait(`document.querySelector("#state.past")`)
}

func TestBrowserOpensTheHistoryOfADeletedPrefix(t *testing.T) {
	need.Slow(t)
	s := newSite(t, Options{Flags: []string{"-web-edit"}}, browser.Options{})
	s.set("/etcd/kv/:app:a%20b", "1")
	s.show("/etcd/kv/:app:a%2520b")
	s.must(s.page.Click(`[data-key="delete"]`))
	s.says("dialog .path", "/app/a b")
	s.must(s.page.Click(`[data-key="confirm"]`))
	s.says("#note", "Deleted.")
	s.show("/etcd/kv/:app:*")
	s.says(".commit", "a b")
}
