package e2e

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/bmizerany/assert"
	"github.com/chromedp/chromedp/kb"
	"github.com/ha/doozerd/internal/test/e2e/browser"
	"github.com/ha/doozerd/internal/test/need"
)

func TestBrowserFirstPaint(t *testing.T) {
	s := newSite(t, Options{}, browser.Options{})
	s.set("/app/config", "hello")
	s.show("/")
	s.wait(rowOf("/app/config") + `.querySelector(".value").textContent === "hello"`)
	contains := eval[string](s, "document.body.innerText")
	assert.T(t, strings.Contains(contains, s.node.ID), contains)
	var bytes int64
	for _, r := range s.page.Requests() {
		bytes += r.Bytes
	}
	paint := s.firstPaint()
	t.Logf("%d requests, %d bytes, first contentful paint after %.0f ms", len(s.page.Requests()), bytes, paint)
	const goal = 75_000 // compressed
	assert.T(t, bytes < goal, bytes)
}

// A full browser requests the icon again whenever the URL of the page changes.
func TestBrowserFindsIconAfterNavigation(t *testing.T) {
	need.Slow(t)
	s := newSite(t, Options{}, browser.Options{})
	s.set("/app/db/host", "db1")
	s.show("/")
	s.must(s.page.Click(`.sizer .row[data-path="/app/db/host"] .label`))
	s.wait(`location.pathname === "/app/db/host"`)
	assert.Equal(t, 200, eval[int](s, `fetch(document.querySelector("link[rel=icon]").href).then((r) => r.status)`))
	s.must(s.page.Key(kb.Escape))
	s.wait(`location.pathname === "/"`)
}

func TestBrowserSetAndDelete(t *testing.T) {
	s := newSite(t, Options{}, browser.Options{})
	s.set("/app/a", "1")
	s.show("/")
	s.set("/app/b", "new")
	s.wait(rowOf("/app/b") + `.matches(".hot")`)
	rev := s.rev()
	assert.Equal(t, fmt.Sprint(rev), eval[string](s, rowOf("/app/b")+`.querySelector(".rev").textContent`))
	s.set("/app/a", "2")
	s.wait(rowOf("/app/a") + `.querySelector(".value").textContent === "2"`)
	s.set("/other/x", "y")
	s.wait(rowOf("/other"))
	s.del("/app/a")
	s.wait("!" + rowOf("/app/a"))
	s.del("/app/b")
	s.wait("!" + rowOf("/app")) // the directory went with its last entry
	s.arrived()
}

// TestBrowserBurst changes a directory that is in sight much faster than history is long.
func TestBrowserBurst(t *testing.T) {
	need.Slow(t)
	s := newSite(t, Options{}, browser.Options{})
	s.set("/burst/000", "x")
	s.show("/burst")
	r := rand.New(rand.NewPCG(1, 2))
	var requests []string
	for i := range 10000 {
		if path := fmt.Sprintf("/burst/%03d", r.IntN(400)); r.IntN(3) == 0 {
			requests = append(requests, "DEL path="+path+" rev=-1")
		} else {
			requests = append(requests, fmt.Sprintf("SET path=%s rev=-1 value=%d", path, i))
		}
	}
	s.many(requests)
	s.same("/burst")
	for i := range 30 { // and then slowly, so that each change is a row of its own
		s.set(fmt.Sprintf("/burst/%03d", r.IntN(400)), fmt.Sprint(i))
		s.del(fmt.Sprintf("/burst/%03d", r.IntN(400)))
	}
	s.same("/burst")
}

// TestBrowserWideBurst changes more directories than a frame names.
func TestBrowserWideBurst(t *testing.T) {
	need.Slow(t)
	s := newSite(t, Options{Flags: []string{"-hist", "50"}}, browser.Options{})
	s.set("/w/d000/x", "x")
	s.show("/w/d000")
	var requests []string
	for i := range 3000 {
		requests = append(requests, fmt.Sprintf("SET path=/w/d%03d/x%d rev=-1 value=%d", i%700, i%13, i))
	}
	s.many(requests)
	s.same("/w/d000")
}

