package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/test/e2e/browser"
	"github.com/ha/doozerd/internal/test/need"
)

const nginxConf = `pid nginx.pid;
error_log stderr;
events {
    worker_connections 512;
}
`

// onHost runs doozer with a host name and a directory of its own, and returns the directory.
func (s *site) onHost(name string, args ...string) string {
	s.t.Helper()
	cmd := doozer(s.t, s.node, args...)
	cmd.Path, cmd.Err = exec.LookPath("unshare")
	cmd.Args = append([]string{"unshare", "--uts", "sh", "-c", `hostname "$0" && exec "$@"`, name}, cmd.Args...)
	cmd.Dir = s.t.TempDir()
	keepRunning(s.t, cmd)
	return cmd.Dir
}

// inspect checks the page with axe-core in both schemes. With go test -artifacts, its pictures are kept.
func (s *site) inspect(name string) {
	s.t.Helper()
	axe, err := os.ReadFile(axeFile)
	if err != nil {
		need.Missing(s.t, "axe-core, which make deps downloads: "+err.Error())
	}
	eval[bool](s, string(axe)+"; true")
	for _, scheme := range []string{"dark", "light"} {
		s.must(s.page.Darken(scheme == "dark"))
		faults := s.faults("")
		assert.Equal(s.t, []string{}, faults, name, scheme, faults)
		picture, err := s.page.Picture()
		s.must(err)
		s.must(os.WriteFile(filepath.Join(s.t.ArtifactDir(), name+"-"+scheme+".png"), picture, 0o644))
	}
	assert.T(s.t, eval[bool](s, `document.documentElement.scrollWidth <= document.documentElement.clientWidth`), name)
}

var phoneSize = browser.Options{Width: 390, Height: 780, Phone: true}

func TestBrowserUndoesWhatNginxRefuses(t *testing.T) {
	need.Slow(t)
	need.Programs(t, "nginx", "hostname")
	need.Namespaces(t, "--uts")
	s := newSite(t, Options{Flags: []string{"-web-edit"}}, browser.Options{})
	const path = "/proxy/nginx.conf"
	s.set(path, nginxConf)
	var dirs []string
	for _, host := range []string{"lb1", "lb2", "lb3"} {
		done := fmt.Sprintf("%s -a %s put /reloaded/%s yes", bins.Doozer, s.node.Addr, host)
		check := `nginx -t -e stderr -p "$PWD" -c "$DOOZER_FILE"`
		dirs = append(dirs, s.onHost(host, "render", "-check", check, "-reload", done, path, "nginx.conf"))
		ask(t, s.conn, "WAIT path=/reloaded/%s rev=1", host)
	}
	s.show(path)
	s.says("#banner", "All is well")
	s.must(s.page.Click(`[data-key="edit"]`))
	s.must(s.page.Type("textarea", "worker_procs 4;"))
	s.must(s.page.Click(`[data-key="save"]`))
	s.must(s.page.Click(`[data-key="confirm"]`))
	const hosts = `[...document.querySelectorAll(".failing li b")].map((e) => e.textContent).join() === "lb1,lb2,lb3"`
	s.wait(hosts)
	s.says(".panel .failing", "lb2: check fails with status 1, since ")
	s.says("#banner", "3 failures: render "+path)
	s.inspect("file")

	desktop := s.page
	s.page = s.open(s.node.Web, phoneSize)
	for name, url := range map[string]string{"file-phone": path, "directory-phone": "/proxy"} {
		s.show(url)
		s.wait(hosts)
		s.inspect(name)
	}
	s.must(s.page.Click(`[data-key="find-change"]`))
	s.says(".commit", "nginx.conf")

	s.page = desktop
	undo := func() {
		t.Helper()
		s.script(`const button = document.querySelector('[data-key="undo-last"]'); button.click(); button.click()`)
		s.says("dialog .removed", "worker_procs")
		assert.T(t, !strings.Contains(eval[string](s, `document.querySelector("#note").textContent`), "previous version"))
		s.must(s.page.Click(`[data-key="confirm"]`))
		s.says("#banner", "All is well")
		s.wait(`!document.querySelector(".failing")`)
	}
	undo()
	s.must(doozer(t, s.node, "txn", "put /proxy/a 1", "put "+path+" worker_procs", "put /proxy/z 1").Run())
	s.wait(hosts)
	undo() // the rev before that of the file is within a transaction
	assert.Equal(t, nginxConf, ask(t, s.conn, "GET path=%s", path).Value)
	for _, dir := range dirs {
		conf, err := os.ReadFile(filepath.Join(dir, "nginx.conf"))
		assert.Equal(t, []any{nginxConf, nil}, []any{string(conf), err})
	}
}

