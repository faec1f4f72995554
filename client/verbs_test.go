package client_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/bmizerany/assert"
	"google.golang.org/protobuf/proto"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/wire"
)

func ptr[T any](v T) *T { return &v }

func TestVerbs(t *testing.T) {
	for _, v := range []struct {
		name   string
		call   func(context.Context, *client.Client) []any
		want   *wire.Request
		answer *wire.Response
		result []any
	}{
		{"Get now",
			func(ctx context.Context, c *client.Client) []any { return results(c.Get(ctx, "/a", client.Now)) },
			&wire.Request{Verb: wire.Request_GET.Enum(), Path: ptr("/a")},
			file(7, "x"), results([]byte("x"), int64(7), nil)},
		{"Get at a rev",
			func(ctx context.Context, c *client.Client) []any { return results(c.Get(ctx, "/a", 0)) },
			&wire.Request{Verb: wire.Request_GET.Enum(), Path: ptr("/a"), Rev: ptr[int64](0)},
			file(client.Missing, ""), results([]byte{}, client.Missing, nil)},
		{"Set",
			func(ctx context.Context, c *client.Client) []any {
				return results(c.Set(ctx, "/a", client.Missing, []byte("b")))
			},
			&wire.Request{Verb: wire.Request_SET.Enum(), Path: ptr("/a"), Rev: ptr[int64](0), Value: []byte("b")},
			&wire.Response{Rev: ptr[int64](9)}, results(int64(9), nil)},
		{"Del",
			func(ctx context.Context, c *client.Client) []any { return results(c.Del(ctx, "/a", client.Clobber)) },
			&wire.Request{Verb: wire.Request_DEL.Enum(), Path: ptr("/a"), Rev: ptr[int64](-1)},
			&wire.Response{}, results(nil)},
		{"Rev",
			func(ctx context.Context, c *client.Client) []any { return results(c.Rev(ctx)) },
			&wire.Request{Verb: wire.Request_REV.Enum(), Keep: new(true)},
			&wire.Response{Rev: ptr[int64](3)}, results(int64(3), nil)},
		{"Wait",
			func(ctx context.Context, c *client.Client) []any {
				ev, err := c.Wait(ctx, "/**", 5)
				return results(ev, ev.IsSet(), ev.IsDel(), err)
			},
			&wire.Request{Verb: wire.Request_WAIT.Enum(), Path: ptr("/**"), Rev: ptr[int64](5)},
			event(6, "/a", "x"),
			results(client.Event{Rev: 6, Path: "/a", Body: []byte("x"), Flags: client.FlagSet}, true, false, nil)},
		{"Nop",
			func(ctx context.Context, c *client.Client) []any { return results(c.Nop(ctx)) },
			&wire.Request{Verb: wire.Request_NOP.Enum()},
			&wire.Response{}, results(nil)},
		{"Stat",
			func(ctx context.Context, c *client.Client) []any { return results(c.Stat(ctx, "/d", 4)) },
			&wire.Request{Verb: wire.Request_STAT.Enum(), Path: ptr("/d"), Rev: ptr[int64](4)},
			&wire.Response{Rev: ptr(client.Dir), Len: ptr[int32](2)}, results(client.Dir, 2, nil)},
		{"WalkAt",
			func(ctx context.Context, c *client.Client) []any { return results(c.WalkAt(ctx, "/*", 3, client.Now)) },
			&wire.Request{Verb: wire.Request_WALK.Enum(), Path: ptr("/*"), Offset: ptr[int32](3)},
			event(6, "/a", "x"), results(client.Event{Rev: 6, Path: "/a", Body: []byte("x"), Flags: client.FlagSet}, nil)},
		{"GetdirAt, an offset beyond the protocol's",
			func(ctx context.Context, c *client.Client) []any { return results(c.GetdirAt(ctx, "/", 1<<40, 2)) },
			&wire.Request{Verb: wire.Request_GETDIR.Enum(), Path: ptr("/"), Rev: ptr[int64](2), Offset: ptr[int32](math.MaxInt32)},
			&wire.Response{Path: ptr("a")}, results("a", nil)},
		{"Self",
			func(ctx context.Context, c *client.Client) []any { return results(c.Self(ctx)) },
			&wire.Request{Verb: wire.Request_SELF.Enum()},
			&wire.Response{Value: []byte("ID")}, results("ID", nil)},
		{"Status",
			func(ctx context.Context, c *client.Client) []any { return results(c.Status(ctx)) },
			&wire.Request{Verb: wire.Request_GET.Enum(), Path: ptr(wire.StatusPath)},
			file(7, "{}"), results([]byte("{}"), nil)},
		{"Escape",
			func(ctx context.Context, c *client.Client) []any { return results(c.Escape(ctx, "ID")) },
			&wire.Request{Verb: wire.Request_SET.Enum(), Path: ptr(wire.EscapePath), Rev: ptr(client.Clobber), Value: []byte("ID")},
			&wire.Response{Rev: ptr[int64](9)}, results(nil)},
		{"Access",
			func(ctx context.Context, c *client.Client) []any { return results(c.Access(ctx, "s")) },
			&wire.Request{Verb: wire.Request_ACCESS.Enum(), Value: []byte("s")},
			&wire.Response{}, results(nil)},
	} {
		runOnNetwork(t, v.name, func(t *testing.T, n *network) {
			n.serve("a:1", func(p *remote) {
				p.handshake(1)
				r := p.want(v.want.GetVerb())
				p.send(r, v.answer)
				if r.Tag, r.Working = nil, nil; !proto.Equal(v.want, r) {
					t.Errorf("sent %v, want %v", r, v.want)
				}
				p.answerRevs()
			})
			assert.Equal(t, v.result, v.call(t.Context(), n.client("a:1")))
		})
	}
}

