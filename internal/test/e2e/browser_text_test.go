package e2e

import (
	"fmt"
	"strings"
	"testing"

	"github.com/bmizerany/assert"
	"github.com/chromedp/chromedp/kb"
	"github.com/ha/doozerd/internal/test/e2e/browser"
	"github.com/ha/doozerd/internal/test/need"
)

func TestBrowserValuesOfAllKinds(t *testing.T) {
	need.Slow(t)
	s := newSite(t, Options{}, browser.Options{})
	s.set("/json", `{"b":[1,2]}`)
	s.set("/exact", `{"id":66110734225681139,"n":1e400,"n":"\u0041"}`)
	s.set("/bytes", "\x00\x01abc")
	s.set("/long", strings.Repeat("line\n", 300))
	s.set("/large", strings.Repeat("x", 600_000))
	s.set("/empty", "")
	s.set("/persian", "می\u200cخواهم")
	s.set("/family", "👩‍👩‍👧‍👦")
	s.set("/bom", "\uFEFF{\"a\":1}")
	for path, want := range map[string]string{
		"/json":    "{\n  \"b\": [\n    1,\n    2\n  ]\n}",
		"/exact":   "{\n  \"id\": 66110734225681139,\n  \"n\": 1e400,\n  \"n\": \"\\u0041\"\n}",
		"/persian": "می\u200cخواهم",
		"/family":  "👩‍👩‍👧‍👦",
		"/bom":     "{\n  \"a\": 1\n}",
		"/bytes":   "0000  00 01 61 62 63           ··abc",
	} {
		s.show(path)
		s.wait(`document.querySelector(".panel .body")`)
		assert.Equal(t, want, eval[string](s, `document.querySelector(".panel .body").textContent`))
	}
	s.page = s.open(s.node.Web, browser.Options{Width: 1600, Height: 900}) // where there is room, sixteen bytes are a line
	s.show("/bytes")
	s.wait(`document.querySelector(".panel .body").textContent === "0000  00 01 61 62 63                                    ··abc"`)
	s.show("/long")
	s.must(s.page.Click(".more"))
	s.wait(`document.querySelector(".panel .body").textContent.split("\n").length === 301`)
	s.show("/large")
	s.wait(`document.querySelector(".panel .cut").textContent.includes("All 600 kB")`)
	s.show("/empty")
	s.wait(`document.querySelector(".panel .none").textContent === "Empty."`)
}

func TestBrowserHostileNamesAndValues(t *testing.T) {
	need.Slow(t)
	s := newSite(t, Options{}, browser.Options{})
	const value = `<img src=x onerror="document.title='broken'"></script><script>document.title='broken'</script>`
	paths := []string{"/h/..", "/h/.", "/h/constructor", "/h/toString", "/h/a.b-c", "/g/../x", "/events", "/metrics"}
	for _, p := range paths {
		s.set(p, value)
	}
	s.show("/h")
	for _, p := range []string{"/h/.", "/h/constructor", "/h/toString", "/h/a.b-c"} {
		s.wait(rowOf(p) + fmt.Sprintf(`.querySelector(".value").textContent === %q`, value))
	}
	for _, p := range paths { // each has a page, by its own link
		href := eval[string](s, fmt.Sprintf(`import(document.querySelector('link[href$="/paths.js"]').href).then((m) => m.hrefOf(%q))`, p))
		s.show(href)
		s.wait(fmt.Sprintf(`document.querySelector(".panel h2").textContent === %q && document.querySelector(".panel .body").textContent === %q`, p, value))
	}
	s.must(s.page.Type("#search", "/h/**"))
	s.wait(`document.querySelectorAll(".found li").length > 3`)
	assert.Equal(t, false, eval[bool](s, `document.title.includes("broken")`))
	assert.Equal(t, 0, eval[int](s, `document.querySelectorAll("body img:not(.brand img)").length`))
	refused := eval[bool](s, `(() => { try { document.createElement("div").innerHTML = "<b>x</b>"; return false } catch { return true } })()`)
	assert.T(t, refused) // no string can become markup in this page at all
	s.page.Errors()      // the browser reports the refusal
}

