package e2e

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/bmizerany/assert"
	"github.com/ha/doozerd/internal/test/e2e/browser"
	"github.com/ha/doozerd/internal/test/e2e/raw"
	"github.com/ha/doozerd/internal/test/need"
)

// The tests called TestBrowser… show the WebView in Chromium, all in one browser. No page may log an error or send a request to
// another server, unless its test expects that.

// startBrowser starts the browser at its first use.
var startBrowser = sync.OnceValues(func() (*browser.Browser, error) {
	b, err := browser.Start()
	if err == nil {
		closeBrowser = b.Close
	}
	return b, err
})

// closeBrowser closes the browser if it was started.
var closeBrowser = func() {}

// needBrowser requires Chromium.
func needBrowser(t *testing.T) {
	t.Helper()
	need.Long(t)
	if browser.Find() == "" {
		need.Missing(t, "Chromium, which make deps installs")
	}
}

// A site is a node with a WebView, a client, and a page that shows it.
type site struct {
	t    *testing.T
	node *Node
	conn *raw.Conn
	page *browser.Page
}

// newSite starts a node and opens an empty page for it. The test runs beside others. It fails if the page logs an error.
func newSite(t *testing.T, o Options, look browser.Options) *site {
	t.Helper()
	needBrowser(t)
	t.Parallel()
	o.Flags = append([]string{"-w", "127.0.0.1:0"}, o.Flags...)
	n := startWith(t, o)
	s := &site{t: t, node: n}
	s.page = s.open(n.Web, look)
	if o.Env == nil && !slices.Contains(o.Flags, "-tlscert") {
		s.conn = dial(t, n.Addr)
	}
	return s
}

// open returns an empty page for an origin.
func (s *site) open(origin string, look browser.Options) *browser.Page {
	s.t.Helper()
	needBrowser(s.t)
	b, err := startBrowser()
	s.must(err)
	p, err := b.Open(origin, look)
	s.must(err)
	s.t.Cleanup(func() {
		for _, e := range p.Errors() {
			s.t.Errorf("in the page: %s", e)
		}
		p.Close()
	})
	return p
}

func (s *site) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// show loads a page and waits until it is live, or shows an old rev.
func (s *site) show(path string) {
	s.t.Helper()
	s.must(s.page.Go(path))
	s.wait(`document.querySelector("#state.live, #state.past")`)
}

func (s *site) wait(expression string) {
	s.t.Helper()
	s.must(s.page.WaitFor(expression))
}

func eval[T any](s *site, expression string) T {
	s.t.Helper()
	v, err := browser.Eval[T](s.page, expression)
	s.must(err)
	return v
}

func (s *site) set(path, value string) (rev int64) {
	s.t.Helper()
	a := ask(s.t, s.conn, "SET path=%s rev=-1 value=%q", path, value)
	assert.Equal(s.t, int64(0), a.Err)
	return a.Rev
}

func (s *site) del(path string) {
	s.t.Helper()
	ask(s.t, s.conn, "DEL path=%s rev=-1", path)
}

// many sends requests without waiting for each answer.
func (s *site) many(requests []string) {
	s.t.Helper()
	received := make(chan error, 1)
	go func() {
		for range requests {
			if _, err := s.conn.Recv(); err != nil {
				received <- err
				return
			}
		}
		received <- nil
	}()
	for part := range slices.Chunk(requests, 200) {
		s.must(s.conn.Send(part...))
	}
	s.must(<-received)
}

// rev returns the newest rev of the node.
func (s *site) rev() int64 {
	s.t.Helper()
	return ask(s.t, s.conn, "REV").Rev
}

// rowOf returns an expression for the row of a path.
func rowOf(path string) string {
	return fmt.Sprintf(`document.querySelector('.sizer .row[data-path="%s"]')`, path)
}

// arrived waits until the page says that it is live at the node's newest rev.
func (s *site) arrived() {
	s.t.Helper()
	s.wait(fmt.Sprintf(`document.querySelector("#state.live").dataset.rev === "%d"`, s.rev()))
}

// shown returns what the page shows: the names and revs of the visible rows, and the number of all rows.
func (s *site) shown() (rows []string, total int) {
	s.t.Helper()
	s.wait(`!document.querySelector(".sizer .row.waiting, .sizer .row.behind")`)
	rows = eval[[]string](s, `[...document.querySelectorAll(".sizer .row")].map((r) => [new DOMMatrix(r.style.transform).m42, r])
		.sort((a, b) => a[0] - b[0]).map(([, r]) => r.querySelector(".label").textContent + " " + r.querySelector(".rev").textContent.replaceAll(",", ""))`)
	total = eval[int](s, `Math.round(document.querySelector(".sizer").offsetHeight / parseFloat(getComputedStyle(document.querySelector(".rows")).getPropertyValue("--row")))`)
	return rows, total
}

// stored returns the same for a directory of the node: at most so many names and revs, and the number of all entries.
func (s *site) stored(dir string, most int) (rows []string, total int) {
	s.t.Helper()
	total = int(ask(s.t, s.conn, "STAT path=%s", dir).Len)
	for i := range min(most, total) {
		name := ask(s.t, s.conn, "GETDIR path=%s offset=%d", dir, i).Path
		a := ask(s.t, s.conn, "STAT path=%s", dir+"/"+name)
		rows = append(rows, fmt.Sprintf("%s %d", name, a.Rev))
	}
	return rows, total
}

// same checks that the page shows a directory as the node has it.
func (s *site) same(dir string) {
	s.t.Helper()
	s.arrived()
	rows, total := s.shown()
	want, wantTotal := s.stored(dir, len(rows))
	assert.Equal(s.t, wantTotal, total)
	assert.Equal(s.t, want, rows)
}

// firstPaint returns the milliseconds until the page showed something.
func (s *site) firstPaint() float64 {
	s.t.Helper()
	s.wait(`performance.getEntriesByName("first-contentful-paint").length`)
	return eval[float64](s, `performance.getEntriesByName("first-contentful-paint")[0].startTime`)
}

// expected removes the errors that come from a lost server, or from one that has not joined its cluster yet.
func expected(t *testing.T, p *browser.Page) {
	t.Helper()
	for _, e := range p.Errors() {
		if !strings.Contains(e, "net::ERR_") && !strings.Contains(e, "a status of 503") {
			t.Error(e)
		}
	}
}
