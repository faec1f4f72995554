// Command screenshots takes pictures of the WebView at a node with an example tree. `make screenshots` copies those
// that the manual shows to doc/screenshots. The others are for a look at the design.
package main

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/ha/doozerd/internal/test/e2e"
	"github.com/ha/doozerd/internal/test/e2e/browser"
	"github.com/ha/doozerd/internal/test/e2e/raw"
)

func main() {
	dir := flag.String("o", "bin/screenshots", "the `DIR` to put the pictures in")
	only := flag.String("only", "", "take only the pictures whose names begin with `PREFIX`")
	flag.Parse()
	if err := e2e.WithPrograms(func(bins e2e.Binaries) error { return run(bins, *dir, *only) }); err != nil {
		fmt.Fprintln(os.Stderr, "screenshots:", err)
		os.Exit(1)
	}
}

func run(bins e2e.Binaries, dir, only string) error {
	b, err := browser.Start()
	if err != nil {
		return err
	}
	defer b.Close()
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	for _, s := range screenshots {
		if !strings.HasPrefix(s.name, only) {
			continue
		}
		if err := s.take(bins, b, dir); err != nil {
			return fmt.Errorf("%s: %w", s.name, err)
		}
	}
	return nil
}

type screenshot struct {
	name    string
	path    string
	env     []string
	flags   []string
	window  browser.Options
	prepare func(*scene) error // the page for the picture, or nil
}

var (
	laptop = browser.Options{Width: 1200, Height: 720, Scale: 1}
	night  = browser.Options{Width: 1200, Height: 720, Scale: 1, Dark: true}
	phone  = browser.Options{Width: 390, Height: 780, Scale: 2, Phone: true}
	nightP = browser.Options{Width: 390, Height: 780, Scale: 2, Phone: true, Dark: true}
)

var (
	edit    = []string{"-web-edit"}
	secrets = []string{"DOOZER_RWSECRET=w", "DOOZER_ROSECRET=r"}
)

var screenshots = []screenshot{
	{name: "tree", path: "/", window: laptop, prepare: change},
	{name: "dark", path: "/app/web/config", window: night},
	{name: "file", path: "/app/web/config", window: laptop, flags: edit},
	{name: "versions", path: "/app/web/config", window: laptop, prepare: clicks(`[data-key="tab-history"]`, ".diff")},
	{name: "past", path: "/?rev=20", window: laptop, prepare: waits(".happened a")},
	{name: "history", path: "/", window: laptop, prepare: history()},
	{name: "history-dark", path: "/", window: night, prepare: history()},
	{name: "history-phone", path: "/", window: phone, prepare: history()},
	{name: "history-admin", path: "/", window: night, prepare: historyAt("/?history", "w", clicks(".grant .commit-title", ".grant"))},
	{name: "history-reader", path: "/", window: phone, prepare: historyAt("/?history", "r", clicks(`[data-key="explain"]`, ".command"))},
	{name: "history-end", path: "/", window: laptop, prepare: history("-hist", "4")},
	{name: "empty", path: "/", window: laptop, env: []string{}, prepare: waits(".welcome:not([hidden])")},
	{name: "undo", path: "/app?rev=20", window: laptop, flags: edit, prepare: clicks("#undo-dir", "dialog[open]")},
	{name: "compare", path: "/", window: laptop, prepare: compare},
	{name: "etcd", path: "/", window: laptop, prepare: keys},
	{name: "locks", path: "/_/locks", window: laptop, prepare: locks},
	{name: "failing", path: "/app/web/config", window: laptop, flags: edit, prepare: failing},
	{name: "phone-locks", path: "/_/locks", window: phone, prepare: locks},
	{name: "recovered", path: "/", window: laptop, prepare: recovered},
	{name: "binary", path: "/keys/signing", window: laptop},
	{name: "search", path: "/", window: laptop, prepare: types("#search", "/**/config", ".found li")},
	{name: "cluster", path: "/_/cluster", window: laptop, prepare: three},
	{name: "cluster-dark", path: "/_/cluster", window: night, prepare: three},
	{name: "disks", path: "/_/cluster", window: laptop, prepare: disks},
	{name: "dead-disk", path: "/_/cluster", window: laptop, prepare: deadDisk},
	{name: "trouble", path: "/_/cluster", window: laptop, prepare: kills(1, "/app", "#banner.ill")},
	{name: "majority", path: "/_/cluster", window: laptop, prepare: kills(2, "/_/cluster", ".command")},
	{name: "phone-trouble", path: "/_/cluster", window: nightP, prepare: kills(2, "/", "#banner.urgent")},
	{name: "conflict", path: "/motd", window: laptop, flags: edit, prepare: conflict},
	{name: "lost", path: "/", window: laptop, prepare: kill},
	{name: "edit", path: "/motd", window: laptop, flags: edit, prepare: clicks(`[data-key="edit"]`, "textarea")},
	{name: "delete", path: "/motd", window: laptop, flags: edit, prepare: clicks(`[data-key="delete"]`, "dialog[open]")},
	{name: "signin", path: "/", window: laptop, env: secrets, prepare: nil},
	{name: "team", path: "/", window: laptop, env: secrets, flags: edit, prepare: team("/billing/gateway", ".panel .mask")},
	{name: "team-locks", path: "/", window: laptop, env: secrets, prepare: team("/_/locks", ".waiters li")},
	{name: "phone-team", path: "/", window: phone, env: secrets, flags: edit, prepare: team("/", ".sizer .row")},
	{name: "many", path: "/", window: laptop, prepare: scroll},
	{name: "phone", path: "/", window: phone},
	{name: "phone-file", path: "/app/web/config", window: phone},
	{name: "phone-cluster", path: "/_/cluster", window: nightP, prepare: three},
}

