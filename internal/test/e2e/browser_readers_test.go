package e2e

import (
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/bmizerany/assert"
	"github.com/chromedp/chromedp/kb"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/test/e2e/browser"
	"github.com/ha/doozerd/internal/test/need"
)

// These tests check that a page belongs to one reader with certain rights.

var withSecrets = Options{Flags: []string{"-web-edit"}, Env: []string{"DOOZER_RWSECRET=write", "DOOZER_ROSECRET=read"}}

// A front is a proxy with HTTP/2, so a browser can have many live tabs.
type front struct {
	url         string
	keepsPages  atomic.Bool            // a navigation gets the status 204, after which the browser keeps its document
	isDown      atomic.Bool            // nothing reaches the node
	lastCookies atomic.Pointer[string] // of the browser
}

func newFront(t *testing.T, web string) *front {
	to, err := url.Parse(web)
	assert.Equal(t, nil, err)
	forward := httputil.ReverseProxy{ErrorLog: log.New(io.Discard, "", 0), Rewrite: func(r *httputil.ProxyRequest) {
		r.SetURL(to)
		r.Out.Host = r.In.Host
	}}
	f := new(front)
	proxy := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		f.lastCookies.Store(new(r.Header.Get("Cookie")))
		isSignIn := r.URL.Path == "/_/signin" || r.URL.Path == "/_/signout"
		switch isNavigation := r.Header.Get("Sec-Fetch-Mode") == "navigate"; {
		case isNavigation && (f.isDown.Load() || f.keepsPages.Load() && !isSignIn):
			w.WriteHeader(http.StatusNoContent)
		case f.isDown.Load():
			w.WriteHeader(http.StatusBadGateway)
		default:
			forward.ServeHTTP(w, r)
		}
	}))
	proxy.EnableHTTP2 = true
	proxy.Config.ErrorLog = forward.ErrorLog
	proxy.StartTLS()
	t.Cleanup(proxy.Close)
	f.url = proxy.URL
	return f
}

// A visit opens a page, clicks, and ends when an element shows data of the team. All those data contain the word tulip.
type visit struct {
	url    string
	clicks []string
	shows  string
}

var visits = []visit{
	{"/team/b", []string{`[data-path="/team/b/text"] a`}, ".panel .body"},
	{"/team/a/password", []string{".value-tab .mask"}, ".panel .body"},
	{"/team/a/text", []string{`[data-key="tab-history"]`, `[data-key^="revert"]`}, "dialog"},
	{"/team/a/text", []string{`[data-key="edit"]`}, ".rows"},
	{"/team/a/text?rev=REV", []string{"#undo-dir"}, "dialog"},
	{"/?find=/team", nil, ".found"},
	{"/team?history=1", []string{".commit-title"}, ".commit-files"},
	{"/_/compare?from=/team/a&to=/team/b", nil, ".compare"},
	{"/_/locks", nil, ".locks"},
	{"/_/cluster", []string{"tbody .id"}, "#banner"},
}

// unvisited has the routes that no visit needs, with the reason.
var unvisited = map[string]string{
	"/_/raw": "its document has no script", "/_/files/": "is for programs and downloads", "/_/changes": "no page asks for it",
	"/_/grants": "only adds to History", "/_/authors": "only adds to the tree", "/_/recent": "only adds to the banner",
}

// A team is a user whose browser has a tab for each visit.
type team struct {
	*site
	front *front
	tabs  []*site
}

// losses has each way in which a browser can lose the right to read /team. The page of the team is not among its tabs.
var losses = map[string]func(*team){
	"sign-out": func(s *team) { s.must(s.page.Click(".signout button")) },
	"sign-out while the node is down": func(s *team) {
		s.front.isDown.Store(true)
		s.must(s.page.Click(".signout button"))
	},
	"sign-out with a copy of the cookie": func(s *team) {
		r, err := http.NewRequest("POST", s.node.Web+"_/signout", nil)
		s.must(err)
		r.Host = strings.TrimPrefix(s.front.url, "https://")
		r.Header.Set("Cookie", *s.front.lastCookies.Load())
		answer, err := http.DefaultTransport.RoundTrip(r)
		s.must(err)
		answer.Body.Close()
	},
	"sign-in of another team": func(s *team) {
		s.must(s.page.Go("/_/signin"))
		s.must(s.page.Type("#secret", s.run("write", "grant", "other", "-write", "/other")))
		s.must(s.page.Key(kb.Enter))
	},
	"deleted user":      func(s *team) { s.run("write", "revoke", "team") },
	"revoked path":      func(s *team) { s.run("write", "revoke", "team", "-read", "/team") },
	"new token":         func(s *team) { s.run("write", "grant", "team", "-new-token") },
	"expired old token": func(s *team) { s.run("write", "grant", "team", "-new-token", "-keep-old", "1s") },
	"revoked role":      func(s *team) { s.run("write", "revoke", "team", "-admin") },
}

func TestBrowserPageBelongsToOneReader(t *testing.T) {
	need.Slow(t)
	for name, lose := range losses {
		t.Run(name, func(t *testing.T) {
			rights := []string{"-write", "/team"}
			if name == "revoked role" {
				rights = []string{"-admin"}
			}
			s := newTeam(t, rights)
			s.checkThatEachRouteIsVisited()
			s.front.keepsPages.Store(true)
			lose(s)
			for _, tab := range s.tabs {
				tab.wait(`document.body.matches(".blank")`)
				tab.hasNoData()
			}
			s.front.keepsPages.Store(false)
			s.front.isDown.Store(false)
			for _, tab := range s.tabs {
				tab.script(`setTimeout(() => location.reload())`)
				tab.wait(`document.querySelector("#secret, #state.live, #state.past")`)
				tab.hasNoData()
				refusedOnly(t, tab.page)
			}
			s.page.Close()
			refusedOnly(t, s.page)
		})
	}
}

