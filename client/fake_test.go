package client_test

import (
	"context"
	"errors"
	"net"
	"runtime"
	"slices"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/wire"
)

// network is a set of fake servers that follow scripts. Connections are net.Pipes, so tests can use
// the fake clock of synctest.
type network struct {
	t  *testing.T
	wg sync.WaitGroup

	mu      sync.Mutex
	scripts map[string][]func(*remote)
	dials   []dialAttempt
}

type dialAttempt struct {
	addr string
	at   time.Duration // since the network was created
}

// onNetwork runs a test with the fake clock of synctest.
func onNetwork(t *testing.T, test func(*testing.T, *network)) {
	synctest.Test(t, func(t *testing.T) { test(t, newNetwork(t)) })
}

// runOnNetwork does the same for one case of a table.
func runOnNetwork(t *testing.T, name string, test func(*testing.T, *network)) {
	t.Run(name, func(t *testing.T) { onNetwork(t, test) })
}

func newNetwork(t *testing.T) *network {
	n := &network{t: t, scripts: make(map[string][]func(*remote))}
	t.Cleanup(n.wg.Wait)
	return n
}

// serve adds scripts for connections to addr, one for each. The network refuses a connection
// without a script.
func (n *network) serve(addr string, scripts ...func(*remote)) {
	n.scripts[addr] = append(n.scripts[addr], scripts...)
}

func (n *network) dialer() func(context.Context, string, string) (net.Conn, error) {
	start := time.Now()
	return func(_ context.Context, network, addr string) (net.Conn, error) {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.dials = append(n.dials, dialAttempt{addr, time.Since(start)})
		if len(n.scripts[addr]) == 0 {
			return nil, &net.OpError{Op: "dial", Net: network, Err: syscall.ECONNREFUSED}
		}
		script := n.scripts[addr][0]
		n.scripts[addr] = n.scripts[addr][1:]
		here, there := net.Pipe()
		n.wg.Go(func() {
			defer there.Close()
			script(&remote{t: n.t, nc: there, r: wire.NewReader(there, wire.MaxFrame), cluster: "OURS"})
		})
		return here, nil
	}
}

// dialedAddrs returns the addresses in the order of the attempts.
func (n *network) dialedAddrs() (addrs []string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, d := range n.dials {
		addrs = append(addrs, d.addr)
	}
	return addrs
}

// config returns a Config that tries the addresses in the given order, with the longest delays.
func (n *network) config(addrs ...string) client.Config {
	return client.Config{
		Addrs:    addrs,
		Rand:     func() float64 { return 0.9999999999 },
		DialFunc: n.dialer(),
	}
}

// client connects to the first address that has a script.
func (n *network) client(addrs ...string) *client.Client {
	n.t.Helper()
	return n.dial(n.config(addrs...))
}

// dial returns a client that the end of the test closes.
func (n *network) dial(cfg client.Config) *client.Client {
	n.t.Helper()
	c, err := client.DialConfig(n.t.Context(), cfg)
	assert.Equal(n.t, nil, err)
	n.t.Cleanup(func() { c.Close() })
	return c
}

// remote is a connection at the fake server. An unexpected request fails the test and ends the
// script.
type remote struct {
	t  *testing.T
	nc net.Conn
	r  *wire.Reader

	rev     int64  // the last one reported
	cluster string // the id that it reports
	greeted bool

	knowsWatch    bool
	answersProbes bool // next answers the requests for the condition
}

// next returns the next request, or nil when the client has disconnected. It answers requests for
// the id of the cluster itself. It refuses each WATCH, unless knowsWatch is set.
func (p *remote) next() *wire.Request {
	for {
		r := p.read()
		switch {
		case r.GetPath() == wire.ClusterPath:
			p.greeted = true
			p.send(r, file(p.rev, p.cluster))
		case r.GetVerb() == wire.Request_REV && r.GetWorking() && p.answersProbes:
			p.send(r, &wire.Response{Rev: &p.rev})
		case r.GetVerb() == wire.Request_WATCH && !p.knowsWatch:
			p.send(r, errorResponse(wire.Response_UNKNOWN_VERB, ""))
		default:
			return r
		}
	}
}

func (p *remote) read() *wire.Request {
	body, err := p.r.Next()
	if err != nil {
		return nil
	}
	var r wire.Request
	if err := wire.Decode(body, &r); err != nil {
		p.fatalf("bad request: %v", err)
	}
	return &r
}

// want returns the next request, which must have one of the verbs.
func (p *remote) want(verbs ...wire.Request_Verb) *wire.Request {
	r := p.next()
	if r == nil {
		p.fatalf("client hung up instead of %v", verbs)
	}
	if !slices.Contains(verbs, r.GetVerb()) {
		p.fatalf("got %v, want %v", r, verbs)
	}
	return r
}

