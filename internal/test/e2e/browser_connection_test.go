package e2e

import (
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/bmizerany/assert"
	"github.com/ha/doozerd/internal/test/e2e/browser"
	"github.com/ha/doozerd/internal/test/need"
)

// TestBrowserConnectionCut checks that a page reports a lost connection, marks its content as old, and continues from its rev.
func TestBrowserConnectionCut(t *testing.T) {
	need.Slow(t)
	s := newSite(t, Options{}, browser.Options{})
	node := strings.TrimSuffix(strings.TrimPrefix(s.node.Web, "http://"), "/")
	p, err := NewProxy(node)
	s.must(err)
	t.Cleanup(p.Close)
	s.page = s.open("http://"+p.Addr, browser.Options{})
	s.set("/cut/a", "before")
	s.show("/cut")
	rev := s.rev()
	p.Cut()
	s.wait(`document.querySelector("#state.lost").textContent.startsWith("reconnecting since") && document.body.matches(".stale")`)
	assert.Equal(t, fmt.Sprintf("This is rev %d, and may be out of date. Is doozerd running on %s?", rev, s.node.Addr),
		eval[string](s, `document.querySelector("#banner").textContent.replace(/^.*?\. /, "")`))
	for i := range 50 {
		s.set(fmt.Sprintf("/cut/%02d", i), "meanwhile")
	}
	s.del("/cut/a")
	p.Join(node)
	s.same("/cut")
	assert.Equal(t, false, eval[bool](s, `document.body.matches(".stale")`))
	resumed := false
	for _, r := range s.page.Requests() {
		resumed = resumed || strings.Contains(r.URL, "/_/stream") && strings.Contains(r.URL, fmt.Sprintf("rev=%d", rev))
	}
	assert.T(t, resumed)
	expected(t, s.page)
}

// TestBrowserKilledAndRestarted checks that a page continues with the node that replaces a killed one, although its revs start
// again. A script that follows /events must learn that it has missed events, even if the new node has more revs than the
// script has seen.
func TestBrowserKilledAndRestarted(t *testing.T) {
	need.Slow(t)
	t.Parallel()
	l, err := net.Listen("tcp", alone)
	assert.Equal(t, nil, err)
	addr := l.Addr().String()
	l.Close()
	s := &site{t: t}
	flags := Options{Flags: []string{"-w", addr}}
	s.node, err = bins.Start(flags)
	s.must(err)
	s.conn = dial(t, s.node.Addr)
	s.page = s.open("http://"+addr, browser.Options{})
	for i := range 40 {
		s.set(fmt.Sprintf("/old/%02d", i), "old")
	}
	s.set("/new/a", "from before")
	s.show("/new")
	eval[bool](s, `(() => {
		window.told = [];
		const events = new EventSource("/events?glob=/new/*");
		for (const type of ["set", "too-late"]) events.addEventListener(type, (e) => told.push([type, e.lastEventId, JSON.parse(e.data)]));
		events.addEventListener("open", () => window.following = true);
		events.addEventListener("too-late", () => events.close());
		return true;
	})()`)
	s.wait("window.following")
	seen := s.rev() + 1
	s.set("/new/a", "followed")
	s.wait(fmt.Sprintf(`told.length === 1 && told[0][1] === "%d" && told[0][2].value === "followed"`, seen))
	s.must(s.node.Kill())
	s.wait(`document.querySelector("#state.lost") && document.body.matches(".stale")`)
	s.node = startWith(t, flags)
	s.conn = dial(t, s.node.Addr)
	for range seen {
		s.set("/new/b", "from after")
	}
	s.wait(rowOf("/new/b"))
	s.same("/new")
	s.wait(fmt.Sprintf(`document.querySelector("footer .id").textContent === %q`, s.node.ID))
	s.wait(fmt.Sprintf(`told.length === 2 && told[1][0] === "too-late" && told[1][2].rev === %d && told[1][2].cluster`, seen+1))
	expected(t, s.page)
}

func TestBrowserOverTLS(t *testing.T) {
	need.Slow(t)
	c, err := Certify(x509.Certificate{IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}}, nil)
	assert.Equal(t, nil, err)
	cert, key := filepath.Join(t.TempDir(), "cert.pem"), filepath.Join(t.TempDir(), "key.pem")
	assert.Equal(t, nil, WritePEM(c, cert, key))
	s := newSite(t, Options{Flags: []string{"-tlscert", cert, "-tlskey", key}}, browser.Options{Insecure: true})
	assert.T(t, strings.HasPrefix(s.node.Web, "https://"))
	s.show("/ctl/name")
	s.wait(`document.querySelector(".panel .body").textContent === "local"`)
	assert.Equal(t, "h2", eval[string](s, `performance.getEntriesByType("navigation")[0].nextHopProtocol`))
}

