package client_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http/httptest"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/peer"
	"github.com/ha/doozerd/server"
	"github.com/ha/doozerd/store"
)

// node is a real node. Any number of servers may serve it.
type node struct {
	*peer.Node
	t *testing.T
}

func startNode(t *testing.T, history int) *node {
	t.Helper()
	n, err := peer.Start(peer.Config{
		Addr: "127.0.0.1:8046", History: history, Logger: slog.New(slog.DiscardHandler),
		Pulse: 24 * time.Hour, // the node changes nothing by itself
	})
	assert.Equal(t, nil, err)
	t.Cleanup(func() { n.Close() })
	return &node{n, t}
}

// listener is a server that keeps its address when it is restarted.
type listener struct {
	n    *node
	addr string
	s    *server.Server
	done chan error
}

// loopback returns an address that only this package uses, so that a port is still free after a
// restart. Only Linux has several loopback addresses.
func loopback() string {
	if runtime.GOOS == "linux" {
		return "127.0.0.41"
	}
	return "127.0.0.1"
}

func (n *node) listen(secret string) *listener {
	l := &listener{n: n, addr: loopback() + ":0"}
	l.start(secret)
	n.t.Cleanup(l.stop)
	return l
}

func (l *listener) start(secret string) {
	l.n.t.Helper()
	nl, err := net.Listen("tcp", l.addr)
	assert.Equal(l.n.t, nil, err)
	l.serve(nl, secret)
}

func (l *listener) serve(nl net.Listener, secret string) {
	l.n.t.Helper()
	s, err := server.New(server.Config{Node: l.n, Desk: peer.Desk{Node: l.n.Node}, RWSecret: secret, Logger: slog.New(slog.DiscardHandler)})
	assert.Equal(l.n.t, nil, err)
	l.s, l.addr = s, nl.Addr().String()
	done := make(chan error, 1)
	l.done = done
	go func() { done <- s.Serve(nl) }()
}

func (l *listener) stop() {
	l.s.Close()
	<-l.done
}

// set writes directly to the node and returns the rev.
func (n *node) set(path, body string) int64 {
	n.t.Helper()
	done := make(chan store.Event, 1)
	m := store.Mutation{Op: store.Set, Path: path, Guard: store.Clobber, Body: []byte(body)}
	err := n.Propose(context.Background(), m, func(e store.Event, err error) {
		if e.Err == nil {
			e.Err = err
		}
		done <- e
	})
	assert.Equal(n.t, nil, err)
	e := <-done
	assert.Equal(n.t, nil, e.Err)
	return e.Rev
}

// patientConfig keeps tests from failing on a slow machine.
var patientConfig = client.Config{DialTimeout: time.Minute, RetryFor: time.Minute}

func dial(t *testing.T, at ...*listener) *client.Client {
	t.Helper()
	cfg := patientConfig
	for _, l := range at {
		cfg.Addrs = append(cfg.Addrs, l.addr)
	}
	c, err := client.DialConfig(context.Background(), cfg)
	assert.Equal(t, nil, err)
	t.Cleanup(func() { c.Close() })
	return c
}

// The tests of package server check what each verb does. This one checks that both sides understand
// each other.
func TestVerbsWithRealServer(t *testing.T) {
	n := startNode(t, 0)
	c := dial(t, n.listen(""))
	ctx := t.Context()

	rev, err := c.Set(ctx, "/d/a", client.Missing, []byte("one"))
	assert.Equal(t, nil, err)
	wantErr(t, errorOf(c.Set(ctx, "/d/a", client.Missing, []byte("two"))), client.ErrRevMismatch)
	assert.Equal(t, results([]byte("one"), rev, nil), results(c.Get(ctx, "/d/a", client.Now)))
	assert.Equal(t, nil, c.Nop(ctx))
	assert.Equal(t, results(client.Dir, 1, nil), results(c.Stat(ctx, "/d", client.Now)))
	assert.Equal(t, results("a", nil), results(c.GetdirAt(ctx, "/d", 0, client.Now)))
	wantErr(t, errorOf(c.GetdirAt(ctx, "/d", -1, client.Now)), client.ErrRange)
	ev, err := c.WalkAt(ctx, "/d/*", 0, rev)
	assert.Equal(t, []any{"/d/a", rev, nil}, []any{ev.Path, ev.Rev, err})
	assert.Equal(t, nil, c.Del(ctx, "/d/a", rev))
	ev, err = c.Wait(ctx, "/d/*", rev+1)
	assert.Equal(t, []any{"/d/a", true, nil}, []any{ev.Path, ev.IsDel(), err})
	wantServer(t, c, n.ID())
	assert.Equal(t, nil, c.Access(ctx, ""))
	assert.Equal(t, "OTHER: permission denied", fmt.Sprint(c.Access(ctx, "x")))
}

