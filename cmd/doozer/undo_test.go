package main

import (
	"context"
	"io"
	"strings"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/cmd/doozer/internal/console"
	"github.com/ha/doozerd/internal/test/testnode"
	"github.com/ha/doozerd/peer"
)

// A slowAnswer says yes after something else has happened.
type slowAnswer func()

func (meanwhile slowAnswer) Read(p []byte) (int, error) {
	meanwhile()
	return copy(p, "y\n"), nil
}

func TestUndoKeepsChangeMadeWhileItAsks(t *testing.T) {
	_, addr := testnode.Start(t, peer.Config{})
	ctx := context.Background()
	cl, err := client.Dial(ctx, addr)
	assert.Equal(t, nil, err)
	defer cl.Close()
	for _, body := range []string{"good", "bad"} {
		_, err := cl.Txn().Set("/c/a", client.Clobber, []byte(body)).Set("/c/b", client.Clobber, []byte(body)).Commit(ctx)
		assert.Equal(t, nil, err)
	}
	var stderr strings.Builder
	status := run(ctx, env{args: []string{"-a", addr, "undo", "/c"}, Console: console.Console{
		Name: "doozer", Stdout: io.Discard, Stderr: &stderr, Terminal: console.Terminals{Stdin: true, Stderr: true},
		Stdin: slowAnswer(func() { _, _ = cl.Set(ctx, "/c/b", client.Clobber, []byte("meanwhile")) }),
	}})
	assert.Equal(t, exitMismatch, status, stderr.String())
	assert.T(t, strings.Contains(stderr.String(), "/c/b: somebody has changed it meanwhile"), stderr.String())
	for path, want := range map[string]string{"/c/a": "bad", "/c/b": "meanwhile"} {
		body, _, err := cl.Get(ctx, path, client.Now)
		assert.Equal(t, nil, err)
		assert.Equal(t, want, string(body))
	}
}

func TestUndoSuggestsNothingForAUnixTime(t *testing.T) {
	c := startCluster(t, peer.Config{}, false)
	c.mustRun("put /app/a old", "backup DIR/backup")
	c.restart()
	c.mustRun("put /app/a new")
	_, said := c.run("undo -journal DIR/backup /app 5000")
	assert.T(t, strings.Contains(said, ": doozer undo "), said)
	_, said = c.run("undo -journal DIR/backup /app 1800000000")
	assert.Equal(t, "Error: there is no rev 1800000000: a recovery has left it out\n", said)
}