func TestBrowserManyFiles(t *testing.T) {
	need.Slow(t)
	const files = 20000
	s := newSite(t, Options{}, browser.Options{})
	var requests []string
	for i := range files {
		requests = append(requests, fmt.Sprintf("SET path=/many/%06d rev=-1 value=v%d", i, i))
	}
	s.many(requests)
	s.show("/many")
	s.wait(rowOf("/many/000000"))
	paint := s.firstPaint()
	_, total := s.shown()
	assert.Equal(t, files, total)
	last := fmt.Sprintf("/many/%06d", files-1)
	eval[float64](s, `document.querySelector(".rows").scrollTop = 1e9`)
	s.wait(rowOf(last))
	s.must(s.page.Click(".rows"))
	s.must(s.page.Key(kb.Home))
	s.wait(rowOf("/many/000000"))
	assert.T(t, eval[int](s, `document.querySelectorAll("*").length`) < 600)
	s.set(last, "changed far away")
	s.del("/many/000003")
	s.set("/many/000000a", "between")
	s.same("/many")
	t.Logf("%d files: first contentful paint after %.0f ms, heap of the page %.1f MB", files, paint, eval[float64](s, `performance.memory.usedJSHeapSize / 1e6`))
}

func TestBrowserSearch(t *testing.T) {
	need.Slow(t)
	s := newSite(t, Options{}, browser.Options{})
	s.set("/app/web/config", "w")
	s.set("/app/api/config", "a")
	s.show("/")
	s.must(s.page.Type("#search", "/app/"))
	s.wait(`document.querySelectorAll(".found li").length === 2`)
	s.must(s.page.Type("#search", "*/config"))
	s.wait(`[...document.querySelectorAll(".found a")].map((a) => a.textContent).join() === "/app/api/config,/app/web/config"`)
	s.set("/app/new/config", "n")
	s.wait(`document.querySelectorAll(".found li").length === 3`)
	s.must(s.page.Click(".found a"))
	s.wait(`document.querySelector(".panel h2").textContent === "/app/api/config"`)
	s.must(s.page.Click("#search"))
	s.must(s.page.Key(kb.Escape))
	s.wait(`document.querySelector(".finder").hidden`)
}

func TestBrowserFoldsAreRemembered(t *testing.T) {
	need.Slow(t)
	s := newSite(t, Options{}, browser.Options{})
	s.set("/app/web/config", "w")
	s.show("/")
	s.wait(rowOf("/app/web/config"))
	s.must(s.page.Click(`.row[data-path="/app"]`))
	s.wait("!" + rowOf("/app/web"))
	s.must(s.page.Click(`.row[data-path="/ctl"]`))
	s.wait(rowOf("/ctl/name"))
	s.show("/")
	s.wait(rowOf("/ctl/name"))
	assert.Equal(t, false, eval[bool](s, `Boolean(`+rowOf("/app/web")+`)`))
}

func TestBrowserKeys(t *testing.T) {
	need.Slow(t)
	s := newSite(t, Options{}, browser.Options{})
	s.set("/app/config", "v")
	s.set("/app/config", "w")
	s.show("/")
	s.must(s.page.Key("/"))
	s.wait(`document.activeElement.id === "search"`)
	s.must(s.page.Key(kb.Escape))
	s.wait(`document.activeElement.matches(".rows")`)
	s.must(s.page.Key(kb.ArrowDown))
	s.wait(rowOf("/app") + `.matches(".selected")`)
	s.must(s.page.Key(kb.ArrowLeft))
	s.wait("!" + rowOf("/app/config"))
	s.must(s.page.Key(kb.ArrowRight))
	s.wait(rowOf("/app/config"))
	s.must(s.page.Key("j"))
	s.must(s.page.Key(kb.Enter))
	s.wait(`location.pathname === "/app/config" && document.querySelector(".panel .body").textContent === "w"`)
	s.must(s.page.Key(kb.Escape))
	s.wait(`document.querySelector(".panel").hidden`)
	s.must(s.page.Key("["))
	s.wait(`document.querySelector("#state.past")`)
	s.must(s.page.Click("#live-button"))
	s.wait(`document.querySelector("#state.live")`)
	s.must(s.page.Key("["))
	s.wait(`document.querySelector("#state.past")`)
	rev := eval[int](s, `Number(document.querySelector("#state").dataset.rev)`)
	for _, step := range []struct {
		key string
		rev int
	}{{"[", rev - 1}, {"]", rev}} {
		s.must(s.page.Key(step.key))
		s.wait(fmt.Sprintf(`document.querySelector("#state").dataset.rev === "%d"`, step.rev))
	}
}

