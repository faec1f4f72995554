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

func TestBrowserDark(t *testing.T) {
	need.Slow(t)
	s := newSite(t, Options{}, browser.Options{Dark: true})
	s.show("/")
	const brightness = `getComputedStyle(document.body).backgroundColor.match(/\d+/g).reduce((sum, n) => sum + Number(n), 0)`
	assert.T(t, eval[int](s, brightness) < 150)
	s.must(s.page.Click("#theme")) // light, whatever the system says
	s.wait(brightness + " > 600")
	s.show("/")
	s.wait(brightness + " > 600")
}

func TestBrowserAPhone(t *testing.T) {
	need.Slow(t)
	s := newSite(t, Options{Flags: []string{"-web-edit", "-c", "production-europe"}}, browser.Options{Width: 360, Height: 740, Phone: true})
	s.set("/app/"+strings.Repeat("long-name.", 20), strings.Repeat("long value ", 50))
	for _, path := range []string{"/", "/app/" + strings.Repeat("long-name.", 20), "/_/cluster", "/?rev=3"} {
		s.show(path)
		assert.Equal(t, 360, eval[int](s, `document.documentElement.scrollWidth`), path)
	}
	s.show("/app")
	assert.T(t, eval[float64](s, `document.querySelector(".sizer .row").getBoundingClientRect().height`) >= 44) // for a finger
	s.must(s.page.Click(".sizer .row"))
	s.wait(`document.querySelector(".panel .body") && getComputedStyle(document.querySelector(".left")).display === "none"`)

	// Nobody takes one cluster for another.
	const isShown = `((e) => e.textContent.includes("production-europe") && e.scrollWidth <= e.clientWidth && e.scrollHeight <= e.clientHeight + 1)(document.querySelector("%s"))`
	s.wait(fmt.Sprintf(isShown, ".brand span"))
	s.must(s.page.Click(`[data-key="delete"]`))
	s.wait(fmt.Sprintf(isShown, "dialog .path"))
	s.must(s.page.Key(kb.Escape))
	s.must(s.page.Click(".close"))
	s.wait(`getComputedStyle(document.querySelector(".left")).display !== "none"`)
}

// TestBrowserLeavesTheReaderAlone changes the tree while somebody points at a link, while a screen reader is on, and while the page is
// magnified to 200 %.
func TestBrowserLeavesTheReaderAlone(t *testing.T) {
	need.Slow(t)
	s := newSite(t, Options{}, browser.Options{Width: 640, Height: 400})
	s.set("/a", "1")
	s.show("/")
	s.wait(`document.querySelector("#banner .last a").textContent === "/a"`)
	assert.T(t, eval[int](s, `document.querySelector(".rows").clientHeight`) > 200)
	s.must(s.page.Click("#history-button"))
	s.wait(`document.querySelector(".commit .path").textContent === "/a"`)
	eval[bool](s, `(() => {
		window.interruptions = [];
		const observer = new MutationObserver((changes) => changes.forEach((c) => interruptions.push(c.target.textContent)));
		for (const e of document.querySelectorAll("[role=status], [role=alert], [aria-live]")) observer.observe(e, {childList: true, characterData: true, subtree: true});
		return true;
	})()`)
	for _, link := range []string{"#banner .last a", ".commit-title"} {
		before := eval[string](s, fmt.Sprintf(`(document.querySelector(%q).focus(), document.activeElement.textContent)`, link))
		for i := range 5 {
			s.set(fmt.Sprintf("/b%d", i), "1")
			s.arrived()
		}
		assert.Equal(t, before, eval[string](s, `document.activeElement.textContent`))
		assert.Equal(t, before, eval[string](s, fmt.Sprintf(`document.querySelector(%q).textContent`, link)))
	}
	eval[bool](s, `(document.activeElement.blur(), true)`)
	s.wait(`document.querySelector("#banner .last a").textContent === "/b4"`)
	assert.Equal(t, "", eval[string](s, `interruptions.join()`))
}

// On a busy cluster, something changes between the loading of a page and the start of its stream.
func TestBrowserNamesAChangeBeforeItsStreamBegan(t *testing.T) {
	need.Slow(t)
	s := newSite(t, Options{}, browser.Options{})
	s.set("/a", "1")
	s.must(s.page.BeforeScripts(`Object.defineProperty(document, "hidden", {value: true, configurable: true})`))
	s.must(s.page.Go("/"))
	s.wait(rowOf("/a"))
	s.set("/b", "1")
	s.script(`delete document.hidden; document.dispatchEvent(new Event("visibilitychange"))`)
	s.says("#banner .last", "/b")
}