// TestBrowserSlowLine checks that a page says how old it is if its line is too slow for all changes, and shows the newest state as soon
// as the line can carry it.
func TestBrowserSlowLine(t *testing.T) {
	need.Slow(t)
	s := newSite(t, Options{}, browser.Options{})
	line := newLine(t, strings.TrimSuffix(strings.TrimPrefix(s.node.Web, "http://"), "/"))
	s.page = s.open("http://"+line.addr, browser.Options{})
	s.set("/slow/000", "")
	s.show("/slow")
	line.isSlow.Store(true)
	// One look checks both texts: the page catches up as soon as the writes stop, so a second look may come too late.
	const saysBehind = `/^\d+ s behind$/.test(document.querySelector("#state").textContent) &&
		/^This page is \d+ s behind/.test(document.querySelector("#banner").textContent)`
	for !eval[bool](s, saysBehind) {
		var requests []string
		for i := range 100 {
			requests = append(requests, fmt.Sprintf("SET path=/slow/%03d rev=-1 value=%q", i, strings.Repeat("long value ", 20)))
		}
		s.many(requests)
	}
	line.isSlow.Store(false)
	s.same("/slow")
}

// A line forwards connections to a server. While it is slow, it carries lineSpeed bytes a second to each client.
type line struct {
	addr   string
	isSlow atomic.Bool
}

const lineSpeed = 20_000

func newLine(t *testing.T, server string) *line {
	l, err := net.Listen("tcp", alone)
	assert.Equal(t, nil, err)
	t.Cleanup(func() { l.Close() })
	line := &line{addr: l.Addr().String()}
	go func() {
		for {
			client, err := l.Accept()
			if err != nil {
				return
			}
			conn, err := net.Dial("tcp", server)
			if err != nil {
				client.Close()
				continue
			}
			go forward(client, conn)
			go line.carry(conn.(*net.TCPConn), client)
		}
	}()
	return line
}

func (l *line) carry(from *net.TCPConn, to net.Conn) {
	defer to.Close()
	const part = lineSpeed / 20
	// Otherwise most of it waits here. A smaller buffer makes the system drop packets, and wait ever longer to send them
	// again.
	from.SetReadBuffer(32 << 10)
	tick := time.NewTicker(time.Second / 20)
	defer tick.Stop()
	for {
		if l.isSlow.Load() {
			<-tick.C
		}
		if _, err := io.CopyN(to, from, part); err != nil {
			return
		}
	}
}

// Without TLS, a browser has six connections for a node. A headless browser hides no tab, so the test pretends that.
func TestBrowserBackgroundTabsTakeNoConnection(t *testing.T) {
	need.Slow(t)
	s := newSite(t, Options{}, browser.Options{})
	s.set("/a", "first")
	s.must(s.page.BeforeScripts(`Object.defineProperty(document, "hidden", {value: true, configurable: true});
		window.streams = 0;
		window.EventSource = class extends EventSource { constructor(url) { super(url); streams++; } }`))
	s.must(s.page.Go("/a"))
	s.says(".panel", "first")
	assert.Equal(t, 0, eval[int](s, "streams"))
	s.set("/a", "meanwhile")
	s.script(`delete document.hidden; document.dispatchEvent(new Event("visibilitychange"))`)
	s.says(".panel", "meanwhile")
	s.arrived()
}

// The script does what Firefox does while it blocks cookies. Package webdriver tests Firefox itself, where it is installed.
func TestBrowserWorksWithoutCookies(t *testing.T) {
	need.Slow(t)
	s := newSite(t, Options{}, browser.Options{})
	s.must(s.page.BeforeScripts(`function refuse() { throw new DOMException("The operation is insecure.", "SecurityError"); }
		window.BroadcastChannel = refuse;
		for (const name of ["localStorage", "sessionStorage"]) Object.defineProperty(window, name, {get: refuse})`))
	s.set("/a", "first")
	s.show("/a")
	s.set("/a", "second")
	s.says(".panel .body", "second")
}
