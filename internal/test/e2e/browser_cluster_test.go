package e2e

import (
	"fmt"
	"strings"
	"testing"

	"github.com/bmizerany/assert"
	"github.com/ha/doozerd/internal/test/e2e/browser"
	"github.com/ha/doozerd/internal/test/need"
)

func TestBrowserTheCluster(t *testing.T) {
	s := newSite(t, Options{}, browser.Options{})
	s.show("/_/cluster")
	s.wait(fmt.Sprintf(`document.querySelector("tbody .id").textContent === %q`, s.node.ID))
	s.wait(`document.querySelector(".health.well h2").textContent === "All is well"`)
	assert.Equal(t, "voter", eval[string](s, `document.querySelector(".role").textContent`))
	s.set("/a", "1")
	s.wait(fmt.Sprintf(`document.querySelector(".facts-list dd").textContent === "%d"`, s.rev()))
	s.wait(`document.querySelectorAll(".plot .line").length === 3`)
	s.must(s.page.Click(".tab"))
	s.wait(rowOf("/a"))
}

// TestBrowserAMemberDies checks that the page lists the members, and names one that fails. Without a majority, it says that its content
// may be out of date.
func TestBrowserAMemberDies(t *testing.T) {
	need.Slow(t)
	s := newSite(t, Options{Flags: []string{"-timeout", "5"}}, browser.Options{})
	s.show("/_/cluster")
	s.wait(`document.querySelector("#banner").textContent === "All is well."`)
	s.set("/motd", "hello")
	s.wait(`/^All is well. Last change \d\d:\d\d:\d\d: .motd$/.test(document.querySelector("#banner").textContent)`)
	const place = `JSON.stringify(document.querySelector("main").getBoundingClientRect())`
	before := eval[string](s, place)
	told := func(kind string, words ...string) { // on every page
		t.Helper()
		for _, word := range words {
			s.wait(fmt.Sprintf(`document.querySelector("#banner.%s").textContent.includes(%q)`, kind, word))
		}
		assert.Equal(t, before, eval[string](s, place)) // nothing has moved
	}
	var other *Node
	for i := range 2 {
		n, err := bins.Start(Options{Flags: []string{"-a", s.node.Addr, "-timeout", "5"}})
		s.must(err)
		defer n.Kill()
		s.set(fmt.Sprintf("/ctl/cal/%d", i+1), "")
		s.wait(fmt.Sprintf(`document.querySelectorAll(".role.voter").length === %d`, i+2))
		if i == 0 {
			other = n
		} else {
			s.wait(`document.querySelector(".health.well")`)
			s.must(n.Kill())
			s.wait(fmt.Sprintf(`document.querySelector(".health.ill li").textContent.includes(%q)`, n.ID))
			s.wait(`document.querySelectorAll(".late").length === 1`)
			told("ill", "Since ", n.Addr, "Start doozerd on "+n.Addr)
			s.wait(fmt.Sprintf(`document.querySelector(".role.gone").closest("tr").querySelector(".addr").textContent === %q`, n.Addr)) // after its eviction
			told("ill", n.Addr+" is gone")
		}
	}
	s.set("/still", "writable")
	s.must(s.page.Click(".tab"))
	s.wait(rowOf("/still"))
	s.must(other.Kill())
	s.wait(`document.querySelector("#state.lost").textContent.startsWith("no quorum since") && document.body.matches(".stale")`)
	s.wait(`document.querySelector("#banner").textContent.includes("may be out of date")`)
	s.wait(fmt.Sprintf(`document.querySelector("#banner.urgent b").textContent === "Nothing can be written: no answer from %s."`, other.Addr))
	s.must(s.page.Click(`.tab[data-page="locks"]`))
	s.wait(`document.querySelector(".locks h2") && !document.querySelector(".locks.stale") && getComputedStyle(document.querySelector(".locks")).filter !== "none"`)
	desktop := s.page
	s.page = s.open(s.node.Web, browser.Options{Width: 360, Height: 740, Phone: true})
	s.must(s.page.Go("/"))
	s.says("#state", "no quorum")
	assert.T(t, eval[bool](s, `(({scrollWidth, clientWidth}) => scrollWidth <= clientWidth)(document.querySelector("#state"))`))
	s.wait(`document.querySelector(".said").textContent.startsWith("This page may be out of date")`)
	s.page.Close()
	s.page = desktop
	s.must(s.page.Click(`#banner a`))
	s.wait(`document.querySelector(".health.ill h2").textContent.startsWith("No quorum")`)
	s.wait(fmt.Sprintf(`document.querySelector(".command code").textContent === "doozer -a 'doozer:?ca=%s' escape %s"`, s.node.Addr, s.node.ID))
	s.page.Close()
	s.must(s.node.Kill()) // otherwise it waits for another host, because it has the only copy of the data
}

func TestBrowserClusterAppearsAfterAnOutage(t *testing.T) {
	need.Slow(t)
	s := newSite(t, Options{}, browser.Options{})
	node := strings.TrimSuffix(strings.TrimPrefix(s.node.Web, "http://"), "/")
	p, err := NewProxy(node)
	s.must(err)
	t.Cleanup(p.Close)
	s.page = s.open("http://"+p.Addr, browser.Options{})
	s.show("/")
	p.Cut()
	s.wait(`document.querySelector("#state.lost")`)
	s.must(s.page.Click(`.tab[data-page="cluster"]`))
	s.says("#note", "cannot be loaded")
	p.Join(node)
	s.says(".health h2", "All is well")
	expected(t, s.page)
}

// A headless browser hides no tab, so the test sends only the event.
func TestBrowserClusterKeepsASelectionOverALookAtAnotherTab(t *testing.T) {
	need.Slow(t)
	s := newSite(t, Options{}, browser.Options{})
	s.must(s.page.BeforeScripts(`const fetched = fetch;
		window.fetch = async (url, ...rest) => {
			const answer = await fetched(url, ...rest);
			if (!url.startsWith("/_/status")) return answer;
			return Response.json({...await answer.json(), problems: [{text: "A host is gone", steps: [{text: "Remove it:", command: "doozer member remove db3"}]}]});
		}`))
	s.show("/_/cluster")
	s.says(".health.ill code", "remove")
	s.script(`getSelection().selectAllChildren(document.querySelector(".health code"));
		document.dispatchEvent(new Event("visibilitychange"))`)
	s.says(".health.ill code", "remove")
	assert.Equal(t, "doozer member remove db3", eval[string](s, "getSelection().toString()"))
}