// A scene is the node and the page of a picture.
type scene struct {
	bins    e2e.Binaries
	browser *browser.Browser
	node    *e2e.Node
	page    *browser.Page
	window  browser.Options
	conn    *raw.Conn
	more    []*e2e.Node
	clients []*exec.Cmd // journals, and holders of locks
	dir     string      // of the journals
}

func (s *scene) end() {
	for _, n := range s.more {
		n.Kill()
	}
	for _, j := range s.clients {
		_ = j.Process.Kill()
		_ = j.Wait()
	}
	os.RemoveAll(s.dir)
}

func (s *screenshot) take(bins e2e.Binaries, b *browser.Browser, dir string) error {
	flags := append([]string{"-w", "127.0.0.1:0", "-c", "prod"}, s.flags...)
	n, err := bins.Start(e2e.Options{Flags: flags, Env: s.env})
	if err != nil {
		return err
	}
	defer n.Kill()
	c, err := raw.Dial(n.Addr, e2e.Patience)
	if err != nil {
		return err
	}
	defer c.Close()
	if s.env == nil {
		if err := fill(c); err != nil {
			return err
		}
	}
	p, err := b.Open(n.Web, s.window)
	if err != nil {
		return err
	}
	defer p.Close()
	if err := p.Go(s.path); err != nil {
		return err
	}
	ready := `document.querySelector("#state.live, #state.past") || document.querySelector(".signin")`
	if err := p.WaitFor(ready); err != nil {
		return err
	}
	at := &scene{bins: bins, browser: b, node: n, page: p, window: s.window, conn: c}
	defer at.end()
	if s.prepare != nil {
		if err := s.prepare(at); err != nil {
			return err
		}
	}
	for _, e := range p.Errors() {
		fmt.Fprintf(os.Stderr, "%s: %s\n", s.name, e)
	}
	png, err := at.page.Picture()
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, s.name+".png"), png, 0o644)
}

func waits(selector string) func(*scene) error {
	return func(s *scene) error { return s.page.WaitFor(`document.querySelector('` + selector + `')`) }
}

func clicks(selector, then string) func(*scene) error {
	return func(s *scene) error {
		if err := s.page.Click(selector); err != nil {
			return err
		}
		return waits(then)(s)
	}
}

func types(selector, text, then string) func(*scene) error {
	return func(s *scene) error {
		if err := s.page.Type(selector, text); err != nil {
			return err
		}
		return waits(then)(s)
	}
}
