package client_test

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/wire"
)

// startOver puts an empty cluster behind l, and makes c join it.
func startOver(t *testing.T, c *client.Client, l *listener) {
	t.Helper()
	l.stop()
	l.n = startNode(t, 0)
	l.start("")
	wantErr(t, errorOf(c.Rev(t.Context())), client.ErrNewCluster)
	c.StartOver()
	assert.Equal(t, nil, c.Nop(t.Context()))
}

// elect opens a session, and makes it the master.
func elect(t *testing.T, c *client.Client, body string) (*client.Session, *client.Lock) {
	t.Helper()
	s, err := c.OpenSession(t.Context(), client.SessionConfig{})
	assert.Equal(t, nil, err)
	l, err := s.Elect(t.Context(), "/master", []byte(body))
	assert.Equal(t, nil, err)
	return s, l
}

// The old token is the higher one, so it would pass as a guard.
func TestUnlockSparesLockOfNewCluster(t *testing.T) {
	n := startNode(t, 0)
	for range 100 {
		n.set("/a", "")
	}
	l := n.listen("")
	c := dial(t, l)
	session, old := elect(t, c, "old")
	startOver(t, c, l)
	_, master := elect(t, c, "new")
	assert.T(t, master.Token() < old.Token())

	assert.Equal(t, nil, old.Unlock(t.Context()))
	assert.Equal(t, results([]byte("new"), master.Token(), nil), results(c.GetLatest(t.Context(), "/master")))
	wantErr(t, context.Cause(session.Context()), client.ErrNoSession)

	// A program may derive its next context from that of the old lock.
	assert.Equal(t, nil, c.Nop(context.WithoutCancel(old.Context())))
}

// errorsOf returns the errors of a loop, and nil for each of its values.
func errorsOf[T any](loop iter.Seq2[T, error]) iter.Seq[error] {
	return func(yield func(error) bool) {
		for _, err := range loop {
			if !yield(err) {
				return
			}
		}
	}
}

func TestBusyLoopsEndAfterStartOver(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	n := startNode(t, 0)
	first := n.set("/d/first", "")
	for i := range 100 {
		n.set(fmt.Sprint("/d/", i), "")
	}
	l := n.listen("")
	c := dial(t, l)
	busy := map[string]func() (error, bool){}
	for name, loop := range map[string]iter.Seq[error]{
		"Watch":       errorsOf(c.Watch(ctx, "/d/*", first)),
		"Resume":      errorsOf(c.Resume(ctx, "/d/*", first)),
		"WatchBlocks": errorsOf(c.WatchBlocks(ctx, "/d/*", first, 0)),
		"WatchState":  errorsOf(c.WatchState(ctx, "/d/*")),
		"Follow":      errorsOf(c.Follow(ctx, "/d/*")),
		"Walk":        errorsOf(c.Walk(ctx, "/d/*", client.Now)),
		"Getdir":      errorsOf(c.Getdir(ctx, "/d", client.Now)),
	} {
		next, stop := iter.Pull(loop)
		defer stop()
		assert.Equal(t, results(nil, true), results(next()), name)
		busy[name] = next
	}
	startOver(t, c, l)
	for name, next := range busy {
		err, hasMore := next()
		for err == nil && hasMore {
			err, hasMore = next()
		}
		if !errors.Is(err, client.ErrNewCluster) {
			t.Errorf("%s ends with %v", name, err)
		}
	}
}

// Another goroutine calls StartOver while a call with an old rev waits for a connection.
func TestWaitingCallIsNotSentAfterStartOver(t *testing.T) {
	for name, send := range map[string]call{"set": set(9), "del": del(9), "read": get(9), "wait": wait(11)} {
		runOnNetwork(t, name, func(t *testing.T, n *network) {
			n.serve("a:1", at(10))
			c := n.client("a:1")
			synctest.Wait()
			failed := make(chan error)
			go func() { failed <- send(t.Context(), c) }()
			synctest.Wait()
			c.StartOver()
			n.mu.Lock()
			n.serve("a:1", inCluster("OTHER", answering(wire.Request_SELF, &wire.Response{Value: []byte("new")})))
			n.mu.Unlock()
			wantErr(t, <-failed, client.ErrNewCluster)
			wantServer(t, c, "new")
		})
	}
}

func TestStartOverInSameClusterEndsNothing(t *testing.T) {
	onCluster(t, func(t *testing.T, cl *cluster) {
		c, isDown := cl.connectUnlessDown()
		s := cl.open(c)
		l := lock(t, s)
		cl.disconnect(c, isDown)
		c.StartOver()
		isDown.Store(false)
		time.Sleep(time.Minute) // on the fake clock
		assert.Equal(t, nil, l.Context().Err())
		assert.Equal(t, nil, l.Unlock(t.Context()))
		assert.Equal(t, "", cl.paths())
	})
}

// connectUnlessDown returns a client whose new connections fail while isDown is set.
func (cl *cluster) connectUnlessDown() (c *client.Client, isDown *atomic.Bool) {
	cfg, isDown := cl.config(cl.addrs...), new(atomic.Bool)
	dial := cfg.DialFunc
	cfg.DialFunc = func(ctx context.Context, network, addr string) (net.Conn, error) {
		if isDown.Load() {
			return nil, errors.New("the network is down")
		}
		return dial(ctx, network, addr)
	}
	return cl.connectWith(cfg), isDown
}

// disconnect leaves such a client without a connection.
func (cl *cluster) disconnect(c *client.Client, isDown *atomic.Bool) {
	isDown.Store(true)
	cl.decideFirst(wire.Request_NOP, func() fate { return fate{hangUp: true} })
	ctx, cancel := context.WithTimeout(cl.t.Context(), time.Millisecond)
	defer cancel()
	wantErr(cl.t, c.Nop(ctx), context.DeadlineExceeded)
}
