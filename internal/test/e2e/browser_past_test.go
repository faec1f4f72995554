package e2e

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/bmizerany/assert"
	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/test/e2e/browser"
	"github.com/ha/doozerd/internal/test/need"
)

func TestBrowserOldRevs(t *testing.T) {
	need.Slow(t)
	s := newSite(t, Options{Flags: []string{"-hist", "30"}}, browser.Options{})
	s.set("/app/a", "first")
	first := s.rev()
	s.set("/app/a", "second")
	s.set("/app/b", "x")
	s.show(fmt.Sprintf("/?rev=%d", first))
	s.wait(rowOf("/app/a") + `.querySelector(".value").textContent === "first"`)
	assert.Equal(t, false, eval[bool](s, `Boolean(`+rowOf("/app/b")+`)`))
	s.wait(`document.querySelector(".happened").textContent === "set /app/a"`)
	s.must(s.page.Click(`[aria-label="Next change"]`))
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
	need.Slow(t)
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

// TestBrowserHistory lists changes and their authors on a phone, although only the journal has them, and undoes one.
func TestBrowserHistory(t *testing.T) {
	journal := filepath.Join(t.TempDir(), "journal")
	flags := []string{"-hist", "30", "-web-edit", "-journal", journal, "-durable"}
	s := newSite(t, Options{Flags: flags}, browser.Options{Width: 360, Height: 740, Phone: true})
	const config = "password=%s\ntimeout=%s\n"
	s.set("/app/config", fmt.Sprintf(config, "hunter2", "5s"))
	wrong := s.set("/app/config", fmt.Sprintf(config, "hunter3", "<b>5ms</b>"))
	c, err := client.Dial(t.Context(), s.node.Addr)
	s.must(err)
	defer c.Close()
	txn := c.Txn()
	for i := range 250 {
		txn.Set(fmt.Sprint("/app/many/", i), client.Clobber, []byte("1"))
	}
	_, err = txn.Commit(t.Context())
	s.must(err)
	session, err := c.OpenSession(t.Context(), client.SessionConfig{})
	s.must(err)
	defer session.Close(context.Background())
	_, err = session.Set(t.Context(), "/app/service", client.Missing, nil)
	s.must(err)
	for i := range 60 {
		s.set("/busy", fmt.Sprint(i))
	}
	lists := func(n int) { s.wait(fmt.Sprintf(`document.querySelectorAll(".commit").length === %d`, n)) }
	entry := fmt.Sprintf(`.commit[data-key="%d"] `, wrong)

	s.show("/")
	s.must(s.page.Click("#history-button"))
	lists(50)
	s.must(s.page.Click("#older"))
	s.says(".history-foot", "beginning of the cluster")
	s.show("/app?since=1h") // a link of release 1.4.0
	lists(3)
	s.says(".commit", "250 files in /app/many")
	s.says(".commit .author", "127.0.0.1")
	s.wait(`/^(Today|Yesterday), /.test(document.querySelector(".day").textContent)`)
	s.must(s.page.Click(`[name="locks"]`))
	s.says(".commits", "lock or service")
	s.show("/app?history&user=nobody")
	s.says(".history-foot", "No changes match")

	s.show("/app?history")
	s.must(s.page.Click(entry + ".commit-title"))
	s.says(entry+".diff", "timeout=<b>5ms</b>")
	assert.Equal(t, false, eval[bool](s, `document.body.innerText.includes("hunter")`))
	assert.Equal(t, 360, eval[int](s, `document.documentElement.scrollWidth`))
	s.must(s.page.Click(entry + ".reveal"))
	s.says(entry+".diff", "hunter3")
	s.must(s.page.Click(entry + `[data-key="undo"]`))
	s.says("dialog", "Put 1 file back?")
	s.must(s.page.Click(`[data-key="confirm"]`))
	lists(4)
	body, _, err := c.Get(t.Context(), "/app/config", client.Now)
	assert.Equal(t, []any{fmt.Sprintf(config, "hunter2", "5s"), nil}, []any{string(body), err})

	// Nothing moves under the reader's hands.
	eval[bool](s, `(document.querySelector(".commit-title").focus(), true)`)
	s.set("/app/new", "1")
	s.must(s.page.Click("#newer:not([hidden])"))
	s.says(".commit", "/app/new")

	s.must(s.page.Click(entry + `[data-key="tree"]`))
	s.wait(rowOf("/app/config") + `.innerText.includes("5ms") && !` + rowOf("/app/new"))
	s.says(".happened", "set /app/config")
	s.show(fmt.Sprint("/app/config?rev=", wrong))
	s.says(".panel .body", "5ms")
}

func TestBrowserHistoryIsLiveAndSaysWhereItEnds(t *testing.T) {
	need.Slow(t)
	s := newSite(t, Options{Flags: []string{"-hist", "30"}}, browser.Options{})
	s.show("/")
	s.says(".welcome:not([hidden])", "put /hello world")
	s.set("/app/a", "1")
	s.wait(`document.querySelector(".welcome").hidden`)
	for i := range 40 {
		s.set("/busy", fmt.Sprint(i))
	}
	s.show("/app?history")
	s.says(".limit", "Earlier changes are not known")
	assert.Equal(t, false, eval[bool](s, `document.body.innerText.includes("No changes")`))
	s.set("/app/b", "1")
	s.says(".commit", "/app/b")
	assert.Equal(t, false, eval[bool](s, `Boolean(document.querySelector('[data-key="undo"]'))`))
	s.show("/_/cluster")
	s.says(".quota", "%")
}

// A reader without the right to write sees what has changed without a click, and learns how to take it back.
func TestBrowserHistoryForDailyUse(t *testing.T) {
	need.Slow(t)
	s := newSite(t, Options{}, browser.Options{})
	s.set("/app/timeout", "5s")
	wrong := s.set("/app/timeout", "5ms")
	s.must(doozer(t, s.node, "put", "/app/timeout", "5ms").Run())
	s.must(doozer(t, s.node, "put", "/app/password", "hunter2").Run())
	s.must(doozer(t, s.node, "put", "/app/password", "hunter3").Run())
	entry := fmt.Sprintf(`.commit[data-key="%d"] `, wrong)
	s.show("/app?history")
	s.says(entry+".short", "5s → 5ms")
	assert.Equal(t, false, eval[bool](s, `document.body.innerHTML.includes("hunter")`))

	for _, key := range []string{"j", "j", "j", "j", "k"} {
		s.must(s.page.Key(key))
	}
	s.wait(fmt.Sprintf(`document.activeElement.matches(%q)`, entry+".commit-title"))
	s.must(s.page.Click("#today"))
	s.wait(`/^\d{4}-\d\d-\d\dT00:00[+-]\d\d:\d\d$/.test(new URLSearchParams(location.search).get("since"))`)
	s.must(s.page.Click("#last-hour"))
	s.wait(`document.querySelector('#last-hour[aria-pressed="true"]') && document.querySelector(".commit")`)
	eval[bool](s, `((day) => (day.value = "2020-01-01", day.dispatchEvent(new Event("change"))))(document.querySelector('[name="until"]'))`)
	s.wait(`new URLSearchParams(location.search).get("until").startsWith("2020-01-02T00:00")`)
	s.says(".history-foot", "No changes match")

	s.show("/app?history")
	s.must(s.page.Click(entry + ".rev-link"))
	s.wait(`location.search.includes("entry")`)
	s.show(eval[string](s, `location.pathname + location.search`))
	s.says(".commit .diff", "5ms")
	const belowButton = `document.querySelector(".day").getBoundingClientRect().top >= document.querySelector("#newer").getBoundingClientRect().bottom`
	assert.T(t, eval[bool](s, belowButton), "the button for newer changes covers the day of the entry")
	s.must(s.page.Click(entry + `[data-key="before"]`))
	s.wait(rowOf("/app/timeout") + `.querySelector(".value").textContent === "5s"`)

	s.must(doozer(t, s.node, "put", "/app/port", "80").Run())
	s.show("/app?history")
	s.must(s.page.Click(entry + `[data-key="explain"]`))
	s.pasteAtOtherCluster("dialog .command code", "/app/timeout", "5s")
}

func TestBrowserHistoryHasGrantsAndBrokenLocks(t *testing.T) {
	need.Slow(t)
	flags := []string{"-hist", "30", "-journal", filepath.Join(t.TempDir(), "journal"), "-durable"}
	s := newSite(t, Options{Flags: flags, Env: []string{"DOOZER_RWSECRET=w", "DOOZER_ROSECRET=r"}}, browser.Options{})
	run := func(secret string, args ...string) string {
		out, err := doozer(t, s.node, append([]string{"-a", s.node.Addr + "&sk=" + secret}, args...)...).Output()
		s.must(err)
		return strings.TrimSpace(string(out))
	}
	token := run("w", "grant", "team", "-write", "/team")
	c, err := client.DialURI(t.Context(), "doozer:?ca="+s.node.Addr+"&sk="+token, "", client.Config{})
	s.must(err)
	defer c.Close()
	session, err := c.OpenSession(t.Context(), client.SessionConfig{TTL: time.Minute})
	s.must(err)
	_, err = session.Lock(t.Context(), "/team/lock")
	s.must(err)
	run("w", "unlock", "/team/lock")
	s.must(session.Close(t.Context()))
	run("w", "revoke", "team")
	admin, err := client.DialURI(t.Context(), "doozer:?ca="+s.node.Addr+"&sk=w", "", client.Config{})
	s.must(err)
	defer admin.Close()
	for i := range 40 { // only the journal has the rest
		_, err = admin.Set(t.Context(), "/busy", client.Clobber, fmt.Append(nil, i))
		s.must(err)
	}

	s.must(s.page.Go("/?history&locks"))
	s.must(s.page.Type("#secret", "w"))
	s.must(s.page.Click("form button"))
	s.says(".commits", "broken by admin")
	s.says(".commits", "User team: created; granted write /team")
	s.says(".commits", "User team: deleted; revoked write /team")
	s.page.Errors() // the status of the first page is 401
}

// A large journal takes a while to read. Until then, the page must not seem to have no changes.
func TestBrowserHistoryShowsThatItIsLoading(t *testing.T) {
	need.Slow(t)
	journal := filepath.Join(t.TempDir(), "journal")
	s := newSite(t, Options{Flags: []string{"-journal", journal}}, browser.Options{})
	s.set("/app/a", "1")
	s.show("/")
	eval[bool](s, `{
		const send = window.fetch, held = new Promise((release) => window.release = release);
		window.fetch = (url, options) => String(url).includes("/_/log") ? held.then(() => send(url, options)) : send(url, options);
		true;
	}`)
	s.must(s.page.Click("#history-button"))
	s.says(`[aria-busy="true"] .history-foot`, "Reading the journal")
	assert.Equal(t, false, eval[bool](s, `document.body.innerText.includes("No changes")`))

	eval[bool](s, `(window.release(), true)`)
	s.says(`[aria-busy="false"] .commit`, "/app/a")
	assert.Equal(t, false, eval[bool](s, `Boolean(document.querySelector(".history-foot .loading"))`))
}

// A busy neighbour has pushed all changes of a file out of the history. The journal still has them.
func TestBrowserUndoFromTheJournal(t *testing.T) {
	need.Slow(t)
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
	s.says("dialog", fmt.Sprintf("Revert to rev %d?", good))
	s.must(s.page.Click(`[data-key="confirm"]`))
	s.wait(rowOf("/app/port") + `.innerText.includes("8080")`)
}

func TestBrowserStepsSkipCtl(t *testing.T) {
	need.Slow(t)
	flags := []string{"-hist", "10", "-journal", filepath.Join(t.TempDir(), "journal"), "-durable"}
	s := newSite(t, Options{Flags: flags}, browser.Options{})
	var revs []int64
	for i := range 20 { // only the journal has the first ones
		revs = append(revs, s.set("/a", fmt.Sprint("value ", i)))
		s.set("/ctl/note", "")
	}
	isAt := func(rev int64) {
		t.Helper()
		s.wait(fmt.Sprintf(`location.search === "?rev=%d"`, rev))
	}
	s.show("/")
	s.must(s.page.Key(strings.Repeat("[", 19)))
	isAt(revs[0])
	s.says(".rows", "value 0")
	s.must(s.page.Key(strings.Repeat("]", 20)))
	s.says("#note", "There is no later change.")
	isAt(revs[19])

	s.show(fmt.Sprint("/ctl?rev=", revs[19]))
	s.must(s.page.Key("]"))
	isAt(revs[19] + 1)
}

func TestBrowserSaysThatAnOldTreeIsGone(t *testing.T) {
	need.Slow(t)
	s := newSite(t, Options{Flags: []string{"-hist", "10"}}, browser.Options{})
	s.show(fmt.Sprint("/app?rev=", s.set("/app/a", "")))
	for range 20 {
		s.set("/other", "")
	}
	s.must(s.page.Click(".crumbs a"))
	s.says("#note", "history")
	s.show("/")
	s.page.Errors() // status 410
}

// The other files are known for longer than /ctl, so on a quiet cluster the first step leads to such a tree.
func TestBrowserClosesCtlInATreeThatLacksIt(t *testing.T) {
	need.Slow(t)
	s := newSite(t, Options{Flags: []string{"-hist", "10"}}, browser.Options{})
	s.set("/a", "older")
	s.set("/a", "newer")
	for range 20 {
		s.set("/ctl/note", "")
	}
	s.show("/")
	s.must(s.page.Click(`[data-path="/ctl"]`))
	s.wait(rowOf("/ctl/note"))
	s.must(s.page.Key("["))
	s.says(".rows", "older")
	s.says("#note", "/ctl")
	assert.Equal(t, "/ctl is no longer known at this rev.", eval[string](s, `document.querySelector("#note").textContent`))
	s.wait(rowOf("/ctl") + `.matches(":not(.open)")`)
	s.must(s.page.Click("#live-button"))
	s.wait(rowOf("/ctl/note"))
	s.page.Errors() // status 410
}

func TestBrowserStepsStayInTheOpenDirectory(t *testing.T) {
	need.Slow(t)
	s := newSite(t, Options{}, browser.Options{})
	former := s.set("/app/mode", "former")
	s.set("/other", "1")
	present := s.set("/app/mode", "present")
	s.set("/other", "2")
	s.show("/app")
	s.must(s.page.Key("["))
	s.wait(`location.search`)
	assert.Equal(t, fmt.Sprint("?rev=", former), eval[string](s, `location.search`))
	s.must(s.page.Key("]]"))
	s.says("#note", "There is no later change in /app.")
	assert.Equal(t, fmt.Sprint("?rev=", present), eval[string](s, `location.search`))

	// A search that the server has paused says how far it has come, and continues from there.
	s.show("/app")
	s.script(fmt.Sprintf(`const fetched = fetch, resumed = new Promise((resolve) => window.resume = resolve);
		const paused = [Response.json({rev: 0, searchedTo: %d})];
		window.fetch = async (url, options) => url.includes("step=") && paused.pop() || resumed.then(() => fetched(url, options))`, present))
	s.must(s.page.Key("["))
	s.says("#note", fmt.Sprintf("Searching the changes before rev %d…", present))
	s.script(`resume()`)
	s.says(".rows", "former")
}
