package e2e

import (
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/bmizerany/assert"
	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/test/e2e/browser"
	"github.com/ha/doozerd/internal/test/need"
)

// says waits until an element is visible, and its text has a part. The innerText of a hidden element has all its text, too.
func (s *site) says(selector, part string) {
	s.t.Helper()
	s.wait(fmt.Sprintf(`document.querySelector(%[1]q).checkVisibility() && document.querySelector(%[1]q).innerText.includes(%[2]q)`, selector, part))
}

func (s *site) hasLabels(want string) {
	s.t.Helper()
	s.wait(fmt.Sprintf(`[...document.querySelectorAll(".sizer .label")].map((e) => e.textContent).join() === %q`, want))
}

// TestBrowserEtcdKeys checks that keys form a live tree under their real names, and that search finds them.
func TestBrowserEtcdKeys(t *testing.T) {
	need.Slow(t)
	s := newSite(t, Options{}, browser.Options{})
	const leader = "/etcd/kv/:service:pg:leader"
	s.set(leader, "pg1")
	s.set("/etcd/kv/:service:pg:members:pg%201", "up")
	s.show("/etcd/kv")
	s.hasLabels("/service,pg,leader,members,pg 1")
	s.set(leader, "pg2")
	s.wait(rowOf(leader) + `.innerText.includes("pg2")`)
	s.set("/etcd/kv/:service:web:a", "new")
	s.del("/etcd/kv/:service:pg:members:pg%201")
	s.hasLabels("/service,pg,leader,web")
	s.must(s.page.Type("#search", "/service/pg/leader"))
	s.says(".found li", "/service/pg/leader")
	s.must(s.page.Click(".found li a"))
	s.says(".panel h2", "/service/pg/leader")
	s.says(".panel .body", "pg2")
	s.show("/etcd/kv/:service:web:*")
	s.hasLabels("a")
}

// TestBrowserMasksAndUndo checks that a secret stays off the screen until it is clicked, also in the dialog of undo.
func TestBrowserMasksAndUndo(t *testing.T) {
	need.Slow(t)
	s := newSite(t, Options{Flags: []string{"-web-edit"}}, browser.Options{})
	isHidden := func() {
		t.Helper()
		assert.Equal(t, false, eval[bool](s, `document.body.innerText.includes("hunter")`))
	}
	s.set("/app/port", "8080")
	good := s.set("/app/db_password", "hunter2")
	s.set("/app/db_password", "hunter3")
	s.set("/app/port", "1")
	s.show("/app/db_password")
	s.wait(`document.querySelector(".panel .mask")`)
	isHidden()
	s.must(s.page.Click(`[data-key="tab-history"]`))
	s.wait(`document.querySelector(".version .reveal")`)
	isHidden()
	s.must(s.page.Click(".version .reveal"))
	s.says(".panel", "hunter3")
	s.show("/app")
	s.must(s.page.Click(".value.masked"))
	s.says(".panel .body", "hunter3")

	s.show(fmt.Sprint("/app?rev=", good))
	s.must(s.page.Click("#undo-dir"))
	s.says("dialog", "Put 2 files back?")
	isHidden()
	s.set("/app/port", "2")
	s.must(s.page.Click(`[data-key="confirm"]`))
	s.says("dialog", "/app/port has changed since your review")
	assert.Equal(t, "2", ask(t, s.conn, "GET path=/app/port").Value)
	s.page.Errors() // the status 409
	s.must(s.page.Click(checkboxOf("/app/port")))
	s.must(s.page.Click(`[data-key="confirm"]`))
	s.wait(`document.querySelector("#state.live") && ` + rowOf("/app/port") + `.innerText.includes("8080")`)
}

func TestBrowserLocksPage(t *testing.T) {
	s := newSite(t, Options{}, browser.Options{})
	c, err := client.Dial(t.Context(), s.node.Addr)
	s.must(err)
	defer c.Close()
	holder, err := c.OpenSession(t.Context(), client.SessionConfig{TTL: time.Minute, Owner: "first"})
	s.must(err)
	waiter, err := c.OpenSession(t.Context(), client.SessionConfig{TTL: time.Minute, Owner: "second"})
	s.must(err)
	lock, err := holder.Lock(t.Context(), "/lock/a")
	s.must(err)
	_, err = holder.Set(t.Context(), "/service/web/1", client.Clobber, []byte("10.0.0.7:80"))
	s.must(err)
	locked := make(chan error, 1)
	go func() {
		_, err := waiter.Lock(t.Context(), "/lock/a")
		locked <- err
	}()
	s.show("/_/locks")
	s.says(`[data-key="lock"] td.holder`, "first")
	s.says(`[data-key="lock"] td.waiters`, "second")
	s.says(`[data-key="service"]`, "10.0.0.7:80")
	s.must(lock.Unlock(t.Context()))
	s.must(<-locked)
	s.says(`[data-key="lock"] td.holder`, "second")
	s.must(s.page.Click(`[data-key="lock"] .path-cell a`))
	s.says(".panel .bindings", "second")
}

// TestBrowserLargeRevs checks that no rev is cut off after a recovery.
func TestBrowserLargeRevs(t *testing.T) {
	need.Slow(t)
	needBrowser(t)
	backup := filepath.Join(t.TempDir(), "backup")
	assert.Equal(t, nil, doozer(t, startWith(t, Options{}), "backup", backup).Run())
	s := newSite(t, Options{Flags: []string{"-recover", backup}}, browser.Options{})
	assert.T(t, s.set("/a/b", "") > 1<<32)
	const fits = `((e) => e.textContent.length > 12 && e.scrollWidth <= e.clientWidth)(document.querySelector(%q))`
	s.show("/a")
	s.wait(fmt.Sprintf(fits, ".sizer .rev"))
	s.show("/a?find=/a/b")
	s.wait(fmt.Sprintf(fits, ".found .rev"))
}
