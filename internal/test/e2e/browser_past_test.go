package e2e

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/bmizerany/assert"
	"github.com/ha/doozerd/internal/test/e2e/browser"
)

func TestBrowserOldRevs(t *testing.T) {
	s := newSite(t, Options{Flags: []string{"-hist", "30"}}, browser.Options{})
	s.set("/app/a", "first")
	first := s.rev()
	s.set("/app/a", "second")
	s.set("/app/b", "x")
	s.show(fmt.Sprintf("/?rev=%d", first))
	s.wait(rowOf("/app/a") + `.querySelector(".value").textContent === "first"`)
	assert.Equal(t, false, eval[bool](s, `Boolean(`+rowOf("/app/b")+`)`))
	s.wait(`document.querySelector(".happened").textContent === "set /app/a"`)
	s.must(s.page.Click(`[aria-label="One rev on"]`))
	s.wait(rowOf("/app/a") + `.querySelector(".value").textContent === "second"`)
	s.wait(fmt.Sprintf(`location.search === "?rev=%d"`, first+1))
	s.set("/app/c", "not yet there") // the past stays as it is
	s.wait(fmt.Sprintf(`document.querySelector("#state.past").textContent === "rev %d of %d"`, first+1, first+3))
	assert.Equal(t, false, eval[bool](s, `Boolean(`+rowOf("/app/c")+`)`))
	s.must(s.page.Click("#live-button"))
	s.wait(rowOf("/app/c"))
	s.arrived()
	for i := range 40 {
		s.set("/app/a", fmt.Sprint(i))
	}
	s.must(s.page.Go(fmt.Sprintf("/app/a?rev=%d", first)))
	s.wait(`document.querySelector("#banner").textContent.includes("no longer, in history")`)
	s.page.Errors() // status 410
}

func TestBrowserHistoryOfAFile(t *testing.T) {
	s := newSite(t, Options{}, browser.Options{})
	s.set("/a", `{"x":1,"y":2}`)
	s.set("/a", `{"x":1,"y":3}`)
	s.show("/a")
	s.must(s.page.Click(`[data-key="tab-history"]`))
	s.wait(`document.querySelectorAll(".version").length === 2`)
	s.wait(`document.querySelector(".removed").textContent === '-  "y": 2' && document.querySelector(".added").textContent === '+  "y": 3'`)
	s.del("/a")
	s.wait(`document.querySelectorAll(".version").length === 3 && document.querySelector(".missing")`)
}

// TestBrowserTimes asks what has changed at some time.
func TestBrowserTimes(t *testing.T) {
	s := newSite(t, Options{Flags: []string{"-hist", "30", "-pulse", "0.01"}}, browser.Options{Width: 360, Height: 740, Phone: true})
	rev := s.set("/app/a", "first")
	last := s.set("/app/b", "second")
	s.show("/")
	s.wait(fmt.Sprintf(`document.querySelector("#state.live").dataset.rev > %d`, last+60)) // so the files are older than history
	s.must(s.page.Click("#time-button"))
	s.wait(`[...document.querySelectorAll(".recent a")].map((e) => e.textContent).join() === "/app/b,/app/a"`)
	assert.Equal(t, 360, eval[int](s, `document.documentElement.scrollWidth`))
	const clock = `/^\d\d:\d\d:\d\d$/.test(document.querySelector("%s").textContent)`
	s.wait(fmt.Sprintf(clock, ".recent .when"))
	s.must(s.page.Click(".recent li:last-child a"))
	s.wait(fmt.Sprintf(`location.search === "?rev=%d" && document.querySelector(".panel .body").textContent === "first"`, rev))
	s.wait(`document.querySelector(".happened").textContent === "set /app/a"`)
	assert.T(t, eval[bool](s, `/set \d\d:\d\d:\d\d/.test(document.querySelector(".facts").textContent)`))
	s.must(s.page.Click(`[data-key="tab-history"]`))
	s.wait(fmt.Sprintf(clock, ".version .when"))

	// The last change before a time, and a time before all changes.
	s.must(s.page.Click(".close"))
	at := func(year int) {
		eval[bool](s, fmt.Sprintf(`((e) => { e.value = "%d-01-01T02:40:00"; return e.dispatchEvent(new Event("change")); })(document.querySelector(".at-field"))`, year))
	}
	at(9999)
	s.wait(fmt.Sprintf(`location.search === "?rev=%d"`, last))
	at(2000)
	s.wait(`document.querySelector("#note.shown").textContent.startsWith("No change is known")`)
	s.page.Errors() // status 410: what happened at a rev in /ctl
}

// A busy neighbour has pushed all changes of a file out of the history. The journal still has them.
func TestBrowserUndoFromTheJournal(t *testing.T) {
	journal := filepath.Join(t.TempDir(), "journal")
	s := newSite(t, Options{Flags: []string{"-hist", "30", "-web-edit", "-journal", journal, "-durable"}}, browser.Options{})
	s.set("/app/other", "stays")
	good := s.set("/app/port", "8080")
	s.set("/app/port", "8081")
	for i := range 40 {
		s.set("/busy", fmt.Sprint(i))
	}
	s.show("/app/port")
	s.must(s.page.Click(`[data-key="tab-history"]`))
	s.must(s.page.Click(`[data-key="older"]`))
	s.wait(`document.querySelectorAll(".version").length === 2`)
	s.must(s.page.Click(fmt.Sprintf(`[data-key="revert-%d"]`, good)))
	s.says("dialog", "Put 1 file back?")
	s.must(s.page.Click(`[data-key="confirm"]`))
	s.wait(rowOf("/app/port") + `.innerText.includes("8080")`)
	s.show("/app?since=1h")
	s.says(".changes", "2 files have changed")
}
