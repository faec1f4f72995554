// Package webdriver tests the WebView in WebKit, and in Firefox where geckodriver is in PATH. It has the main uses, and
// the cases in which these engines differ from Chromium. All other tests of the pages are in package e2e.
package webdriver

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/ha/doozerd/internal/test/e2e"
	"github.com/ha/doozerd/internal/test/e2e/routes"
	"github.com/ha/doozerd/internal/test/need"
)

var bins e2e.Binaries

func TestMain(m *testing.M) {
	flag.Parse()
	if need.SlowTestsRun() {
		os.Exit(e2e.RunTests(m, 1, &bins))
	}
	m.Run() // the test skips itself, and needs no programs
}

func TestEngines(t *testing.T) {
	need.Slow(t)
	t.Run("WebKit", func(t *testing.T) { runStories(t, "WebKitWebDriver") })
	_, err := exec.LookPath("geckodriver")
	if err != nil {
		t.Log("Firefox is not tested:", err) // Debian has no package with its driver
		return
	}
	t.Run("Firefox", func(t *testing.T) { runStories(t, "geckodriver", "--websocket-port=0") })
	t.Run("Firefox without cookies", func(t *testing.T) {
		blocked := object{"moz:firefoxOptions": object{"prefs": object{"network.cookie.cookieBehavior": 2}}}
		s := &site{t: t, browser: startBrowser(t, blocked, "geckodriver", "--websocket-port=0")}
		liveTree(s)
		routes.Run(t, bins, func(string) routes.Page { return s.browser })
	})
}

// Go and IsTrue make a browser a [routes.Page].
func (b *browser) Go(url string) error { return b.send("POST", "/url", object{"url": url}, nil) }

func (b *browser) IsTrue(expression string) (is bool, err error) {
	err = b.send("POST", "/execute/sync", object{"script": "return Boolean(" + expression + ")", "args": []any{}}, &is)
	return is, err
}

// runStories runs all stories in one browser, each with a node of its own.
func runStories(t *testing.T, driver string, args ...string) {
	for _, program := range []string{"Xvfb", driver} {
		_, err := exec.LookPath(program)
		if err != nil {
			need.Missing(t, "the program "+program+", which .ci/install slow installs")
		}
	}
	b := startBrowser(t, object{}, driver, args...)
	for _, story := range stories {
		t.Run(story.name, func(t *testing.T) { story.run(&site{t: t, browser: b}) })
	}
}

// A site is a node, and a browser that shows its WebView. Its methods fail the test.
type site struct {
	*browser
	t    *testing.T
	node *e2e.Node
	env  []string // of the node and of doozer
}

func (s *site) start(flags ...string) {
	s.t.Helper()
	node, err := bins.Start(e2e.Options{Flags: append([]string{"-w", "127.0.0.1:0", "-web-edit"}, flags...), Env: s.env})
	must(s.t, err)
	s.node = node
	s.t.Cleanup(func() { must(s.t, node.End()) })
}

func (s *site) doozer(input string, args ...string) string {
	s.t.Helper()
	cmd := exec.Command(bins.Doozer, append([]string{"-a", s.node.Addr, "-timeout", e2e.Patience.String()}, args...)...)
	cmd.Env = append(e2e.Environ(), s.env...)
	cmd.Stdin, cmd.Stderr = strings.NewReader(input), os.Stderr
	out, err := cmd.Output()
	must(s.t, err)
	return string(out)
}

func (s *site) set(path, value string) { s.doozer(value, "set", path, "-1") }
func (s *site) get(path string) string { return s.doozer("", "get", path) }

func (s *site) visit(path string) {
	s.t.Helper()
	must(s.t, s.send("POST", "/url", object{"url": s.node.Web + path}, nil))
}

// show loads a page, and waits until it is live.
func (s *site) show(path string) {
	s.t.Helper()
	s.visit(path)
	s.wait(`$("#state.live")`)
}

func (s *site) run(script string) {
	s.t.Helper()
	must(s.t, s.execute(script, nil))
}

func (s *site) wait(expression string) {
	s.t.Helper()
	eventually(s.t, expression, func() error { return s.check(expression) })
}

func (s *site) says(selector, part string) {
	s.t.Helper()
	s.wait(fmt.Sprintf(`$(%q)?.textContent.includes(%q)`, selector, part))
}

func (s *site) click(selector string) {
	s.t.Helper()
	eventually(s.t, selector, func() error { return s.onElement(selector, "click", object{}) })
}

func (s *site) press(selector, keys string) {
	s.t.Helper()
	eventually(s.t, selector, func() error { return s.onElement(selector, "value", object{"text": keys}) })
}