// TestBrowserNamesInURLs checks that each file has one URL. Links to the file and the browser's history use it, too.
func TestBrowserNamesInURLs(t *testing.T) {
	need.Slow(t)
	s := newSite(t, Options{Flags: []string{"-web-edit"}}, browser.Options{})
	s.set("/n/__proto__/x", "")
	urls := map[string]string{
		"/_/cluster":         "/?path=/_/cluster",
		"/n/%2e%2e/a%20b":    "/n/%252e%252e/a%2520b",
		"/n/_~a+b=c,d@e:80":  "/n/_~a+b=c,d@e:80",
		"/n/../a%20b+c=d:80": "/?path=/n/../a%2520b%2Bc%3Dd%3A80",
	}
	for path := range urls {
		s.set(path, "value of "+path)
	}
	shows := func(path string) {
		t.Helper()
		s.wait(fmt.Sprintf(`document.querySelector(".panel h2").textContent === %q && document.querySelector(".panel .body").textContent === %q`, path, "value of "+path))
		assert.Equal(t, urls[path], eval[string](s, `location.pathname + location.search`))
	}
	for path, url := range urls {
		s.show(url)
		shows(path)
		assert.Equal(t, "value of "+path, eval[string](s, `fetch(document.querySelector('[data-key="raw"]').href).then((r) => r.text())`))
	}

	// By the rows of a directory, and by the history of the browser.
	s.show("/n")
	for _, path := range []string{"/n/%2e%2e/a%20b", "/n/_~a+b=c,d@e:80"} {
		s.wait(rowOf(path) + fmt.Sprintf(`.querySelector("a").getAttribute("href") === %q`, urls[path]))
		s.must(s.page.Click(fmt.Sprintf(`.row[data-path="%s"]`, path)))
		shows(path)
	}
	eval[bool](s, `(history.back(), true)`)
	shows("/n/%2e%2e/a%20b")

	// The search follows changes.
	s.must(s.page.Type("#search", "~a+b"))
	s.wait(`document.querySelectorAll(".found li").length === 1`)
	s.set("/n/new~a+b", "")
	s.wait(`document.querySelectorAll(".found li").length === 2`)

	// An invalid search does not stop the page.
	s.must(s.page.Type("#search", "*//"))
	s.wait(`document.querySelector(".found-title").textContent.startsWith("Not a glob")`)
	s.page.Errors() // status 400
	s.set("/n/new~a+b", "x")
	s.arrived()

	// Folds are remembered.
	s.show("/n")
	s.wait(rowOf("/n/__proto__/x"))
	s.must(s.page.Click(`.row[data-path="/n/__proto__"]`))
	s.wait("!" + rowOf("/n/__proto__/x"))
	s.show("/n")
	s.wait(rowOf("/n/%2e%2e/a%20b"))
	assert.Equal(t, false, eval[bool](s, `Boolean(`+rowOf("/n/__proto__/x")+`)`))

	// The page knows which names are valid, so the reader need not try.
	s.must(s.page.Click("#new-file"))
	const accepted = `Array.from({length: 127 - 32}, (_, i) => String.fromCharCode(32 + i)).filter((c) => {
		const input = document.querySelector("dialog input");
		input.value = %q + c + "b";
		const valid = input.checkValidity();
		input.value = "/n/";
		return valid;
	}).join("")`
	const digits, capitals, letters = "0123456789", "ABCDEFGHIJKLMNOPQRSTUVWXYZ", "abcdefghijklmnopqrstuvwxyz"
	assert.Equal(t, "%+,-./"+digits+":=@"+capitals+"_"+letters+"~", eval[string](s, fmt.Sprintf(accepted, "/a")))
	assert.Equal(t, "-./"+digits+capitals+letters, eval[string](s, fmt.Sprintf(accepted, "/ctl/a")))
	s.must(s.page.Type("dialog input", "x_y%20"))
	s.must(s.page.Key(kb.Enter))
	s.must(s.page.Click(`[data-key="create"]`))
	s.must(s.page.Type("textarea", "fresh"))
	s.must(s.page.Click(`[data-key="save"]`))
	s.wait(`document.querySelector(".panel .body").textContent === "fresh"`)
	assert.Equal(t, "fresh", ask(t, s.conn, "GET path=/n/x_y%%20").Value)
	s.must(s.page.Click(`[data-key="delete"]`))
	s.must(s.page.Click(`[data-key="confirm"]`))
	s.wait(`document.querySelector(".missing")`)
	assert.Equal(t, int64(0), ask(t, s.conn, "GET path=/n/x_y%%20").Rev)
}

func TestBrowserCopiesALargeValueOrSaysWhyNot(t *testing.T) {
	need.Slow(t)
	s := newSite(t, Options{Flags: []string{"-hist", "10"}}, browser.Options{})
	value := strings.Repeat("a line of a long list\r\n", 14000)
	s.set("/list", value)
	s.show("/list")
	for range 20 { // the rev of the page leaves the history
		s.set("/other", "")
		s.arrived()
	}
	s.script(`delete Navigator.prototype.clipboard; // as without TLS
		addEventListener("copy", (event) => window.copied = event.clipboardData.getData("text/plain"));
		window.fetched = fetch;
		window.fetch = (url, options) => url.startsWith("/_/raw") ? new Response("too busy", {status: 503}) : fetched(url, options)`)
	s.must(s.page.Click(`[data-key="copy"]`))
	s.says("#note", "Not copied: too busy")

	s.script(`window.fetch = fetched; document.execCommand = () => false`) // the click is too long ago
	s.must(s.page.Click(`[data-key="copy"]`))
	s.says("#note", "Not copied yet. Click again.")

	s.script(`delete document.execCommand`)
	s.must(s.page.Click(`[data-key="copy"]`))
	s.says("#note", "Copied the value.")
	assert.T(t, eval[string](s, "copied") == value)
}