func TestWaitFromNowBeginsAtPresentRev(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		n.serve("a:1", func(p *remote) {
			p.handshake(8)
			p.handshake(9)
			r := p.want(wire.Request_WAIT)
			p.send(r, event(r.GetRev(), "/a", ""))
			p.ignoreRest()
		})
		ev, err := n.client("a:1").Wait(t.Context(), "/**", client.Now)
		assert.Equal(t, nil, err)
		assert.Equal(t, int64(9), ev.Rev)
	})
}

func TestErrors(t *testing.T) {
	for _, v := range []struct {
		code     wire.Response_Err
		detail   string
		sentinel error
		text     string
	}{
		{wire.Response_UNKNOWN_VERB, "", client.ErrUnknownVerb, "UNKNOWN_VERB"},
		{wire.Response_READONLY, "", client.ErrReadOnly, "READONLY"},
		{wire.Response_TOO_LATE, "", client.ErrTooLate, "TOO_LATE"},
		{wire.Response_REV_MISMATCH, "", client.ErrRevMismatch, "REV_MISMATCH"},
		{wire.Response_BAD_PATH, "", client.ErrBadPath, "BAD_PATH"},
		{wire.Response_MISSING_ARG, "", client.ErrMissingArg, "MISSING_ARG"},
		{wire.Response_RANGE, "", client.ErrRange, "RANGE"},
		{wire.Response_NOTDIR, "", client.ErrNotDir, "NOTDIR"},
		{wire.Response_ISDIR, "", client.ErrIsDir, "ISDIR"},
		{wire.Response_NOENT, "", client.ErrNoEnt, "NOENT"},
		{wire.Response_NOSESSION, "", client.ErrNoSession, "NOSESSION"},
		{wire.Response_OTHER, "permission denied", client.ErrPermission, "OTHER: permission denied"},
		{wire.Response_OTHER, "cancelled", client.ErrCancelled, "OTHER: cancelled"},
		{wire.Response_OTHER, "invalid glob pattern: /[", client.ErrBadGlob, "OTHER: invalid glob pattern: /["},
		{wire.Response_OTHER, "outcome unknown: why", client.ErrUnknownOutcome, "OTHER: outcome unknown: why"},
		{wire.Response_OTHER, "what ever", nil, "OTHER: what ever"},
		{wire.Response_TAG_IN_USE, "", nil, "TAG_IN_USE"},
		{wire.Response_Err(0), "", nil, "0"},
		{wire.Response_Err(77), "odd", nil, "77: odd"},
	} {
		runOnNetwork(t, v.text, func(t *testing.T, n *network) {
			for range 3 { // the client asks again if another server may answer otherwise
				n.serve("a:1", answering(wire.Request_GET, errorResponse(v.code, v.detail)))
			}
			err := get(client.Now)(t.Context(), n.client("a:1"))
			assert.Equal(t, v.text, err.Error())
			if v.sentinel != nil {
				wantErr(t, err, v.sentinel)
			}
			var answer *client.Error
			assert.Equal(t, true, errors.As(err, &answer))
			assert.Equal(t, client.Error{Code: client.Code(v.code), Detail: v.detail}, *answer)
		})
	}
}