func TestBrowserShowsFailingServices(t *testing.T) {
	need.Slow(t)
	s := newSite(t, Options{}, browser.Options{})
	c, err := client.Dial(t.Context(), s.node.Addr)
	s.must(err)
	defer c.Close()
	open := func(owner string) *client.Session {
		session, err := c.OpenSession(t.Context(), client.SessionConfig{TTL: time.Minute, Owner: owner})
		s.must(err)
		return session
	}
	for i, path := range []string{"/service/api/a", "/service/web/a", "/service/web/b", "/db/main"} {
		_, err := open(fmt.Sprintf("server on h%d, pid 47", i)).Set(t.Context(), path, client.Missing, []byte("10.0.0.7"))
		s.must(err)
	}
	var reports []*client.Session
	for _, text := range []string{"hold /service/web/c on h7", "elect /db/main on db2", "render //<i>x on <i>\u202e\u009b"} {
		since := time.Now().UTC().Format(time.RFC3339)
		reports = append(reports, open("failing: check of "+text+", pid 9, status 7, since "+since))
	}
	for name, page := range map[string]*browser.Page{"locks": s.page, "locks-phone": s.open(s.node.Web, phoneSize)} {
		s.page = page
		s.show("/")
		s.says(".failing", "<i>��, //<i>x: check fails")
		s.must(s.page.Click("#banner .failures"))
		s.says(".service h3", "web: 2 of 3")
		s.says(".service tbody tr", "h7: check fails with status 7")
		s.says(`[data-key="master"] [data-key="/db/main"]`, "db2: check fails")
		s.says(`[data-key="render"]`, "<i>��")
		assert.T(t, eval[bool](s, `!document.querySelector("i") && [...document.links].every((a) => a.host === location.host)`))
		s.inspect(name)
	}
	s.page = s.open(s.node.Web, browser.Options{Width: 1200, Height: 900})
	s.show("/_/locks")
	s.says(".service h3", "web: 2 of 3")
	assert.Equal(t, 1, eval[int](s, `(() => {
		const cell = document.querySelector(".service td.id"), lines = document.createRange();
		cell.textContent = "192.168.100.200:60114";
		lines.selectNodeContents(cell);
		return lines.getClientRects().length;
	})()`), "an address is broken")
	s.show("/_/cluster")
	s.says(".health h2", "its clients report 3 failures")
	for _, report := range reports {
		s.must(report.Close(t.Context()))
	}
	s.says(".health h2", "All is well")
}

func TestBrowserIsNotWellWhileDisconnected(t *testing.T) {
	s := newSite(t, Options{}, browser.Options{})
	s.show("/_/cluster")
	s.says(".health h2", "All is well")
	s.must(s.node.Kill())
	s.says(".health h2", "Not connected")
	s.wait(`!document.body.textContent.includes("All is well")`)
	s.page.Close()
	expected(t, s.page)
}

