package client_test

import (
	"maps"
	"net"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/internal/health"
	"github.com/ha/doozerd/internal/wire"
)

// A cluster is a set of fake servers that have one tree, with sessions. Tests decide what becomes of each request.
type cluster struct {
	*network
	addrs []string

	mu         sync.Mutex // guards what follows
	fate       func(addr string, r *wire.Request) fate
	rev        int64
	files      map[string]boundFile
	events     []*wire.Response
	changed    chan struct{} // closed at the next event
	sessions   map[string]*fakeSession
	seen       []seenRequest
	conditions map[string]health.Condition // by address
	isOld      bool                        // a RENEW renews only one session, as in release 1.2.0
}

type boundFile struct {
	rev     int64
	body    string
	session string
}

type fakeSession struct {
	ttl     time.Duration
	renewed time.Time
	marked  bool
}

type seenRequest struct {
	addr string
	at   time.Time
	*wire.Request
}

// What becomes of a request. The zero value is that it is applied and answered.
type fate struct {
	delay    time.Duration  // before it is applied, unless it is a WATCH
	ignored  bool           // it is neither applied nor answered
	hangUp   bool           // the connection ends at once, without an answer; the request may be applied all the same
	response *wire.Response // what is answered instead of applying it
}

// grantedPart is the part of its ttl for which a session is renewed: contact of a voter is a little older than the request.
const grantedPart = 0.9

// onCluster runs a test with three servers and the fake clock of synctest.
func onCluster(t *testing.T, test func(*testing.T, *cluster)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		cl := &cluster{
			network: newNetwork(t), addrs: []string{"a:1", "b:1", "c:1"},
			rev: 10, files: map[string]boundFile{}, changed: make(chan struct{}), sessions: map[string]*fakeSession{},
		}
		for _, addr := range cl.addrs {
			cl.serve(addr, slices.Repeat([]func(*remote){func(p *remote) { cl.answer(addr, p) }}, 1000)...)
		}
		test(t, cl)
	})
}

// connect returns a client with the fake clock. It connects to the first server.
func (cl *cluster) connect() *client.Client {
	cl.t.Helper()
	return cl.connectWith(cl.config(cl.addrs...))
}

func (cl *cluster) connectWith(cfg client.Config) *client.Client {
	cl.t.Helper()
	c := cl.dial(cfg)
	begun := time.Now()
	c.SetClock(func() time.Duration { return time.Since(begun) })
	return c
}

// open returns a session of 10 seconds.
func (cl *cluster) open(c *client.Client) *client.Session {
	cl.t.Helper()
	s, err := c.OpenSession(cl.t.Context(), client.SessionConfig{Owner: "test"})
	assert.Equal(cl.t, nil, err)
	return s
}

// slowConn is a connection that transfers large values slowly, and others at once.
type slowConn struct {
	net.Conn
	writing chan struct{} // full while a frame is written. With a mutex, the fake clock would stand still
}

const bytesPerSecond = 128 << 10

func (c *slowConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p[:min(len(p), bytesPerSecond/4)])
	if n == bytesPerSecond/4 {
		time.Sleep(time.Second / 4) // on the fake clock
	}
	return n, err
}

func (c *slowConn) Write(p []byte) (int, error) {
	c.writing <- struct{}{}
	defer func() { <-c.writing }()
	for part := range slices.Chunk(p, bytesPerSecond/4) {
		if _, err := c.Conn.Write(part); err != nil {
			return 0, err
		}
		if len(part) == bytesPerSecond/4 {
			time.Sleep(time.Second / 4) // on the fake clock
		}
	}
	return len(p), nil
}