func TestSentinelsAreDistinct(t *testing.T) {
	mismatch := &client.Error{Code: client.RevMismatch}
	assert.Equal(t, false, errors.Is(mismatch, client.ErrTooLate))
	assert.Equal(t, false, errors.Is(&client.Error{Code: client.TagInUse}, nil))
	assert.Equal(t, false, errors.Is(&client.Error{Code: client.Other, Detail: "permission denied!"}, client.ErrPermission))
}

func TestResponsesInAnyOrder(t *testing.T) {
	const calls = 50
	onNetwork(t, func(t *testing.T, n *network) {
		n.serve("a:1", func(p *remote) {
			p.handshake(1)
			var held []*wire.Request
			tags := make(map[int32]bool)
			for range calls {
				r := p.want(wire.Request_GET)
				held = append(held, r)
				tags[r.GetTag()] = true
			}
			if len(tags) != calls {
				t.Errorf("%d tags for %d requests under way", len(tags), calls)
			}
			for i := range held {
				r := held[len(held)-1-i]
				p.send(r, file(1, r.GetPath()))
			}
			p.ignoreRest()
		})
		c := n.client("a:1")
		var wg sync.WaitGroup
		for i := range calls {
			wg.Go(func() {
				path := fmt.Sprintf("/%d", i)
				body, _, err := c.Get(t.Context(), path, client.Now)
				if err != nil || string(body) != path {
					t.Errorf("Get(%s) = %q, %v", path, body, err)
				}
			})
		}
		wg.Wait()
	})
}

func TestConcurrentRequestsShareWrites(t *testing.T) {
	const calls = 100
	onNetwork(t, func(t *testing.T, n *network) {
		frame, err := wire.AppendFrame(nil, &wire.Request{Tag: ptr[int32](2), Verb: wire.Request_GET.Enum(), Path: ptr("/a")})
		assert.Equal(t, nil, err)
		queued, writes := make(chan struct{}), 0
		n.serve("a:1", func(p *remote) {
			p.handshake(1)
			<-queued // blocks the first write, so that the others queue
			buf := make([]byte, 64<<10)
			for got := 0; got < calls*len(frame); writes++ {
				k, err := p.nc.Read(buf)
				if err != nil {
					p.fatalf("%v", err)
				}
				got += k
			}
		})
		c := n.client("a:1")
		var wg sync.WaitGroup
		for range calls {
			wg.Go(func() {
				if get(client.Now)(t.Context(), c) == nil {
					t.Error("Get got an answer that nobody sent")
				}
			})
		}
		synctest.Wait()
		close(queued)
		wg.Wait() // the server disconnects, and there is no other
		assert.T(t, writes <= 3, writes)
	})
}

func TestTooLargeRequestIsNotSent(t *testing.T) {
	onNetwork(t, func(t *testing.T, n *network) {
		n.serve("a:1", answering(wire.Request_GET, file(5, "alive")))
		c := n.client("a:1")
		wantErr(t, errorOf(c.Set(t.Context(), "/a", client.Clobber, make([]byte, wire.MaxFrame))), client.ErrTooLarge)
		wantBody(t, c, "alive")
	})
}