// The server answers the CANCEL before a later request. So when that is answered, the store must
// hold no wait.
func TestServerReleasesCancelledWaits(t *testing.T) {
	n := startNode(t, 0)
	c := dial(t, n.listen(""))
	before := n.Store().Waits()
	for range 100 {
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error)
		go func() { done <- errorOf(c.Wait(ctx, "/never", 1)) }()
		wantServer(t, c, n.ID())
		cancel()
		assert.Equal(t, context.Canceled, <-done)
	}
	wantServer(t, c, n.ID())
	assert.Equal(t, before, n.Store().Waits())
}

func TestWatchSurvivesServerRestarts(t *testing.T) {
	const events, perServer = 3000, 100
	n := startNode(t, 2*events)
	servers := []*listener{n.listen(""), n.listen("")}
	c := dial(t, servers...)
	first := n.set("/w/first", "")

	var writing sync.WaitGroup
	defer writing.Wait() // the last write comes after the last event that the watch reads
	writing.Go(func() {
		for i := range events {
			n.set(fmt.Sprintf("/w/%d", i%7), fmt.Sprint(i))
			n.set("/elsewhere", "")
		}
	})
	seen := 0
	for ev, err := range c.Watch(t.Context(), "/w/*", first+1) {
		assert.Equal(t, nil, err)
		want := client.Event{
			Rev:   first + 1 + int64(2*seen),
			Path:  fmt.Sprintf("/w/%d", seen%7),
			Body:  []byte(fmt.Sprint(seen)),
			Flags: client.FlagSet,
		}
		ev.Time = time.Time{}
		assert.Equal(t, want, ev)
		if seen++; seen == events {
			break
		}
		if seen%perServer == 0 {
			// The client is connected to one of them. Restart both, one after the other.
			for _, l := range servers {
				l.stop()
				l.start("")
			}
		}
	}
	assert.Equal(t, events, seen)
}

// A server that is lost in the middle of a transaction does not tear it apart.
func TestWatchOfTransactionsSurvivesServerRestarts(t *testing.T) {
	const transactions, files, perServer = 300, 10, 73
	n := startNode(t, 2*transactions*files)
	servers := []*listener{n.listen(""), n.listen("")}
	c, writer := dial(t, servers...), dial(t, n.listen(""))
	first, err := c.Rev(t.Context())
	assert.Equal(t, nil, err)
	var writing sync.WaitGroup
	defer writing.Wait()
	writing.Go(func() {
		for i := range transactions {
			all := writer.Txn()
			for k := range files {
				all.Set(fmt.Sprintf("/w/%d", k), client.Clobber, fmt.Append(nil, i))
			}
			if _, err := all.Set("/elsewhere", client.Clobber, nil).Commit(context.Background()); err != nil {
				t.Error(err)
				return
			}
		}
	})
	seen := 0
	for ev, err := range c.Watch(t.Context(), "/w/*", first+1) {
		assert.Equal(t, nil, err)
		assert.Equal(t, []any{fmt.Sprintf("/w/%d", seen%files), fmt.Sprint(seen / files)}, []any{ev.Path, string(ev.Body)})
		assert.Equal(t, seen%files < files-1, ev.More)
		if seen++; seen == transactions*files {
			break
		}
		if seen%perServer == 0 {
			for _, l := range servers {
				l.stop()
				l.start("")
			}
		}
	}
}

func TestWatchFailsWhenHistoryIsGone(t *testing.T) {
	n := startNode(t, 10)
	l := n.listen("")
	c := dial(t, l)
	from := n.set("/w", "")
	var errs []error
	for ev, err := range c.Watch(t.Context(), "/w", from) {
		if errs = append(errs, err); err == nil {
			assert.Equal(t, from, ev.Rev)
			l.stop()
			for range 20 {
				n.set("/w", "")
			}
			l.start("")
		}
	}
	assert.Equal(t, 2, len(errs))
	assert.Equal(t, "TOO_LATE", fmt.Sprint(errs[1]))
}

