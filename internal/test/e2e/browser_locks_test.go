package e2e

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/bmizerany/assert"
	"github.com/chromedp/chromedp/kb"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/cause"
	"github.com/ha/doozerd/internal/test/e2e/browser"
	"github.com/ha/doozerd/internal/test/need"
	"github.com/ha/doozerd/internal/wire"
)

// These tests try each protection of locks by its button, because a button may send another request than the one that
// package web tests.

// A lockedSite has live locks of both protocols. Ordinary files were at their paths before.
type lockedSite struct {
	*site
	etcd    string
	session *client.Session
	former  int64            // the last rev of the ordinary files
	held    map[string]int64 // the revs of the locks
}

const (
	nativeLock = "/app/master"
	etcdLock   = "/etcd/kv/lock:1"
	etcdLease  = "/ctl/lease/0000000000000001"
)

func newLockedSite(t *testing.T) *lockedSite {
	t.Helper()
	s := &lockedSite{etcd: freeAddr(t), held: map[string]int64{}}
	s.site = newSite(t, Options{Flags: []string{"-web-edit", "-etcd", s.etcd}}, browser.Options{})
	s.callEtcd("lease/grant", `{"ID":1,"TTL":3600}`)
	for _, path := range []string{"/app/conf", "/etcd/kv/conf", nativeLock, etcdLock} {
		s.former = s.set(path, "old")
	}
	s.del(nativeLock)
	s.del(etcdLock)
	s.set("/app/conf", "new")

	c, err := client.Dial(t.Context(), s.node.Addr)
	s.must(err)
	t.Cleanup(func() { c.Close() })
	s.session, err = c.OpenSession(t.Context(), client.SessionConfig{TTL: time.Minute, Owner: "db1"})
	s.must(err)
	_, err = s.session.Elect(t.Context(), nativeLock, []byte("db1"))
	s.must(err)
	s.callEtcd("lock/lock", `{"name":"bG9jaw==","lease":1}`)
	for _, path := range []string{nativeLock, etcdLock} {
		s.held[path] = ask(t, s.conn, "STAT path=%s", path).Rev
		assert.T(t, s.held[path] > s.former, path)
	}
	return s
}

func (s *lockedSite) callEtcd(call, body string) {
	s.t.Helper()
	answer, err := http.Post("http://"+s.etcd+"/v3/"+call, "application/json", strings.NewReader(body))
	s.must(err)
	answer.Body.Close()
	assert.Equal(s.t, http.StatusOK, answer.StatusCode, call)
}

func (s *lockedSite) locksStay() {
	s.t.Helper()
	for path, rev := range s.held {
		assert.Equal(s.t, rev, ask(s.t, s.conn, "STAT path=%s", path).Rev, path)
	}
}

func TestBrowserButtonsForManyFilesLeaveLocks(t *testing.T) {
	need.Slow(t)
	s := newLockedSite(t)
	s.show(fmt.Sprint("/?rev=", s.former))
	s.must(s.page.Click("#undo-dir"))
	s.says("dialog h2", "Put 1 file back?")
	assert.Equal(t, "Undone.", s.confirm())
	s.locksStay()

	s.show(fmt.Sprint("/?history=1&entry=", s.former))
	s.must(s.page.Click(undoButton))
	s.says("dialog h2", "Delete ")
	assert.Equal(t, "Undone.", s.confirm())
	s.locksStay()

	for dir, lock := range map[string]string{"/app": nativeLock, "/etcd": etcdLock} {
		s.set("/app/conf", "")
		s.set("/etcd/kv/conf", "")
		s.show(dir)
		s.must(s.page.Click("#copy-dir"))
		s.wait(`document.querySelector("dialog input")`)
		s.must(s.page.Key(kb.Enter))
		s.says("#note", "Copied, except for files of sessions and leases: "+lock)
		assert.Equal(t, int64(0), ask(t, s.conn, "STAT path=%s", strings.Replace(lock, dir, dir+"-copy", 1)).Rev)

		s.show(dir)
		s.must(s.page.Click("#delete-dir"))
		s.says("dialog", "stay: "+lock)
		assert.T(t, strings.HasPrefix(s.confirm(), "Deleted."))
		s.locksStay()
	}
}

