package client

import (
	"bytes"
	"context"
	"errors"
	"net"
	"runtime"
	"testing"
	"testing/synctest"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/internal/test/manual"
	"github.com/ha/doozerd/internal/wire"
	"github.com/ha/doozerd/store"
)

// The client may connect to the next server before the caller has looked at a response. The rev in
// the response must count already.
func TestRevCountsBeforeCallerGetsResponse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		servers := make(chan *server, 2)
		c, err := DialConfig(t.Context(), Config{
			Addrs: []string{"a:1"},
			DialFunc: func(context.Context, string, string) (net.Conn, error) {
				here, there := net.Pipe()
				s := &server{t, there, wire.NewReader(there, wire.MaxFrame)}
				go func() {
					s.answer(wire.Request_REV, 10)
					s.answer(wire.Request_GET, 10) // no id of a cluster
					servers <- s
				}()
				return here, nil
			},
		})
		assert.Equal(t, nil, err)
		defer c.Close()

		path, guard := "/a", Clobber
		op, err := c.begin(t.Context(), &wire.Request{Verb: wire.Request_SET.Enum(), Path: &path, Rev: &guard})
		assert.Equal(t, nil, err)
		first := <-servers
		first.answer(wire.Request_SET, 20)
		<-op.call.done
		first.nc.Close()
		<-op.call.cn.broken

		got := make(chan error, 1)
		go func() {
			_, _, err := c.Get(t.Context(), path, Now)
			got <- err
		}()
		second := <-servers                          // it has reported rev 10
		second.answer(wire.Request_STAT, int64(Dir)) // until it has applied rev 20
		second.answer(wire.Request_GET, 20)          // the id of the cluster again
		second.answer(wire.Request_GET, 20)
		assert.Equal(t, nil, <-got)
	})
}

func TestResponseCountsAfterCtxEnded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		cl := newCall(new(conn)) // not in the connection's calls any more
		answer := new(wire.Response)
		go func() {
			synctest.Wait()
			cl.complete(answer, nil)
		}()
		got, err := cl.wait(ctx)
		assert.Equal(t, nil, err)
		assert.T(t, got == answer)
	})
}

// The server may have applied the first copy of a write. That stays so if the second copy is never
// sent.
func TestOutcomeStaysUnknown(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	c := newClient(Config{Addrs: []string{"a:1"}}.withDefaults())
	defer c.Close()
	second := newCall(new(conn))
	second.complete(nil, errConnClosed)
	op := &operation{req: bareRequest(wire.Request_SET), call: second, isWrite: true, idempotent: true, maybeApplied: true}
	_, err := c.finish(ctx, op)
	assert.T(t, errors.Is(err, ErrUnknownOutcome), err)
}

func TestConnectionFoundAfterCloseIsClosed(t *testing.T) {
	c := newClient(Config{Addrs: []string{"a:1"}}.withDefaults())
	c.Close()
	here, _ := net.Pipe()
	s := &reconnect{cn: newConn(c, endpoint{name: "a:1"}, here), done: make(chan struct{})}
	found := s.cn
	c.publish(s)
	<-s.done
	<-found.broken
	assert.Equal(t, ErrClosed, s.err)
	assert.T(t, s.cn == nil)
}

// server is the other end of a connection.
type server struct {
	t  *testing.T
	nc net.Conn
	r  *wire.Reader
}

// answer reads one request, which must have the verb, and answers it with rev.
func (s *server) answer(verb wire.Request_Verb, rev int64) {
	var req wire.Request
	body, err := s.r.Next()
	if err == nil {
		err = wire.Decode(body, &req)
	}
	if err != nil || req.GetVerb() != verb {
		s.t.Errorf("got %v, %v, want %v", &req, err, verb)
		runtime.Goexit()
	}
	frame, err := wire.AppendFrame(nil, &wire.Response{Tag: req.Tag, Rev: &rev})
	if err != nil {
		s.t.Error(err)
	}
	_, _ = s.nc.Write(frame)
}

// FuzzResponses sends arbitrary bytes to a connection, in two writes. Each call must end with a
// response or an error.
func FuzzResponses(f *testing.F) {
	tag, rev, path := int32(firstTag), int64(7), "/a"
	answer, err := wire.AppendFrame(nil, &wire.Response{Tag: &tag, Rev: &rev, Path: &path, Value: []byte("x")})
	if err != nil {
		f.Fatal(err)
	}
	f.Add([]byte{}, answer)
	f.Add(answer, answer)
	f.Add(answer[:5], answer[5:])
	f.Add([]byte{255, 255, 255, 255}, []byte{0})
	f.Add([]byte{0, 0, 0, 0}, []byte{0, 0, 0, 2, 8, 2})
	f.Add([]byte{3, 0, 0, 0}, []byte{8, 1})
	f.Fuzz(func(t *testing.T, first, second []byte) {
		here, there := net.Pipe()
		cn := patientConn(here)
		var calls []*call
		for range 2 {
			cl, err := cn.start(bareRequest(wire.Request_REV), false)
			assert.Equal(t, nil, err)
			calls = append(calls, cl)
		}
		r := wire.NewReader(there, wire.MaxFrame)
		for range calls {
			_, err := r.Next()
			assert.Equal(t, nil, err)
		}
		for _, b := range [][]byte{first, second} {
			// This fails if the client has closed the connection.
			_, _ = there.Write(b)
		}
		there.Close()
		for _, cl := range calls {
			resp, err := cl.wait(context.Background())
			assert.T(t, err != nil || resp.GetTag() == cl.tag, cl.tag, resp)
			assert.Equal(t, err == nil, resp != nil, resp, err)
		}
		cn.close(ErrClosed)
	})
}