// While servers restart, a program that follows the state always has what the tree had at some rev, and in the end all.
func TestWatchStateSurvivesServerRestarts(t *testing.T) {
	const writes, perServer = 2000, 150
	n := startNode(t, 10*writes)
	servers := []*listener{n.listen(""), n.listen("")}
	c := dial(t, servers...)
	for i := range 50 {
		n.set(fmt.Sprintf("/w/%d", i), "old")
	}
	var writing sync.WaitGroup
	defer writing.Wait()
	writing.Go(func() {
		for i := range writes {
			n.set(fmt.Sprintf("/w/%d", i%70), fmt.Sprint(i))
			n.set("/elsewhere", "")
		}
		n.set("/w/end", "")
	})
	files, complete, seen, last := map[string]int64{}, false, 0, int64(0)
	for ev, err := range c.WatchState(t.Context(), "/w/*") {
		if err != nil {
			t.Fatal(err)
		}
		assert.Equal(t, complete, !ev.IsState() && !ev.IsStateEnd())
		if !ev.IsState() {
			assert.T(t, ev.Rev > last, ev.Rev, last)
			last = ev.Rev
		}
		if complete = complete || ev.IsStateEnd(); !ev.IsStateEnd() {
			files[ev.Path] = ev.Rev
		}
		if _, ended := files["/w/end"]; ended && complete { // it may be a part of the state
			break
		}
		if seen++; seen%perServer == 0 {
			for _, l := range servers {
				l.stop()
				l.start("")
			}
		}
	}
	want := map[string]int64{}
	for ev, err := range c.Walk(t.Context(), "/w/*", last) {
		assert.Equal(t, nil, err)
		want[ev.Path] = ev.Rev
	}
	assert.Equal(t, want, files)
}

// The watch must not keep the connection from other requests, however much the program has not read yet.
func TestRequestsWhileAWatchIsNotRead(t *testing.T) {
	const events = 3000
	n := startNode(t, 2*events)
	c := dial(t, n.listen(""))
	from, body := n.set("/w", ""), string(make([]byte, 10<<10)) // 30 MB in all
	seen := int64(0)
	for ev, err := range c.Watch(t.Context(), "/w", from) {
		if err != nil {
			t.Fatal(err)
		}
		if seen == 0 {
			for range events {
				n.set("/w", body)
			}
		}
		assert.Equal(t, from+seen, ev.Rev)
		if seen%100 == 0 {
			wantServer(t, c, n.ID())
		}
		if seen++; seen > events {
			break
		}
	}
	wantServer(t, c, n.ID()) // the server has answered the CANCEL before
	assert.Equal(t, 0, n.Store().Waits())
}

func TestListingsReadOneRev(t *testing.T) {
	const files = 1500
	n := startNode(t, 10*files)
	c := dial(t, n.listen(""))
	want := make([]string, files)
	for i := range want {
		want[i] = fmt.Sprintf("%05d", i)
		n.set("/d/"+want[i], want[i])
	}
	var names, paths []string
	for name, err := range c.Getdir(t.Context(), "/d", client.Now) {
		assert.Equal(t, nil, err)
		if names = append(names, name); len(names)%100 == 0 {
			n.set(fmt.Sprintf("/d/-%d", len(names)), "")
		}
	}
	assert.Equal(t, want, names)

	rev, err := c.Rev(t.Context())
	assert.Equal(t, nil, err)
	for ev, err := range c.Walk(t.Context(), "/d/0*", rev) {
		assert.Equal(t, nil, err)
		assert.Equal(t, "/d/"+string(ev.Body), ev.Path)
		if paths = append(paths, string(ev.Body)); len(paths)%100 == 0 {
			n.set("/d/0", "")
		}
	}
	assert.Equal(t, want, paths)
}

func TestClientWorksAfterStoppedListings(t *testing.T) {
	n := startNode(t, 10000)
	c := dial(t, n.listen(""))
	for i := range 3000 {
		n.set(fmt.Sprintf("/d/%d", i), "")
	}
	for range 50 {
		seen := 0
		for _, err := range c.Walk(t.Context(), "/d/*", client.Now) {
			assert.Equal(t, nil, err)
			if seen++; seen == 1100 { // in the second page, because the first request goes alone
				break
			}
		}
	}
	wantServer(t, c, n.ID())
}

func TestListingsWithoutEntries(t *testing.T) {
	n := startNode(t, 100)
	c := dial(t, n.listen(""))
	n.set("/file", "")
	for _, v := range []struct{ dir, want string }{{"/none", "NOENT"}, {"/file", "NOTDIR"}, {"bad", "BAD_PATH"}} {
		var errs []string
		for _, err := range c.Getdir(t.Context(), v.dir, client.Now) {
			errs = append(errs, fmt.Sprint(err))
		}
		assert.Equal(t, []string{v.want}, errs)
	}
	for ev := range c.Walk(t.Context(), "/none/**", client.Now) {
		t.Errorf("found %v", ev)
	}
}

