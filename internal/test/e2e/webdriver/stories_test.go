package webdriver

import (
	"crypto/rand"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/bmizerany/assert"
)

var stories = []struct {
	name string
	run  func(*site)
}{
	{"live tree", liveTree},
	{"edit with a conflict", editWithConflict},
	{"undo", undo},
	{"Back after signing out", backAfterSigningOut},
	{"Back to a live page", backToLivePage},
	{"restart of the node", restart},
	{"empty filters", emptyFilters},
	{"limit of the browser's history", limitOfHistory},
	{"copy without TLS", copyWithoutTLS},
	{"download", download}, // last, because the browser's list of downloads may cover the page
}

func liveTree(s *site) {
	s.start()
	s.set("/app/a", "first")
	s.show("/app")
	s.says(".rows", "first")
	s.set("/app/b", "second")
	s.says(".rows", "second")
	s.doozer("", "del", "/app/a", "-1")
	s.wait(`!$('[data-path="/app/a"]')`)
	s.click(`[data-path="/app/b"]`)
	s.says(".panel .body", "second")
	s.wait(`getComputedStyle($(".top")).backgroundColor === "rgb(255, 255, 255)"`)
}

func editWithConflict(s *site) {
	s.start()
	s.set("/a", "one\ntwo")
	s.show("/a")
	s.click("[data-key=edit]")
	s.press("textarea", "fold")
	s.set("/a", "ONE\ntwo")
	s.says("[data-key=theirs]", "+ONE")
	s.says("[data-key=mine]", "+twofold")
	s.wait(`$("[data-key=save]").disabled`)
	s.click("[data-key=save-mine]")
	s.says("#note", "Saved.")
	assert.Equal(s.t, "ONE\ntwofold", s.get("/a"))
}

func undo(s *site) {
	s.start()
	s.set("/app/a", "good")
	s.set("/app/a", "bad")
	s.show("/app?history=1")
	s.click("[data-key=undo]")
	s.says("dialog", "/app in cluster local")
	s.click("[data-key=confirm]")
	s.says("#note", "Undone.")
	assert.Equal(s.t, "good", s.get("/app/a"))
}

func backAfterSigningOut(s *site) {
	s.env = []string{"DOOZER_RWSECRET=writing", "DOOZER_ROSECRET=reading"}
	s.start()
	s.set("/app/a", "swordfish")
	s.visit("/")
	s.press("#secret", "wrong"+enter)
	s.says("#wrong", "no such token or secret")
	s.press("#secret", "reading"+enter)
	s.wait(`$("#state.live")`)
	s.show("/app/a")
	s.says(".panel", "swordfish")
	s.click(".signout button")
	s.wait(`$("#secret")`)
	s.run(`setTimeout(() => history.back())`)
	s.wait(`location.pathname === "/app/a" && $("#secret") && !document.documentElement.textContent.includes("swordfish")`)
}

func backToLivePage(s *site) {
	s.start()
	s.set("/a", "old")
	s.show("/a")
	s.disableWatchdog()
	s.click("[data-key=raw]")
	s.wait(`location.pathname === "/_/raw"`)
	s.run(`setTimeout(() => history.back())`)
	s.set("/a", "newer")
	s.says(".panel .body", "newer")
}

// disableWatchdog keeps the page from replacing a silent stream after 30 seconds, which would hide a dead one from a
// patient test.
func (s *site) disableWatchdog() {
	s.run(`const set = window.setTimeout.bind(window); window.setTimeout = (f, delay) => delay >= 30000 ? 0 : set(f, delay)`)
	tick := rand.Text() // a message replaces the timer that is running
	s.set("/tick", tick)
	s.says(".rows", tick)
}

func restart(s *site) {
	// No other test uses this address, so its ports stay free during the restart.
	host := fmt.Sprintf("127.%d.%d.%d", 64+os.Getpid()>>16&63, os.Getpid()>>8&255, os.Getpid()&255)
	flags := []string{"-l", host + ":8046", "-w", freeAddr(s.t, host), "-durable", "-journal", filepath.Join(s.t.TempDir(), "journal")}
	s.start(flags...)
	s.set("/a", "before")
	s.show("/")
	must(s.t, s.node.Kill())
	s.says("#banner", "Not connected")
	s.start(flags...)
	s.set("/b", "after")
	s.says(".rows", "after")
	s.says(".rows", "before")
	s.wait(`$("#state.live")`)
}

func emptyFilters(s *site) {
	const hint = `getComputedStyle($("[name=since]").parentElement, "::after").content`
	s.start()
	s.show("/?history=1")
	s.wait(hint + ` !== "none"`)
	s.click("#today")
	s.wait(hint + ` === "none"`)
}

// limitOfHistory uses up the calls that the browser allows, as a key does that is held down.
func limitOfHistory(s *site) {
	s.start()
	s.set("/a", "older")
	s.set("/a", "newer")
	s.show("/")
	s.press(".rows", "[")
	s.says(".rows", "older")
	s.run(`try { for (let i = 0; i < 100; i++) history.replaceState(history.state, "", location.href) } catch {}
		$("#live-button").click()`)
	s.says(".rows", "newer")
	s.wait(`location.search === ""`)
}

func copyWithoutTLS(s *site) {
	const value = "[db]\r\nport=5432\r\n"
	s.start()
	s.set("/a", value)
	s.show("/a")
	s.run(`delete Navigator.prototype.clipboard; // a loopback address counts as secure
		addEventListener("copy", (event) => window.copied = event.clipboardData.getData("text/plain"))`)
	s.click("[data-key=copy]")
	s.says("#note", "Copied the value.")
	s.wait(fmt.Sprintf(`window.copied === %q`, value))
	s.press("#search", control+"v")
	s.wait(`$("#search").value.includes("port=5432")`)
}

func download(s *site) {
	const value = "\x00\x01\xfe\xff"
	s.start("-hist", "10")
	s.set("/keystore.p12", value)
	s.show("/keystore.p12")
	for range 15 { // the rev of the page leaves the history
		s.set("/port", "8080")
	}
	s.disableWatchdog()
	s.saveRaw("keystore.p12", value)
	s.set("/port", "arrives")
	s.says(".rows", "arrives")

	// The link of an old rev begins a navigation.
	rev := s.doozer(value, "set", "/old.p12", "-1")
	s.show("/old.p12")
	s.disableWatchdog()
	s.press(".rows", "[")
	s.says("#state.past", "rev "+strings.TrimSpace(rev)+" of")
	s.saveRaw("old.p12", value)
	s.set("/port", "arrives again")
	s.run(`$("#live-button").click()`)
	s.says(".rows", "arrives again")
}

// saveRaw clicks on Raw, and waits for the downloaded file.
func (s *site) saveRaw(name, value string) {
	s.t.Helper()
	s.wait(`$("[data-key=raw]")`)
	s.run(`setTimeout(() => $("[data-key=raw]").click())`) // the driver's own click would wait for a page
	eventually(s.t, name, func() error {
		for _, dir := range []string{".", "Downloads"} {
			saved, _ := os.ReadFile(filepath.Join(s.home, dir, name))
			if string(saved) == value {
				return nil
			}
		}
		return fs.ErrNotExist
	})
}
