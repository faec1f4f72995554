package main

import (
	"context"
	"io"
	"net"
	"strings"
	"syscall"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/cmd/doozer/internal/console"
	"github.com/ha/doozerd/cmd/doozer/internal/leased"
	"github.com/ha/doozerd/internal/test/testnode"
	"github.com/ha/doozerd/peer"
	"github.com/ha/doozerd/server"
	"github.com/ha/doozerd/store"
)

// A muteNode answers only a refused mark of a session. After a successful mark, it calls marked instead.
type muteNode struct {
	*peer.Node
	marked func()
}

func (n muteNode) MarkSessionAs(by *store.Envelope, id string, done func(error)) {
	n.Node.MarkSessionAs(by, id, func(err error) {
		if err != nil {
			done(err)
			return
		}
		n.marked()
	})
}

func TestUnlockSaysOutcomeUnknownOnlyWithoutAnAnswer(t *testing.T) {
	ctx, signal := context.WithCancelCause(t.Context())
	defer signal(nil)
	terminate := func() { signal(leased.SignalError{Signal: syscall.SIGTERM}) }
	l, err := net.Listen("tcp", "127.0.0.1:0")
	assert.Equal(t, nil, err)
	_, stop, err := testnode.Serve(l, peer.Config{}, func(n *peer.Node) server.Config {
		return server.Config{Node: muteNode{n, terminate}, Desk: peer.Desk{Node: n}}
	})
	assert.Equal(t, nil, err)
	defer stop()
	cl, err := client.Dial(t.Context(), l.Addr().String())
	assert.Equal(t, nil, err)
	defer cl.Close()
	session, err := cl.OpenSession(t.Context(), client.SessionConfig{})
	assert.Equal(t, nil, err)

	unlock := func(id string, status, doubts int) {
		var stderr strings.Builder
		e := env{args: []string{"-a", l.Addr().String(), "unlock", id}, Console: console.Console{Stdout: io.Discard, Stderr: &stderr}}
		assert.Equal(t, status, run(ctx, e), stderr.String())
		assert.Equal(t, doubts, strings.Count(stderr.String(), "outcome unknown"), stderr.String())
	}
	unlock("MISSING", exitError, 0)
	unlock(session.ID(), 143, 1)
}