// answer serves one connection.
func (cl *cluster) answer(addr string, p *remote) {
	nc := &slowConn{p.nc, make(chan struct{}, 1)}
	p.nc, p.r = nc, wire.NewReader(nc, wire.MaxFrame)
	cancels := map[int32]chan struct{}{}
	defer func() {
		for _, cancelled := range cancels {
			close(cancelled)
		}
	}()
	for r := p.read(); r != nil; r = p.read() {
		f := cl.fateOf(addr, r)
		switch {
		case f.ignored:
		case f.response != nil:
			time.Sleep(f.delay) // on the fake clock
			p.send(r, f.response)
		case f.hangUp && f.delay == 0:
			cl.apply(r)
		case f.delay > 0 && r.GetVerb() != wire.Request_WATCH && r.GetVerb() != wire.Request_CANCEL:
			cl.wg.Go(func() {
				time.Sleep(f.delay) // on the fake clock
				p.send(r, cl.apply(r))
			})
		case r.GetVerb() == wire.Request_WATCH:
			cancelled := make(chan struct{}, 1)
			cancels[r.GetTag()] = cancelled
			cl.wg.Go(func() { cl.watch(p, r, cancelled) })
		case r.GetVerb() == wire.Request_CANCEL:
			if cancelled := cancels[r.GetOtherTag()]; cancelled != nil {
				cancelled <- struct{}{}
				delete(cancels, r.GetOtherTag())
			}
			p.send(r, &wire.Response{})
		default:
			a := cl.apply(r)
			if isSending := len(nc.writing) > 0; len(a.Value) >= bytesPerSecond || isSending {
				cl.wg.Go(func() { p.send(r, a) }) // a server goes on reading while it sends a large value
			} else {
				p.send(r, a)
			}
		}
		if f.hangUp {
			return
		}
	}
}

func (cl *cluster) fateOf(addr string, r *wire.Request) fate {
	cl.mu.Lock()
	defer cl.mu.Unlock()
	cl.seen = append(cl.seen, seenRequest{addr, time.Now(), r})
	if condition := cl.conditions[addr]; r.GetWorking() && condition != health.Working {
		if r.GetVerb() == wire.Request_REV {
			return fate{response: &wire.Response{Rev: ptr(cl.rev), Flags: ptr(int32(condition))}}
		}
		return fate{response: errorResponse(wire.Response_OTHER, wire.DetailNotWorking+condition.String())}
	}
	if cl.fate == nil {
		return fate{}
	}
	return cl.fate(addr, r)
}

// decide sets what becomes of further requests. By default each is answered. f is called with the mutex held.
func (cl *cluster) decide(f func(addr string, r *wire.Request) fate) {
	cl.mu.Lock()
	defer cl.mu.Unlock()
	cl.fate = f
}

// decideFirst sets what becomes of the next request with this verb. All others are answered.
func (cl *cluster) decideFirst(verb wire.Request_Verb, f func() fate) {
	isFirst := first(verb)
	cl.decide(func(_ string, r *wire.Request) fate {
		if isFirst(r) {
			return f()
		}
		return fate{}
	})
}

// forget makes requests forget those until now, and returns their number.
func (cl *cluster) forget() int {
	cl.mu.Lock()
	defer cl.mu.Unlock()
	n := len(cl.seen)
	cl.seen = nil
	return n
}

func (cl *cluster) newestRev() int64 {
	cl.mu.Lock()
	defer cl.mu.Unlock()
	return cl.rev
}

func (cl *cluster) fileAt(path string) boundFile {
	cl.mu.Lock()
	defer cl.mu.Unlock()
	return cl.files[path]
}

// paths returns the paths of all files outside of /ctl, as soon as all goroutines wait.
func (cl *cluster) paths() string {
	synctest.Wait()
	cl.mu.Lock()
	defer cl.mu.Unlock()
	return strings.Join(append(cl.matching("/*"), cl.matching("/lock.line/*")...), " ")
}

// interfere changes the tree.
func (cl *cluster) interfere(f func(*cluster)) {
	cl.mu.Lock()
	defer cl.mu.Unlock()
	f(cl)
}