// TestBrowserWhatStaysIsLeft checks that a change does not replace the elements beside it. The reader may be about to click on one, may be
// typing into one, or may have selected its text.
func TestBrowserWhatStaysIsLeft(t *testing.T) {
	need.Slow(t)
	s := newSite(t, Options{Flags: []string{"-web-edit"}}, browser.Options{})
	s.set("/app/m", strings.Repeat("line\n", 100)+"first")
	s.show("/app/m")
	s.wait(`document.querySelector('[data-key="edit"]')`)
	mark := func(selector string) {
		t.Helper()
		assert.T(t, eval[int](s, fmt.Sprintf(`[...document.querySelectorAll(%q)].map((e) => e.marked = true).length`, selector)) > 0, selector)
	}
	kept := func(selector string) {
		t.Helper()
		assert.T(t, eval[bool](s, fmt.Sprintf(`document.querySelector(%q).marked === true`, selector)), selector)
	}

	// A row that moves, and the buttons beside a value that changes.
	mark(`.row[data-path="/app/m"]`)
	mark(`[data-key="edit"]`)
	mark(`[data-key="copy"]`)
	s.must(s.page.Click(".more"))
	s.set("/app/a", "a row above")
	s.set("/app/m", strings.Repeat("line\n", 100)+"second")
	s.wait(rowOf("/app/a"))
	s.wait(`document.querySelector(".panel .body").textContent.endsWith("second")`) // unfolded as before
	kept(`.row[data-path="/app/m"]`)
	kept(`[data-key="edit"]`)
	kept(`[data-key="copy"]`)

	// Versions, and which of them were folded.
	s.must(s.page.Click(`[data-key="tab-history"]`))
	s.wait(`document.querySelectorAll(".version").length === 2`)
	s.must(s.page.Click(".version summary"))
	s.wait(`!document.querySelector(".version details").open`)
	mark(".version:first-child")
	s.set("/app/m", "third")
	s.wait(`document.querySelectorAll(".version").length === 3`)
	kept(".version:nth-child(2)")
	assert.Equal(t, false, eval[bool](s, `document.querySelector(".version:nth-child(2) details").open`))

	// A text that is being written, and where the cursor is in it.
	s.must(s.page.Click(`[data-key="tab-value"]`))
	s.must(s.page.Click(`[data-key="edit"]`))
	s.must(s.page.Type("textarea", "x"))
	eval[bool](s, `(document.querySelector("textarea").setSelectionRange(1, 3), true)`)
	mark("textarea")
	mark(`[data-key="cancel"]`)
	s.set("/app/m", "fourth")
	s.wait(`document.querySelector(".problem")`)
	kept("textarea")
	kept(`[data-key="cancel"]`)
	assert.Equal(t, "textarea 1 3", eval[string](s, `(({localName, selectionStart, selectionEnd}) => [localName, selectionStart, selectionEnd].join(" "))(document.activeElement)`))

	// Nor is it lost when another file is looked at meanwhile.
	s.must(s.page.Click(`.row[data-path="/app/a"]`))
	s.wait(`document.querySelector(".panel .body").textContent === "a row above"`)
	s.must(s.page.Click(`.row[data-path="/app/m"]`))
	s.wait(`/^(xthird|thirdx)$/.test(document.querySelector("textarea").value) && document.querySelector(".problem")`)

	// An id that is being copied from the cluster page.
	s.show("/_/cluster")
	s.wait(`document.querySelector("tbody .id")`)
	mark("tbody .id")
	eval[bool](s, `(getSelection().selectAllChildren(document.querySelector("tbody .id")), true)`)
	s.set("/app/a", "again")
	s.wait(fmt.Sprintf(`document.querySelector(".facts-list dd").textContent === "%d"`, s.rev()))
	kept("tbody .id")
	assert.Equal(t, s.node.ID, eval[string](s, `getSelection().toString().trim()`))
}

func TestBrowserCtlStaysInTheBackground(t *testing.T) {
	need.Slow(t)
	s := newSite(t, Options{}, browser.Options{})
	s.set("/web/note", "")
	s.show("/")
	s.wait(rowOf("/ctl") + `.matches(":not(.open)")`)
	s.script(`const now = Date.now(); Date.now = () => now`) // a highlight stays
	s.set("/ctl/note", "")
	s.set("/web/note", "changed")
	s.wait(rowOf("/web/note") + `.matches(".hot")`)
	assert.Equal(t, false, eval[bool](s, rowOf("/ctl")+`.matches(".hot")`))

	s.must(s.page.Type("#search", "note"))
	s.wait(`[...document.querySelectorAll(".found a")].map((a) => a.textContent).join() === "/web/note,/ctl/note"`)
}

// On a busy machine, the rows around a file can arrive before the browser has drawn anything.
func TestBrowserScrollsToAFileBeforeItsFirstFrame(t *testing.T) {
	need.Slow(t)
	s := newSite(t, Options{}, browser.Options{})
	s.fill("/many", 2000, "")
	s.must(s.page.BeforeScripts(`window.requestAnimationFrame = (draw) => setTimeout(draw, 1000)`))
	s.show("/many/f1500")
	s.wait(rowOf("/many/f1500") + `.matches(".shown")`)
}