func TestDialURI(t *testing.T) {
	ctx := t.Context()
	app := startNode(t, 0)
	appAt := app.listen("app")
	names := startNode(t, 0)
	dzns := names.listen("boot")
	names.set("/ctl/ns/app/0", "no address:at:all")
	names.set("/ctl/ns/app/"+app.ID(), appAt.addr)

	uri, boot := "doozer:?cn=app&sk=app&ca=127.0.0.1:1", "doozer:?sk=boot&ca="+dzns.addr
	for _, v := range []struct{ uri, boot, want string }{
		{uri, boot, ""},
		{"doozer:?sk=app&ca=" + appAt.addr, boot, ""},
		{"doozer:?cn=ignored&sk=app&ca=" + appAt.addr, "", ""},
		{"doozer:?cn=app", boot, "no secret"},
		{"doozer:?cn=none&ca=" + appAt.addr, boot, `unknown cluster name "none": there is no address under /ctl/ns/none at the DzNS`},
		{"doozer:?cn=*", boot, `unknown cluster name "*": there is no address under /ctl/ns/* at the DzNS`},
		{uri, "doozer:?sk=app&ca=" + dzns.addr, "DzNS: OTHER: permission denied"},
		{uri, "http://x", "invalid uri"},
		{"doozer:", boot, "invalid uri"},
		{"doozer:?cn=app", "", "invalid uri: it has no ca, the address of a node"},
		{uri, "doozer:?cn=other", "DzNS: invalid uri: it has no ca, the address of a node"},
	} {
		c, err := client.DialURI(ctx, v.uri, v.boot, patientConfig)
		if err != nil {
			assert.Equal(t, v.want, err.Error())
			continue
		}
		wantServer(t, c, app.ID())
		err = errorOf(c.Set(ctx, "/x", client.Clobber, nil))
		assert.Equal(t, v.want == "no secret", errors.Is(err, client.ErrPermission), err)
		assert.Equal(t, v.want == "", err == nil, err)
		assert.Equal(t, nil, c.Close())
	}
}

// While servers restart, each Set either succeeds and is readable, or fails with ErrUnknownOutcome.
func TestWritesWhileServersRestart(t *testing.T) {
	n := startNode(t, 100000)
	servers := []*listener{n.listen(""), n.listen("")}
	c := dial(t, servers...)
	const writers, writes = 8, 200

	done := make(chan error, writers)
	for w := range writers {
		go func() { done <- writeAll(c, fmt.Sprintf("/w/%d", w), writes) }()
	}
	for range writers {
		for _, l := range servers {
			l.stop()
			l.start("")
		}
		assert.Equal(t, nil, <-done)
	}
}

// writeAll sets the file to 0, 1, 2 and so on, and checks each acknowledged value.
func writeAll(c *client.Client, path string, writes int) error {
	ctx := context.Background()
	for i := range writes {
		want := fmt.Sprint(i)
		rev, err := c.Set(ctx, path, client.Clobber, []byte(want))
		if err != nil && !errors.Is(err, client.ErrUnknownOutcome) {
			return err
		}
		body, got, getErr := c.Get(ctx, path, client.Now)
		if getErr != nil {
			return getErr
		}
		if err == nil && (string(body) != want || got != rev) {
			return fmt.Errorf("%s: set %s at %d, read %s at %d", path, want, rev, body, got)
		}
	}
	return nil
}

// certificate returns a certificate for 127.0.0.1 and example.com, and a pool that trusts it.
func certificate() (tls.Certificate, *x509.CertPool) {
	s := httptest.NewTLSServer(nil)
	defer s.Close()
	pool := x509.NewCertPool()
	pool.AddCert(s.Certificate())
	return s.TLS.Certificates[0], pool
}