// requests returns the requests with this verb.
func (cl *cluster) requests(verb wire.Request_Verb) (found []seenRequest) {
	cl.mu.Lock()
	defer cl.mu.Unlock()
	for _, r := range cl.seen {
		if r.GetVerb() == verb {
			found = append(found, r)
		}
	}
	return found
}

// apply does what a request asks for, and returns the response.
func (cl *cluster) apply(r *wire.Request) *wire.Response {
	cl.mu.Lock()
	defer cl.mu.Unlock()
	for id, s := range cl.sessions {
		if time.Since(s.renewed) > s.ttl*6/5 {
			cl.end(id)
		}
	}
	f := cl.files[r.GetPath()]
	switch r.GetVerb() {
	case wire.Request_REV:
		return &wire.Response{Rev: ptr(cl.rev)}
	case wire.Request_GET:
		if r.GetPath() == wire.ClusterPath {
			return file(cl.rev, "OURS")
		}
		return file(f.rev, f.body)
	case wire.Request_STAT:
		return &wire.Response{Rev: &f.rev, Len: ptr(int32(len(f.body)))}
	case wire.Request_LATEST: // a barrier, which reads the root
		return errorResponse(wire.Response_ISDIR, "")
	case wire.Request_WALK:
		return cl.walk(r)
	case wire.Request_SET, wire.Request_DEL, wire.Request_TXN:
		return cl.change(r)
	case wire.Request_NOP, wire.Request_ACCESS:
		return &wire.Response{}
	}
	return cl.applyToSession(r)
}

func (cl *cluster) applyToSession(r *wire.Request) *wire.Response {
	id := r.GetSession()
	s := cl.sessions[id]
	if r.GetVerb() == wire.Request_OPEN {
		if s != nil {
			return errorResponse(wire.Response_REV_MISMATCH, "")
		}
		s = &fakeSession{ttl: time.Duration(r.GetTtl()) * time.Millisecond, renewed: time.Now()}
		cl.sessions[id] = s
		cl.set(ctl.SessionDir+id, string(ctl.Session{TTL: s.ttl, Owner: string(r.GetValue())}.Append(nil)), "")
		return &wire.Response{Rev: ptr(cl.rev), Ttl: s.grant()}
	}
	switch {
	case s == nil, s.marked && r.GetVerb() != wire.Request_HELD:
		return errorResponse(wire.Response_NOSESSION, "")
	case r.GetVerb() == wire.Request_RENEW:
		s.renewed = time.Now()
		a := &wire.Response{Ttl: s.grant()}
		if more := strings.Fields(r.GetMoreSessions()); len(more) > 0 && !cl.isOld {
			a.Len = ptr(int32(1 + len(more)))
			for _, id := range more {
				if other := cl.applyToSession(&wire.Request{Verb: r.Verb, Session: &id}); other.ErrCode != nil {
					a = other
				}
			}
		}
		return a
	case r.GetVerb() == wire.Request_END:
		cl.end(id)
	case r.GetVerb() == wire.Request_MARK:
		s.marked = true
	case r.GetVerb() == wire.Request_HELD:
		var held string
		for _, p := range slices.Sorted(maps.Keys(cl.files)) {
			if cl.files[p].session == id {
				held += p + "\n"
			}
		}
		return &wire.Response{Value: []byte(held)}
	default:
		return errorResponse(wire.Response_UNKNOWN_VERB, "")
	}
	return &wire.Response{}
}

func (s *fakeSession) grant() *int32 {
	return ptr(int32(grantedPart * float64(s.ttl.Milliseconds())))
}

func (cl *cluster) end(id string) {
	delete(cl.sessions, id)
	cl.del(ctl.SessionDir + id)
	for _, p := range slices.Sorted(maps.Keys(cl.files)) {
		if cl.files[p].session == id {
			cl.del(p)
		}
	}
}

func (cl *cluster) set(path, body, session string) {
	if session == "" {
		session = cl.files[path].session
	}
	cl.rev++
	cl.files[path] = boundFile{cl.rev, body, session}
	cl.publish(event(cl.rev, path, body))
}

