package e2e

import (
	"encoding/json"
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

// fill sets some files in a directory, one after the other.
func (s *site) fill(dir string, files int, value string) {
	s.t.Helper()
	requests := make([]string, files)
	for i := range requests {
		requests[i] = fmt.Sprintf("SET path=%s/f%04d rev=-1 value=%q", dir, i, value)
	}
	s.many(requests)
}

// Each dialog has more content than room, so axe-core also checks that the keyboard can scroll it.
func TestBrowserAxeOnDialogs(t *testing.T) {
	need.Slow(t)
	s := newLockedSite(t)
	lines := strings.Repeat("line\n", 50)
	s.set("/long", lines)
	s.set("/long", strings.ToUpper(lines))
	s.fill("/dir", 30, "value")
	s.fill("/many", 300, "")
	s.fill("/gone", 30, "value")
	deleteDirectory(s.site, "/gone")
	for i := range 30 {
		_, err := s.session.Set(t.Context(), fmt.Sprint("/service/", i), client.Missing, nil)
		s.must(err)
	}
	for size, look := range map[string]browser.Options{"desktop": {}, "phone": phoneSize} {
		s.page = s.open(s.node.Web, look)
		inspect := func(name string, scrolls bool) {
			t.Helper()
			s.wait(`document.querySelector("dialog[open]")`)
			areas := eval[[]int](s.site, `[...document.querySelectorAll("dialog *")].filter((e) => e.scrollHeight > e.clientHeight && getComputedStyle(e).overflowY === "auto")
				.filter((e) => !e.querySelector("input")) // the keyboard scrolls a list of checkboxes through them
				.map((e) => Number(e.getAttribute("tabindex") ?? -1))`)
			assert.Equal(t, scrolls, fmt.Sprint(areas) == "[0]", name, size, areas)
			s.inspect(name + "-" + size)
		}
		for _, c := range []struct {
			name, page string
			clicks     []string
			scrolls    bool
		}{
			{"new", "/", []string{"#new-file"}, false},
			{"copy", "/dir", []string{"#copy-dir"}, false},
			{"delete", nativeLock, []string{`[data-key="delete"]`}, false},
			{"delete-dir", "/dir", []string{"#delete-dir"}, true},
			{"limit", "/many", []string{"#delete-dir"}, false},
			{"end", nativeLock, []string{`[data-key="end"]`}, true},
			{"revert", "/long", []string{historyTab, revertButton}, true},
			{"undo", "/gone", []string{undoButton}, true},
		} {
			s.show(c.page)
			for _, selector := range c.clicks {
				s.must(s.page.Click(selector))
			}
			inspect(c.name, c.scrolls)
		}
		s.review("/review", lines, strings.ToUpper(lines))
		inspect("review", true)
		s.page.Errors() // status 404 and 409
	}
}

func TestBrowserDoubleClickStopsAtADialog(t *testing.T) {
	need.Slow(t)
	s := newLockedSite(t)
	s.fill("/app", 60, "")
	s.show(nativeLock)
	s.script(`window.asked = window.opened = 0;
		document.querySelector("main").addEventListener("click", (e) => e.target.closest('[data-key="end"]') && asked++, true);
		new MutationObserver((changes) => opened += changes.flatMap((c) => [...c.addedNodes]).filter((e) => e.nodeName === "DIALOG").length)
			.observe(document.body, {childList: true})`)
	s.must(s.page.DoubleClick(`[data-key="end"]`))

	// If the second click comes before the dialog, a second dialog replaces the first. A click during that exchange would hit neither.
	s.wait(`asked > 0 && opened === asked && document.querySelectorAll("dialog").length === 1`)
	s.script(`window.hits = 0; document.querySelector("main").addEventListener("click", () => hits++)`)
	s.must(s.page.DoubleClick(confirmButton))
	assert.Equal(t, 0, eval[int](s.site, "hits"))
	s.says(".panel", "marked to end soon")
	s.must(s.page.Click(historyTab))
	s.wait("hits === 1")
}

func TestBrowserUndoOfACreationSaysThatItDeletes(t *testing.T) {
	need.Slow(t)
	s := newSite(t, Options{Flags: []string{"-web-edit"}}, browser.Options{})
	for _, c := range []struct{ other, title string }{{"b", "Delete 2 files?"}, {"c", "Put 1 file back and delete 1?"}} {
		s.must(doozer(t, s.node, "txn", "put /app/a "+c.other, "put /app/"+c.other+" 1").Run())
		s.show("/app?history=1")
		s.must(s.page.Click(undoButton))
		s.says("dialog h2", c.title)
	}
}

func TestBrowserLaysOutJSON(t *testing.T) {
	need.Slow(t)
	s := newSite(t, Options{Flags: []string{"-web-edit", "-max-value", "100"}}, browser.Options{})
	s.set("/conf", `{"z":9007199254740993,"z":[],"port":8080}`+"\n")
	s.show("/conf")
	s.must(s.page.Click(`[data-key="edit"]`))
	s.wait(`window.area = document.querySelector("textarea")`)
	s.script(`area.value = area.value.replace("8080", "9090"); area.dispatchEvent(new Event("input")); document.querySelector('.edit [data-key="layout"]').click()`)
	assert.T(t, eval[bool](s, `document.activeElement === area && area.selectionEnd === 0`) && !s.offers(`[data-key="layout"]`))
	s.must(s.page.Click(`[data-key="save"]`))
	s.says("dialog", "The value was one line, and is laid out in 5 lines.")
	s.says("dialog .added", "9090")
	assert.Equal(t, "Saved.", s.confirm())
	assert.Equal(t, "{\n  \"z\": 9007199254740993,\n  \"z\": [],\n  \"port\": 9090\n}\n", ask(t, s.conn, "GET path=/conf").Value)

	// The limit of a value is named before the review.
	s.review("/conf", "a\nb", strings.Repeat("é\n", 34))
	s.says(`[data-key="excess"]`, "This value has 102 bytes. The limit of this node (-max-value) is 100.")
	assert.T(t, !s.offers("dialog"))
}

func TestBrowserEndSelectsTheLastRow(t *testing.T) {
	need.Slow(t)
	s := newSite(t, Options{}, browser.Options{})
	s.fill("/many", 1000, "")
	s.show("/many")
	s.wait(rowOf("/many/f0000"))

	// Until the last row is loaded, Enter must not open the row that was selected before.
	s.script(`const rows = document.querySelector(".rows");
		rows.focus();
		for (const key of ["ArrowDown", "End", "Enter"]) rows.dispatchEvent(new KeyboardEvent("keydown", {key}))`)
	s.wait(rowOf("/many/f0999") + `.matches(".selected")`)
	assert.T(t, !s.offers(".panel"))
	s.must(s.page.Key(kb.Enter))
	s.says(".panel h2", "f0999")
}

// download is downloadAsIs with the content in one line.
func (s *site) download() string {
	s.t.Helper()
	name, content, _ := strings.Cut(s.downloadAsIs(), " ")
	return name + " " + inOneLine(s.t, content)
}

// downloadAsIs clicks on the link for a directory, and returns the name and the content of the file that the browser would save.
func (s *site) downloadAsIs() string {
	s.t.Helper()
	s.script(`window.saved = null;
		const create = URL.createObjectURL;
		URL.createObjectURL = (blob) => create(window.blob = blob);
		HTMLAnchorElement.prototype.click = async function () { saved = this.download + " " + await blob.text(); }`)
	s.must(s.page.Click("#download-dir"))
	s.wait("saved")
	return eval[string](s, "saved")
}

func TestBrowserDownloadsWhatTheReaderMayRead(t *testing.T) {
	need.Slow(t)
	s := newSite(t, Options{Env: []string{"DOOZER_RWSECRET=write", "DOOZER_ROSECRET=read"}}, browser.Options{})
	token := s.run("write", "grant", "billing", "-read", "/app/billing")
	s.run("write", "put", "/app/shop/password", "hunter2")
	old := s.run("write", "put", "/app/billing/port", "80")
	s.run("write", "put", "/app/billing/port", "81")
	s.signIn(token, "/app")
	assert.Equal(t, `app.json {"billing":{"port":"81"}}`, s.download())
	s.says("#note", "the files that you may read")
	s.show("/app/billing?rev=" + old)
	assert.Equal(t, `billing.json {"port":"80"}`, s.download())

	s.run("write", "put", "/app/billing/key", "\xff")
	s.show("/app")
	assert.Equal(t, "app.json "+inOneLine(t, s.run(token, "export", "-json", "/app")), s.download())
}

// inOneLine returns lines of JSON in the form of [site.download].
func inOneLine(t *testing.T, lines string) string {
	var values []string
	for d := json.NewDecoder(strings.NewReader(lines)); d.More(); {
		var value any
		assert.Equal(t, nil, d.Decode(&value))
		text, _ := json.Marshal(value) // cannot fail for decoded values
		values = append(values, string(text))
	}
	return strings.Join(values, " ")
}

// Nested JSON cannot hold a binary file, and doozer export cannot read a rev that only the journal has.
func TestBrowserDownloadsFromTheJournal(t *testing.T) {
	need.Slow(t)
	s := newSite(t, Options{Flags: []string{"-hist", "10", "-durable", "-journal", filepath.Join(t.TempDir(), "journal")}}, browser.Options{})
	s.set("/app/logo", "\xff\xfe")
	s.set("/app/empty", "")
	rev := fmt.Sprint(s.set("/app/mode", "former"))
	s.set("/app/mode", "present")
	s.churn(200)
	assert.NotEqual(t, nil, doozer(t, s.node, "export", "-json", "-r", rev, "/app").Run())
	s.show("/app?rev=" + rev)
	_, saved, _ := strings.Cut(s.downloadAsIs(), " ")
	restore := doozer(t, s.node, "import", "/restored", "-")
	restore.Stdin = strings.NewReader(saved)
	out, err := restore.CombinedOutput()
	assert.Equal(t, nil, err, string(out))
	assert.Equal(t, "\xff\xfe  former", s.values("/restored", "logo empty mode"))
}
