package e2e

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/bmizerany/assert"
	"github.com/chromedp/chromedp/kb"
	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/test/e2e/browser"
	"github.com/ha/doozerd/internal/test/need"
)

// TestBrowserFindsFiles searches for files by a part of their path or value, and lists what has changed.
func TestBrowserFindsFiles(t *testing.T) {
	need.Slow(t)
	s := newSite(t, Options{}, browser.Options{})
	var requests []string
	for i := range 2000 {
		requests = append(requests, fmt.Sprintf("SET path=/app/many/f%04d rev=-1 value=%d", i, i))
	}
	s.many(append(requests, `SET path=/app/web/My_Config rev=-1 value="port 8080"`))
	s.show("/")

	// Words match in any order and case. The URL keeps the search. The keys lead into the result.
	s.must(s.page.Type("#search", "config APP"))
	s.wait(`document.querySelector(".found a").textContent === "/app/web/My_Config"`)
	s.wait(`location.search === "?find=config+APP"`)
	s.show("/?find=my-conf")
	s.wait(`document.querySelector(".found a").textContent === "/app/web/My_Config"`)
	s.must(s.page.Click("#search"))
	s.must(s.page.Key(kb.ArrowDown))
	s.wait(`document.activeElement.matches(".found a")`)
	s.must(s.page.Key(kb.ArrowUp))
	s.wait(`document.activeElement.id === "search"`)
	s.must(s.page.Key(kb.ArrowDown))
	s.must(s.page.Key(kb.Enter))
	s.wait(`document.querySelector(".panel .body").textContent === "port 8080"`)

	// Values on request.
	s.show("/?find=8080")
	s.wait(`document.querySelector(".found-title").textContent.startsWith("0 results")`)
	s.must(s.page.Click("#values"))
	s.wait(`document.querySelector(".found a").textContent === "/app/web/My_Config"`)

	// A directory, and in it a file that is far away.
	s.show("/?find=many")
	s.wait(`document.querySelectorAll(".found a").length === 1`)
	s.must(s.page.Click(".found a"))
	s.wait(`location.pathname === "/app/many" && location.search === ""`)
	s.show("/app/many/f1500")
	s.wait(rowOf("/app/many/f1500") + `.matches(".shown")`)
	s.show("/")
	s.must(s.page.Type("#search", "f1234"))
	s.must(s.page.Key(kb.Enter))
	s.wait(`document.querySelector(".panel .body").textContent === "1234"`)
	s.must(s.page.Click("#search"))
	s.must(s.page.Key(kb.Escape))
	const inSight = `((row, rows) => row.top >= rows.top && row.bottom <= rows.bottom)(%s.getBoundingClientRect(), document.querySelector(".rows").getBoundingClientRect())`
	s.wait(fmt.Sprintf(inSight, rowOf("/app/many/f1234")))
	elements := eval[int](s, `document.querySelectorAll("*").length`)
	assert.T(t, elements < 600, elements)

	// One click on its name enters a directory.
	s.show("/")
	s.must(s.page.Click(`.row[data-path="/app"] .label`))
	s.wait(`location.pathname === "/app"`)
}

// TestBrowserDirectories copies and deletes directories, duplicates a file, and ends a session that is stuck.
func TestBrowserDirectories(t *testing.T) {
	need.Slow(t)
	s := newSite(t, Options{Flags: []string{"-web-edit"}}, browser.Options{})
	s.set("/app/a/x", "1")
	s.set("/app/b", "2")
	s.show("/app")
	s.must(s.page.Click("#copy-dir"))
	s.wait(`document.querySelector("dialog input")`)
	s.must(s.page.Key(kb.Enter))
	s.wait(`location.pathname === "/app-copy"`)
	s.wait(rowOf("/app-copy/a"))
	s.must(s.page.Click(`.row[data-path="/app-copy/b"]`))
	s.must(s.page.Click(`[data-key="duplicate"]`))
	s.wait(`document.querySelector("dialog input")`)
	s.must(s.page.Key(kb.Enter))
	s.wait(`location.pathname === "/app-copy/b-copy" && document.querySelector(".panel .body").textContent === "2"`)
	s.must(s.page.Click("#delete-dir"))
	s.wait(`document.querySelectorAll("dialog li").length === 3`)
	s.must(s.page.Click(`[data-key="confirm"]`))
	s.wait(`location.pathname === "/"`)
	s.wait("!" + rowOf("/app-copy"))
	s.wait(rowOf("/app"))

	c, err := client.Dial(t.Context(), s.node.Addr)
	s.must(err)
	defer c.Close()
	session, err := c.OpenSession(t.Context(), client.SessionConfig{TTL: 3 * time.Second, Owner: "stuck"})
	s.must(err)
	_, err = session.Lock(t.Context(), "/lock/a")
	s.must(err)
	s.show("/ctl/session/" + session.ID())
	s.must(s.page.Click(`[data-key="end"]`))
	s.wait(`document.querySelector("dialog li").textContent === "/lock/a"`)
	s.must(s.page.Click(`[data-key="confirm"]`))
	s.says(".missing", "This session has ended")
	s.wait(`document.querySelector(".version")`)
	assert.T(t, !s.offers(`[data-key="create"]`) && !s.offers(revertButton))
	assert.Equal(t, int64(0), ask(t, s.conn, "STAT path=/lock/a").Rev)
	assert.T(t, !strings.Contains(strings.Join(s.page.Errors(), "\n"), "Uncaught"))
}

func TestBrowserNarrowSearchShowsItsHits(t *testing.T) {
	need.Slow(t)
	s := newSite(t, Options{Flags: []string{"-web-edit"}}, browser.Options{Width: 500, Height: 760})
	s.set("/app/conf", "")
	s.set("/app/port", "1")
	s.show("/app/conf")
	s.must(s.page.Click(`[data-key="edit"]`))
	s.must(s.page.Type("textarea", "draft"))
	s.must(s.page.Type("#search", "port"))
	s.wait(`location.search === "?find=port" && document.querySelector(".found li")`)
	assert.T(t, eval[bool](s, `document.querySelector(".found li").checkVisibility()`))
	s.script(`history.back()`)
	s.wait(`document.querySelector(".panel:not([hidden]) textarea")?.value === "draft"`)
}

func TestBrowserFindsPathsAndWildcardsInValues(t *testing.T) {
	need.Slow(t)
	s := newSite(t, Options{}, browser.Options{})
	s.set("/app/conf", "port = 80\nlog = /var/log/api.log\ncron = */5 * * * *\n")
	s.show("/?find=/var/log")
	s.says(".found-title", "0 results")
	s.must(s.page.Click("#values"))
	s.says(".found .value", "line 2: log = /var/log/api.log")
	s.show("/?values=1&find=*/5+*")
	s.says(".found .value", "line 3: cron = */5 * * * *")
	s.show("/?values=1&find=/app/c*f")
	s.says(".found a", "/app/conf")
}