func TestTLS(t *testing.T) {
	cert, pool := certificate()
	n := startNode(t, 0)
	nl, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{Certificates: []tls.Certificate{cert}})
	assert.Equal(t, nil, err)
	l := &listener{n: n}
	l.serve(nl, "")
	t.Cleanup(l.stop)

	for _, v := range []struct {
		name string
		tls  *tls.Config
		want string // part of the error
	}{
		{"the name is the address", &tls.Config{RootCAs: pool}, ""},
		{"a name given", &tls.Config{RootCAs: pool, ServerName: "example.com"}, ""},
		{"nothing verified", &tls.Config{InsecureSkipVerify: true}, ""},
		{"another name", &tls.Config{RootCAs: pool, ServerName: "doozer.io"}, "not doozer.io"},
		{"an authority that is not trusted", &tls.Config{RootCAs: x509.NewCertPool()}, "unknown authority"},
		{"no TLS", nil, "connection lost"},
	} {
		t.Run(v.name, func(t *testing.T) {
			cfg := patientConfig
			cfg.Addrs, cfg.TLS = []string{l.addr}, v.tls
			c, err := client.DialConfig(t.Context(), cfg)
			if v.want != "" {
				assert.Equal(t, true, strings.HasPrefix(err.Error(), l.addr+": "))
				assert.Equal(t, true, strings.Contains(err.Error(), v.want))
				return
			}
			assert.Equal(t, nil, err)
			assert.T(t, v.tls.ServerName != "127.0.0.1", "what was given is changed")
			wantServer(t, c, n.ID())
			assert.Equal(t, nil, c.Close())
		})
	}
}

// While hosts are renamed, two names lead to one server, and its certificate has only one of them.
func TestTLSAcceptsEachListedNameOfAServer(t *testing.T) {
	cert, pool := certificate()
	nl, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{Certificates: []tls.Certificate{cert}})
	assert.Equal(t, nil, err)
	l := &listener{n: startNode(t, 0)}
	l.serve(nl, "")
	t.Cleanup(l.stop)
	_, port, _ := net.SplitHostPort(l.addr)
	cfg := patientConfig
	cfg.TLS, cfg.Rand = &tls.Config{RootCAs: pool}, func() float64 { return 0.99 } // the order stays
	cfg.Addrs = []string{"old.test:" + port, "example.com:" + port}
	for ip, isAccepted := range map[string]bool{"127.0.0.1": true, "127.0.0.2": false} {
		cfg.LookupHost = func(_ context.Context, host string) ([]string, error) {
			return map[string][]string{"old.test": {"127.0.0.1"}, "example.com": {ip}}[host], nil
		}
		c, err := client.DialConfig(t.Context(), cfg)
		assert.Equal(t, isAccepted, err == nil, ip, err)
		if isAccepted {
			assert.Equal(t, nil, c.Close())
		}
	}
}

func TestTLSConnectionRefused(t *testing.T) {
	cfg := newNetwork(t).config("a:1")
	cfg.TLS = new(tls.Config)
	_, err := client.DialConfig(t.Context(), cfg)
	assert.Equal(t, "a:1: connection refused", err.Error())
}

func TestTLSToServerWithoutTLS(t *testing.T) {
	l := startNode(t, 0).listen("")
	cfg := patientConfig
	cfg.Addrs, cfg.TLS = []string{l.addr}, new(tls.Config)
	_, err := client.DialConfig(t.Context(), cfg)
	var lost *client.ConnError
	assert.Equal(t, true, errors.As(err, &lost))
	assert.Equal(t, l.addr, lost.Addr)
}

// History ends with the present, whatever the last rev was about.
func TestHistory(t *testing.T) {
	n := startNode(t, 100)
	first := n.set("/a/1", "")
	n.set("/b", "")
	second := n.set("/a/2", "")
	c := dial(t, n.listen(""))
	read := func(glob string, rev int64) (revs []int64) {
		for ev, err := range c.History(t.Context(), glob, rev) {
			assert.Equal(t, nil, err)
			revs = append(revs, ev.Rev)
		}
		return revs
	}
	assert.Equal(t, []int64{first, second}, read("/a/*", 1))
	n.set("/b", "")
	assert.Equal(t, []int64{second}, read("/a/*", second))
	assert.Equal(t, 4, len(read("/**", first)))
	assert.Equal(t, 0, len(read("/none", 1)))
	assert.Equal(t, 0, len(read("/**", 1000)))
	for range 200 {
		n.set("/b", "")
	}
	var last error
	for _, last = range c.History(t.Context(), "/a/*", 1) {
	}
	assert.T(t, errors.Is(last, client.ErrTooLate), last)
}

func TestResume(t *testing.T) {
	n := startNode(t, 0)
	c := dial(t, n.listen(""))
	seen := n.set("/a", "1")
	n.set("/a", "2")
	first := func(rev int64) (client.Event, error) {
		for ev, err := range c.Resume(t.Context(), "/a", rev) {
			return ev, err
		}
		panic("the watch has ended without an error")
	}
	ev, err := first(seen + 1)
	assert.Equal(t, results("2", nil), results(string(ev.Body), err))
	_, err = first(seen + 100000)
	wantErr(t, err, client.ErrUnknownRev)
	wantErr(t, err, client.ErrNewCluster)
}