func TestBrowserReviewsSeveralLines(t *testing.T) {
	need.Slow(t)
	s := newSite(t, Options{Flags: []string{"-web-edit"}}, browser.Options{})
	text := "[\n" + strings.Repeat("    1,\n", 60) + "    2\n]"
	for name, page := range map[string]*browser.Page{"editor": s.page, "editor-phone": s.open(s.node.Web, phoneSize)} {
		s.page = page
		condition := fmt.Sprint("if it is still at rev ", s.set("/a.json", text))
		s.show("/a.json")
		s.must(s.page.Click(`[data-key="edit"]`))
		s.says(`[data-key="save"] + *`, condition)
		eval[bool](s, `(window.area = document.querySelector("textarea"), area.setSelectionRange(282, 282), true)`)
		s.must(s.page.Type("textarea", "7"))
		s.says(".to-line", "line 42")
		eval[bool](s, `(area.scrollTop = 0, true)`)
		s.must(s.page.Click(".to-line"))
		assert.Equal(t, "7    1,", eval[string](s, `area.value.slice(area.selectionStart, area.selectionEnd)`))
		s.wait(`area.scrollTop > 0 && area.scrollTop === document.querySelector(".numbers").scrollTop`)
		s.inspect(name)

		s.must(s.page.Click(`[data-key="save"]`))
		s.says("dialog .added", "7    1,")
		s.says(`[data-key="confirm"] + *`, condition)
		s.inspect(name + "-diff")
		s.must(s.page.Click(`[data-key="back"]`))
		assert.Equal(t, text, ask(t, s.conn, "GET path=/a.json").Value)
		s.must(s.page.Click(`[data-key="save"]`))
		s.must(s.page.Click(`[data-key="confirm"]`))
		s.wait(`!area.isConnected`)
		assert.Equal(t, text[:282]+"7"+text[282:], ask(t, s.conn, "GET path=/a.json").Value)
	}
}

// Among 200 services and 30 failures, the first screen has those without an instance.
func TestBrowserShowsTheWorstFailuresFirst(t *testing.T) {
	need.Slow(t)
	s := newSite(t, Options{}, browser.Options{})
	c, err := client.Dial(t.Context(), s.node.Addr)
	s.must(err)
	defer c.Close()
	open := func(owner string) *client.Session {
		session, err := c.OpenSession(t.Context(), client.SessionConfig{TTL: time.Minute, Owner: owner})
		s.must(err)
		return session
	}
	register := func(path string) {
		_, err := open("server on h1, pid 47").Set(t.Context(), path, client.Missing, []byte("10.0.0.7"))
		s.must(err)
	}
	for i := range 200 {
		register(fmt.Sprintf("/service/app%03d/a", i))
	}
	for report, hosts := range map[string]int{
		"render /proxy/nginx.conf on lbN": 24, "hold /service/billing/N on payN": 3, "hold /service/app150/N on appN": 2, "elect /db/main on dbN": 1,
	} {
		for i := range hosts {
			open("failing: check of " + strings.ReplaceAll(report, "N", fmt.Sprint(i+1)) + ", pid 9, status 1, since " + time.Now().UTC().Format(time.RFC3339))
		}
	}
	for name, page := range map[string]*browser.Page{"many": s.page, "many-phone": s.open(s.node.Web, phoneSize)} {
		s.page = page
		s.show("/_/locks")
		s.says("#banner", "No instance: /service/billing and 1 other path. 30 failures.")
		s.says(".locks tbody tr", "billing: 0 of 3")
		s.says(`[data-key="vacant"] [data-key="/db/main"]`, "no master")
		s.says(".service h3", "app150: 1 of 3")
		s.says(".service tbody tr", "2 instances")
		s.says(`[data-key="render"] summary`, "and 21 others")
		s.wait(`document.querySelector('[data-key="render"]').getBoundingClientRect().bottom < innerHeight`)
		s.inspect(name)
		s.must(s.page.Click(`[data-key="render"] summary`))
		s.says(`details[open]`, "lb24, pid 9")
	}
	register("/service/billing/4")
	register("/db/main")
	s.says("#banner", "30 failures: render /proxy/nginx.conf")
}