func (cl *cluster) del(path string) {
	delete(cl.files, path)
	cl.rev++
	e := event(cl.rev, path, "")
	*e.Flags = client.FlagDel
	cl.publish(e)
}

func (cl *cluster) publish(e *wire.Response) {
	cl.events = append(cl.events, e)
	close(cl.changed)
	cl.changed = make(chan struct{})
}

// change applies a write.
func (cl *cluster) change(r *wire.Request) *wire.Response {
	changes := r.Changes
	switch r.GetVerb() {
	case wire.Request_SET:
		changes = []*wire.Change{{Op: wire.Change_SET.Enum(), Path: r.Path, Rev: r.Rev, Value: r.Value, Session: r.Session}}
	case wire.Request_DEL:
		changes = []*wire.Change{{Op: wire.Change_DEL.Enum(), Path: r.Path, Rev: r.Rev}}
	}
	for i, c := range changes {
		if code := cl.refusal(c); code != 0 {
			a := errorResponse(code, "")
			if r.GetVerb() == wire.Request_TXN && code != wire.Response_NOSESSION {
				a.ErrChange = ptr(int32(i))
			}
			return a
		}
	}
	for _, c := range changes {
		switch c.GetOp() {
		case wire.Change_SET:
			cl.set(c.GetPath(), string(c.Value), c.GetSession())
		case wire.Change_DEL:
			cl.del(c.GetPath())
		}
	}
	return &wire.Response{Rev: ptr(cl.rev)}
}

// refusal returns why c cannot be made, or 0.
func (cl *cluster) refusal(c *wire.Change) wire.Response_Err {
	for p := range cl.files {
		if strings.HasPrefix(p, c.GetPath()+"/") {
			return wire.Response_ISDIR
		}
	}
	if c.GetRev() != client.Clobber && cl.files[c.GetPath()].rev > c.GetRev() {
		return wire.Response_REV_MISMATCH
	}
	if s := cl.sessions[c.GetSession()]; c.Session != nil && (s == nil || s.marked) {
		return wire.Response_NOSESSION
	}
	return 0
}

func (cl *cluster) matching(glob string) (paths []string) {
	for _, p := range slices.Sorted(maps.Keys(cl.files)) {
		if ok, _ := path.Match(glob, p); ok {
			paths = append(paths, p)
		}
	}
	return paths
}

func (cl *cluster) walk(r *wire.Request) *wire.Response {
	paths := cl.matching(r.GetPath())
	if int(r.GetOffset()) >= len(paths) {
		return errorResponse(wire.Response_RANGE, "")
	}
	p := paths[r.GetOffset()]
	return event(cl.files[p].rev, p, cl.files[p].body)
}

// watch answers a WATCH until it is cancelled, or the connection ends, which closes the channel.
func (cl *cluster) watch(p *remote, r *wire.Request, cancelled <-chan struct{}) {
	var responses []*wire.Response
	cl.mu.Lock()
	next := r.GetRev()
	if r.Rev == nil {
		for _, path := range cl.matching(r.GetPath()) {
			f := cl.files[path]
			responses = append(responses, flagged(event(f.rev, path, f.body), wire.FlagState))
		}
		responses = append(responses, position(cl.rev))
		next = cl.rev + 1
	}
	for {
		for _, e := range cl.events {
			if ok, _ := path.Match(r.GetPath(), e.GetPath()); ok && e.GetRev() >= next {
				responses = append(responses, &wire.Response{Rev: e.Rev, Path: e.Path, Value: e.Value, Flags: e.Flags})
			}
		}
		next = cl.rev + 1
		changed := cl.changed
		cl.mu.Unlock()
		for _, a := range responses {
			p.send(r, a)
		}
		select {
		case <-changed:
		case _, isCancel := <-cancelled:
			if isCancel {
				p.send(r, errorResponse(wire.Response_OTHER, "cancelled"))
			}
			return
		}
		responses = nil
		cl.mu.Lock()
	}
}
