package client_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/ctl"
)

// openAt returns a session of a client of its own.
func openAt(t *testing.T, at ...*listener) *client.Session {
	t.Helper()
	s, err := dial(t, at...).OpenSession(t.Context(), client.SessionConfig{TTL: ctl.MaxTTL, Owner: "test"})
	assert.Equal(t, nil, err)
	return s
}

// awaitSessions returns all sessions as soon as there are so many. On a busy machine there may be one more for a moment: the client
// opens another one when an answer is late, and then ends that which it does not need.
func awaitSessions(t *testing.T, c *client.Client, n int) []client.SessionInfo {
	t.Helper()
	for {
		rev, err := c.Rev(t.Context())
		assert.Equal(t, nil, err)
		all, err := c.Sessions(t.Context())
		assert.Equal(t, nil, err)
		if len(all) <= n {
			assert.Equal(t, n, len(all))
			return all
		}
		_, err = c.Wait(t.Context(), ctl.SessionDir+"*", rev+1)
		assert.Equal(t, nil, err)
	}
}

func TestSessionWithRealServer(t *testing.T) {
	l := startNode(t, 0).listen("")
	c := dial(t, l)
	ctx := t.Context()
	s, err := c.OpenSession(ctx, client.SessionConfig{TTL: ctl.MinTTL, Owner: "nightly on web1"})
	assert.Equal(t, nil, err)
	rev, err := s.Set(ctx, "/service/web", client.Missing, []byte("10.0.0.7:8080"))
	assert.Equal(t, nil, err)
	held, err := s.Lock(ctx, "/lock/a")
	assert.Equal(t, nil, err)
	assert.T(t, held.Token() > rev)
	other := openAt(t, l)
	assert.Equal(t, client.ErrLocked, errorOf(other.TryLock(ctx, "/lock/a")))

	all := awaitSessions(t, c, 2)
	for _, info := range all {
		assert.T(t, info.Addr != "" && !info.Since.IsZero(), info)
		if info.ID == s.ID() {
			assert.Equal(t, []any{"nightly on web1", ctl.MinTTL, false}, []any{info.Owner, info.TTL, info.Marked})
			assert.Equal(t, []string{"/lock/a", "/service/web"}, info.Files)
		}
	}

	waiting := make(chan *client.Lock)
	go func() {
		l, _ := other.Elect(ctx, "/lock/a", []byte("other"))
		waiting <- l
	}()
	_, err = c.Wait(ctx, "/lock/a.line/*", 1)
	assert.Equal(t, nil, err)
	assert.Equal(t, nil, c.MarkSession(ctx, s.ID()))
	<-held.Context().Done()
	wantErr(t, context.Cause(s.Context()), client.ErrNoSession)
	assert.Equal(t, nil, s.Close(ctx))
	next := <-waiting
	assert.T(t, next.Token() > held.Token())
	body, rev, err := c.Get(ctx, "/lock/a", client.Now)
	assert.Equal(t, results("other", next.Token(), nil), results(string(body), rev, err))
	rev, _, err = c.Stat(ctx, "/service/web", client.Now)
	assert.Equal(t, results(client.Missing, nil), results(rev, err))
	rev, _, err = c.Stat(ctx, "/lock/a.line", client.Now)
	assert.Equal(t, results(client.Missing, nil), results(rev, err))

	assert.Equal(t, nil, c.EndSession(ctx, other.ID()))
	rev, _, err = c.Stat(ctx, "/lock/a", client.Now)
	assert.Equal(t, results(client.Missing, nil), results(rev, err))
}

// While servers restart, each client adds one to a number again and again. If two had the lock at the same time, the number would be
// too low.
func TestLockWhileServersRestart(t *testing.T) {
	const clients, rounds, perServer = 8, 10, 9
	n := startNode(t, 100000)
	servers := []*listener{n.listen(""), n.listen("")}
	counted := make(chan error)
	for range clients {
		s, c := openAt(t, servers...), dial(t, servers...)
		go func() {
			for range rounds {
				counted <- countWithLock(s, c)
			}
		}()
	}
	for i := range clients * rounds {
		assert.Equal(t, nil, <-counted)
		if i%perServer == 0 {
			for _, l := range servers {
				l.stop()
				l.start("")
			}
		}
	}
	body, _, err := dial(t, servers...).Get(t.Context(), "/count", client.Now)
	assert.Equal(t, results(fmt.Sprint(clients*rounds), nil), results(string(body), err))
}

func countWithLock(s *client.Session, c *client.Client) error {
	ctx := context.Background()
	l, err := s.Lock(ctx, "/lock")
	if err != nil {
		return err
	}
	return errors.Join(count(ctx, c), l.Unlock(ctx))
}

// count adds one to the number in /count. The guard refuses late copies of the write.
func count(ctx context.Context, c *client.Client) error {
	read := func() (n int, rev int64, err error) {
		if err := c.Nop(ctx); err != nil {
			return 0, 0, err
		}
		body, rev, err := c.Get(ctx, "/count", client.Now)
		_, _ = fmt.Sscan(string(body), &n) // 0 if there is no file
		return n, rev, err
	}
	before, guard, err := read()
	for n := before; n == before && err == nil; n, _, err = read() {
		if _, err := c.Set(ctx, "/count", guard, fmt.Append(nil, before+1)); err != nil && !errors.Is(err, client.ErrUnknownOutcome) {
			return err
		}
	}
	return err
}

// The client must take the waiver off each grant, because the server ends the session after the short ttl.
func TestShortSessionReliesOnlyOnItsTTL(t *testing.T) {
	const ttl = 2500 * time.Millisecond
	c := dial(t, startNode(t, 0).listen(""))
	s, err := c.OpenSession(t.Context(), client.SessionConfig{TTL: ttl})
	assert.Equal(t, nil, err)
	assert.Equal(t, ttl, awaitSessions(t, c, 1)[0].TTL)
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for before, isRenewed := ttl, false; !isRenewed && s.Context().Err() == nil; <-tick.C {
		left := s.Remaining()
		assert.T(t, left <= ttl, left)
		before, isRenewed = left, left > before
	}
}