// send sends a response with the tag of r. It ignores errors: the client may have disconnected.
func (p *remote) send(r *wire.Request, a *wire.Response) {
	a.Tag = r.Tag
	frame, err := wire.AppendFrame(nil, a)
	if err != nil {
		p.fatalf("%v", err)
	}
	p.raw(frame)
}

func (p *remote) raw(b []byte) { _, _ = p.nc.Write(b) }

// handshake answers the first requests of a connection. Later it answers one REV.
func (p *remote) handshake(rev int64) {
	p.rev = rev
	p.send(p.want(wire.Request_REV), &wire.Response{Rev: &rev})
	if p.greeted {
		return
	}
	p.greeted = true
	r := p.read()
	if r.GetPath() != wire.ClusterPath {
		p.fatalf("got %v instead of a request for the cluster", r)
	}
	p.send(r, file(rev, p.cluster))
}

// ignoreRest answers nothing more and returns when the client disconnects.
func (p *remote) ignoreRest() {
	for p.next() != nil {
	}
}

// answerRevs answers only REV from now on, and returns when the client disconnects.
func (p *remote) answerRevs() {
	for r := p.next(); r != nil; r = p.next() {
		if r.GetVerb() == wire.Request_REV {
			p.send(r, &wire.Response{Rev: &p.rev})
		}
	}
}

func (p *remote) fatalf(format string, args ...any) {
	p.t.Errorf("fake server: "+format, args...)
	runtime.Goexit()
}

// file is the response to a GET.
func file(rev int64, body string) *wire.Response {
	return &wire.Response{Rev: &rev, Value: []byte(body)}
}

// event is the response to a WAIT or a WALK.
func event(rev int64, path, body string) *wire.Response {
	flags := client.FlagSet
	return &wire.Response{Rev: &rev, Path: &path, Value: []byte(body), Flags: &flags}
}

func errorResponse(code wire.Response_Err, detail string) *wire.Response {
	a := &wire.Response{ErrCode: &code}
	if detail != "" {
		a.ErrDetail = &detail
	}
	return a
}

// A call makes one request and returns its error.
type call func(context.Context, *client.Client) error

// results returns the results of a function, so that a test can compare them at once.
func results(r ...any) []any { return r }

// errorOf returns the last result of a function.
func errorOf(results ...any) error {
	err, _ := results[len(results)-1].(error)
	return err
}

func get(rev int64) call {
	return func(ctx context.Context, c *client.Client) error { return errorOf(c.Get(ctx, "/a", rev)) }
}

func wait(from int64) call {
	return func(ctx context.Context, c *client.Client) error { return errorOf(c.Wait(ctx, "/a", from)) }
}

func set(guard int64) call {
	return func(ctx context.Context, c *client.Client) error {
		return errorOf(c.Set(ctx, "/a", guard, []byte("x")))
	}
}

func del(guard int64) call {
	return func(ctx context.Context, c *client.Client) error { return c.Del(ctx, "/a", guard) }
}

// repeatable has the requests that the client may send again, but for REV, which it sends by itself.
var repeatable = map[wire.Request_Verb]call{
	wire.Request_GET:    get(client.Now),
	wire.Request_WAIT:   wait(3),
	wire.Request_STAT:   func(ctx context.Context, c *client.Client) error { return errorOf(c.Stat(ctx, "/a", client.Now)) },
	wire.Request_WALK:   func(ctx context.Context, c *client.Client) error { return errorOf(c.WalkAt(ctx, "/a", 0, client.Now)) },
	wire.Request_GETDIR: func(ctx context.Context, c *client.Client) error { return errorOf(c.GetdirAt(ctx, "/", 0, client.Now)) },
	wire.Request_SELF:   func(ctx context.Context, c *client.Client) error { return errorOf(c.Self(ctx)) },
	wire.Request_NOP:    func(ctx context.Context, c *client.Client) error { return c.Nop(ctx) },
	wire.Request_ACCESS: func(ctx context.Context, c *client.Client) error { return c.Access(ctx, "s") },
}

// wantErr fails the test unless err is each of the targets.
func wantErr(t *testing.T, err error, targets ...error) {
	t.Helper()
	for _, target := range targets {
		if !errors.Is(err, target) {
			t.Fatalf("got the error %v, want %v", err, target)
		}
	}
}

// wantBody fails the test unless /a has this body.
func wantBody(t *testing.T, c *client.Client, want string) {
	t.Helper()
	if body, _, err := c.Get(t.Context(), "/a", client.Now); err != nil || string(body) != want {
		t.Fatalf("Get(/a) = %q, %v, want %q", body, err, want)
	}
}

// wantServer fails the test unless the server with this id answers.
func wantServer(t *testing.T, c *client.Client, want string) {
	t.Helper()
	if id, err := c.Self(t.Context()); err != nil || id != want {
		t.Fatalf("Self() = %q, %v, want %q", id, err, want)
	}
}