func newTeam(t *testing.T, rights []string) *team {
	s := &team{site: newSite(t, withSecrets, browser.Options{})}
	s.front = newFront(t, s.node.Web)
	s.page = s.open(s.front.url, browser.Options{Insecure: true})
	token := s.run("write", append([]string{"grant", "team"}, rights...)...)
	for _, file := range [][2]string{{"a/password", "tulip1"}, {"b/text", "tulip2"}, {"b/tulip", ""}, {"a/text", "tulip3"}} {
		s.run("write", "put", "/team/"+file[0], file[1])
	}
	rev := s.run("write", "rev")
	s.run(token, "put", "/team/a/text", "tulip4")
	c, err := client.DialURI(t.Context(), "doozer:?ca="+s.node.Addr+"&sk=write", "", client.Config{})
	s.must(err)
	t.Cleanup(func() { c.Close() })
	owner := "failing: check of hold /team/tulips/a on h1, pid 9, status 1, since " + time.Now().UTC().Format(time.RFC3339)
	_, err = c.OpenSession(t.Context(), client.SessionConfig{TTL: time.Minute, Owner: owner})
	s.must(err)

	s.signIn(token, "/")
	for _, v := range visits {
		page, err := s.page.Tab(browser.Options{Insecure: true})
		s.must(err)
		t.Cleanup(page.Close)
		tab := &site{t: t, page: page}
		tab.show(strings.Replace(v.url, "REV", rev, 1))
		for _, selector := range v.clicks {
			tab.wait(fmt.Sprintf(`document.querySelector(%q)`, selector))
			tab.script(fmt.Sprintf(`document.querySelector(%q).click()`, selector))
		}
		tab.wait(fmt.Sprintf(`document.querySelector(%q).textContent.includes("tulip")`, v.shows))
		s.tabs = append(s.tabs, tab)
	}
	return s
}

// checkThatEachRouteIsVisited fails for a new page, which has a route or asks for one, until visits has that page.
func (s *team) checkThatEachRouteIsVisited() {
	source, err := os.ReadFile("../../../web/web.go")
	s.must(err)
	routes := regexp.MustCompile(`read\.Handle\("GET (/_/[\w/]+)`).FindAllStringSubmatch(string(source), -1)
	assert.T(s.t, len(routes) > len(unvisited), routes)
	for _, route := range routes {
		asks := func(r browser.Request) bool { return strings.HasPrefix(r.URL, s.front.url+route[1]) }
		isVisited := slices.ContainsFunc(s.tabs, func(tab *site) bool { return slices.ContainsFunc(tab.page.Requests(), asks) })
		if !isVisited && unvisited[route[1]] == "" {
			s.t.Errorf("no visit uses %s", route[1])
		}
	}
}

func (s *site) hasNoData() {
	s.t.Helper()
	const all = `document.documentElement.outerHTML + [...document.querySelectorAll("textarea")].map((e) => e.value) + JSON.stringify(sessionStorage)`
	if found := regexp.MustCompile(`.{0,80}tulip`).FindString(eval[string](s, all)); found != "" {
		s.t.Errorf("%s still has data: %s", eval[string](s, "location.href"), found)
	}
}

// refusedOnly removes the errors of requests that the node or its proxy has refused.
func refusedOnly(t *testing.T, p *browser.Page) {
	t.Helper()
	for _, e := range p.Errors() {
		if !strings.Contains(e, "Failed to load resource") {
			t.Error(e)
		}
	}
}

func TestBrowserKeepsOnlyDraftsThatItsUserMayStillSave(t *testing.T) {
	need.Slow(t)
	s := newSite(t, withSecrets, browser.Options{})
	token := s.run("write", "grant", "team", "-write", "/kept", "-write", "/lost", "-read", "/gone")
	for _, path := range []string{"/kept", "/lost", "/gone/a"} {
		s.run("write", "put", path, "old")
	}
	s.signIn(token, "/gone")
	s.must(s.page.Click(".crumbs a"))
	open := func(path string) {
		s.must(s.page.Click(fmt.Sprintf(`.sizer .row[data-path=%q] .label`, path)))
		s.says(".panel h2", path)
	}
	for _, path := range []string{"/lost", "/kept"} {
		open(path)
		s.must(s.page.Click(`[data-key="edit"]`))
		s.must(s.page.Type("textarea", "er"))
	}
	for _, change := range [][]string{{"grant", "-read", "/new"}, {"revoke", "-write", "/lost", "-read", "/gone"}} {
		s.script(`window.isFormer = true`)
		s.run("write", append(change, "team")...)
		s.wait(`!window.isFormer && document.querySelector("textarea").value === "older" && document.querySelector("#state.live")`)
	}
	assert.Equal(t, 0, s.page.Asked())
	s.must(s.page.Click(`[data-key="save"]`))
	s.says("#note", "Saved.")
	assert.Equal(t, "older", s.run("write", "get", "/kept"))
	open("/lost")
	s.says(".panel .read-only", "may only read")

	s.script(`history.go(-4)`)
	s.wait(`location.pathname === "/gone" && /permission denied/i.test(document.body.innerText)`)
	assert.T(t, !strings.Contains(eval[string](s, "document.body.innerText"), "does not exist"))
	refusedOnly(t, s.page)
}