func TestBrowserRevertLeavesLocks(t *testing.T) {
	need.Slow(t)
	s := newLockedSite(t)
	reverts := func(path string) int {
		t.Helper()
		s.show(path)
		s.script(`document.querySelector('` + historyTab + `')?.click()`)
		s.says(".versions", "lock or service")
		return eval[int](s.site, `document.querySelectorAll('`+revertButton+`').length`)
	}
	assert.Equal(t, []int{0, 0}, []int{reverts(nativeLock), reverts(etcdLock)})

	// Of a free lock, only the ordinary version can come back.
	s.must(s.session.Close(t.Context()))
	s.callEtcd("lease/revoke", `{"ID":1}`)
	for path, rev := range s.held {
		assert.Equal(t, 1, reverts(path))
		assert.T(t, !s.offers(fmt.Sprintf(`[data-key="revert-%d"]`, rev)))
	}
	s.mayHaveStatus(404)

	// A program takes the lock while the dialog is open.
	reverts(etcdLock)
	s.mayHaveStatus(404)
	s.must(s.page.Click(revertButton))
	s.wait(`document.querySelector("dialog")`)
	s.callEtcd("lease/grant", `{"ID":1,"TTL":3600}`)
	s.callEtcd("lock/lock", `{"name":"bG9jaw==","lease":1}`)
	s.held = map[string]int64{etcdLock: ask(t, s.conn, "STAT path=%s", etcdLock).Rev}
	assert.T(t, strings.Contains(s.confirm(), "a revert leaves it alone"))
	s.locksStay()
	s.mayHaveStatus(409)
}

func TestBrowserRevertSaysWhetherAKeyExpires(t *testing.T) {
	need.Slow(t)
	s := newLockedSite(t)
	const flag = "/etcd/kv/flag"
	revert := func(says string, expires bool) {
		t.Helper()
		s.show(flag)
		s.script(`document.querySelector('` + historyTab + `')?.click()`)
		s.must(s.page.Click(revertButton))
		s.wait(`document.querySelector("dialog")`)
		text := eval[string](s.site, `document.querySelector("dialog").innerText`)
		assert.T(t, strings.Contains(text, says), text)
		assert.Equal(t, "Reverted.", s.confirm())
		s.callEtcd("lease/revoke", `{"ID":2}`)
		assert.Equal(t, expires, ask(t, s.conn, "STAT path=%s", flag).Rev == 0)
		s.mayHaveStatus(404)
	}
	s.callEtcd("lease/grant", `{"ID":2,"TTL":3600}`)
	s.callEtcd("kv/put", `{"key":"ZmxhZw==","value":"b24=","lease":2}`)
	s.set(flag, "off")
	revert("keeps its present lease", true)
	s.callEtcd("lease/grant", `{"ID":2,"TTL":3600}`)
	revert("will not expire", false)
}

func TestBrowserEndSessionWaitsForTheHolder(t *testing.T) {
	need.Slow(t)
	for name, c := range map[string]struct{ page, button, says string }{
		"locks-etcd": {"/_/locks", `tr:last-child .end`, "61 min"},
		"locks":      {"/_/locks", `tr:first-child .end`, "72 s"},
		"file":       {nativeLock, `[data-key="end"]`, "72 s"},
		"lease":      {etcdLease, `[data-key="end"]`, "61 min"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newLockedSite(t)
			s.show(c.page)
			s.must(s.page.Click(c.button))
			s.says("dialog", "After up to "+c.says)
			assert.Equal(t, "The session ends within "+c.says+".", s.confirm())
			s.locksStay()
			s.says("main", "marked to end soon")
			assert.T(t, !s.offers(c.button))
			s.locksStay()
		})
	}
}

func TestBrowserShowsPastHolders(t *testing.T) {
	need.Slow(t)
	ctx := t.Context()
	s := newLockedSite(t)
	c := clientWith(t, s.node, "")
	standby, err := c.OpenSession(ctx, client.SessionConfig{TTL: time.Minute, Owner: "db2"})
	s.must(err)
	elected := make(chan error, 1)
	go func() {
		_, err := standby.Elect(ctx, nativeLock, []byte("db2"))
		elected <- err
	}()
	_, err = c.Wait(ctx, nativeLock+".line/*", 1)
	s.must(err)
	s.must(s.session.Close(wire.WithClaim(ctx, cause.Numbered(cause.Exited, 37))))
	s.must(<-elected)
	const why = "the program exited with status 37"

	s.must(s.page.Go("/_/locks"))
	const link = `[data-key="` + nativeLock + `"] .terms a`
	s.says(link, "Past holders")
	href := eval[string](s.site, `document.querySelector('`+link+`').getAttribute("href")`)
	s.must(s.page.Click(link))
	s.says(".versions", why)
	s.says(".versions", "after ")
	s.show(href)
	s.says(".versions", why)

	s.show("/app?history=1")
	s.says(".history-foot", "Locks and services are hidden.")
	s.must(s.page.Click("#show-locks"))
	s.says(".commits", why)
	s.says(".commit", "Created "+nativeLock)
	assert.T(t, !eval[bool](s.site, `Boolean(document.querySelector(".commit").querySelector("del"))`), "the new master is struck out")
}