// FuzzURI checks that Validate accepts the addresses that ParseURI returns.
func FuzzURI(f *testing.F) {
	f.Add("doozer:?ca=127.0.0.1:8046&cn=x&sk=y")
	f.Add("doozer:?ca=[::1]&ca=a%20b")
	f.Add("doozer:?ca=00[")
	f.Fuzz(func(t *testing.T, uri string) {
		u, err := ParseURI(uri)
		if err != nil || len(u.Addrs) == 0 || len(u.Addrs) > MaxAddrs {
			return
		}
		assert.Equal(t, nil, Config{Addrs: u.Addrs}.Validate(), uri)
	})
}

func TestManualLimits(t *testing.T) {
	s := &Session{cfg: SessionConfig{}.withDefaults()}
	doc := manual.Section(t, "reference.md#go-client-and-doozer")
	doc.States("single address", manual.Number(balancedServers), manual.Time(redialDelay))
	manual.Section(t, "reference.md#files-and-requests").States("path of a lock", manual.Number(store.MaxPath-len(ctl.QueueSuffix+"/"+ctl.NewSessionID())))
	doc.States("ttl", manual.Time(s.cfg.TTL))
	doc.States("SessionConfig.Grace", manual.Time(s.cfg.Grace))
	doc.States("renewal interval", manual.Time(s.usableTTL()/renewalsPerLife))
}

// A context ends before those that are derived from it. In that moment the lock must not count as held any more.
func TestLockIsLostAtOnceWithItsSession(t *testing.T) {
	ended, end := context.WithCancel(context.Background())
	end()
	s := &Session{}
	s.ctx = sessionContext{ended, s}
	lock := sessionContext{context.Background(), s}
	assert.Equal(t, context.Canceled, lock.Err())
}

// With thousands of events a second, memory for each of them would cost more than the rest. Only its path needs some.
func TestMemoryForAnEventOfABlock(t *testing.T) {
	cl := &call{tag: 1, stream: newStream(true)}
	cn := &conn{watching: cl, c: new(Client)}
	frame := wire.AppendEvent(nil, &wire.Event{Tag: 1, Tagged: true, Flags: FlagSet, Rev: 7, Path: "/config/app", Time: 1, Value: make([]byte, 128)})
	const count = 1000
	perBlock := testing.AllocsPerRun(10, func() {
		for range count {
			assert.Equal(t, nil, cn.deliver(frame[4:]))
		}
		events, err := cl.stream.take()
		assert.Equal(t, []any{count, nil}, []any{len(events), err})
	})
	assert.T(t, perBlock < 1.1*count, perBlock)
}

// The reader may still have events when another goroutine finds that the connection is broken. If one of them does not fit, those
// after it must not reach the program either.
func TestNoEventIsMissingAfterAFailure(t *testing.T) {
	here, _ := net.Pipe()
	cn := patientConn(here)
	cl := newCall(cn)
	cl.tag, cl.sent, cl.stream = 1, true, newStream(true)
	cn.calls, cn.active, cn.watching = map[int32]*call{1: cl}, 1, cl
	cn.fail(errNotResponding)
	for i, size := range []int{maxStreamBytes / 2, maxStreamBytes, 1} {
		frame := wire.AppendEvent(nil, &wire.Event{Tag: 1, Tagged: true, Flags: FlagSet, Rev: int64(i + 1), Path: "/a", Value: make([]byte, size)})
		assert.Equal(t, nil, cn.deliver(frame[4:]))
	}
	events, _, err := cl.next(t.Context())
	assert.Equal(t, []any{1, nil}, []any{len(events), err})
	_, _, err = cl.next(t.Context())
	assert.Equal(t, errStreamFull, err)
}

// What the program has taken stays as it is while further events come. Then its memory is used again, unless it is large.
func TestMemoryOfBlocks(t *testing.T) {
	s := newStream(true)
	takeOne := func(size int, fill byte) []byte {
		for range 3 {
			assert.T(t, s.add(Event{Body: bytes.Repeat([]byte{fill}, size)}))
		}
		events, err := s.take()
		assert.Equal(t, []any{3, nil}, []any{len(events), err})
		return events[2].Body
	}
	first := takeOne(100, 1)
	assert.T(t, s.add(Event{Body: bytes.Repeat([]byte{2}, 50)}))
	assert.Equal(t, bytes.Repeat([]byte{1}, 100), first)
	_, err := s.take()
	assert.Equal(t, nil, err)
	takeOne(100, 3)
	assert.Equal(t, bytes.Repeat([]byte{3}, 100), first)
	takeOne(maxSpareBodies, 4)
	assert.Equal(t, 0, cap(s.spare.bodies))
}
