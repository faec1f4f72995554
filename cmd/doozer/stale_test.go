package main

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/cmd/doozer/internal/shell"
	"github.com/ha/doozerd/cmd/doozer/internal/stale"
	"github.com/ha/doozerd/internal/backend"
	"github.com/ha/doozerd/internal/test/readfault"
	"github.com/ha/doozerd/peer"
	"github.com/ha/doozerd/server"
)

// A cutOffNode passes no barrier while it is told so.
type cutOffNode struct {
	*peer.Node
	isCutOff *atomic.Bool
}

func (n cutOffNode) Barrier(ctx context.Context, done func(error)) error {
	if n.isCutOff.Load() {
		go done(backend.TimeoutError("no quorum"))
		return nil
	}
	return n.Node.Barrier(ctx, done)
}

func (n cutOffNode) ReadBarrier(ctx context.Context, done func(error)) error {
	return n.Barrier(ctx, done)
}

// cutOff makes later commands use a server that has the files of a node, and no quorum until the result is set to false.
func (c *testCluster) cutOff(files *peer.Node) *atomic.Bool {
	node := cutOffNode{files, new(atomic.Bool)}
	node.isCutOff.Store(true)
	c.addr = c.serveAgain(server.Config{Node: node, Desk: peer.Desk{Node: c.node}})
	return node.isCutOff
}

func TestServerWithoutAQuorumRollsNoLocalFileBack(t *testing.T) {
	t.Parallel()
	for line, wantStatus := range map[string]int{
		"backup DIR/file": exitError, "export -json /app DIR/file": exitError, "export -format dotenv /app DIR/file": 0, "render -once /app/db DIR/file": 0,
	} {
		c, lagging := startCluster(t, peer.Config{}, false), startCluster(t, peer.Config{}, false)
		lagging.mustRun("put /app/db old")
		c.mustRun("put /app/db old", "put /app/db new", line)
		newer := readfault.Files(t, c.dir)
		c.cutOff(lagging.node)

		status, said := c.run(line)
		assert.Equal(t, wantStatus, status, line, said)
		assert.T(t, strings.Contains(said, "stays as it is: it may be newer"), line, said)
		assert.Equal(t, newer, readfault.Files(t, c.dir), line)

		c.mustRun(strings.Replace(line, "file", "other", 1), "-stale "+line)
		for _, name := range []string{"file", "other"} {
			assert.T(t, strings.Contains(readfault.Files(t, c.dir)[name], "old"), line, name)
		}
	}
}

func TestServiceGetsAFileDuringAnOutage(t *testing.T) {
	t.Parallel()
	c := startCluster(t, peer.Config{}, false)
	c.mustRun("put /app/db value")
	c.cutOff(c.node)
	c.writeLocal("empty", nil)
	c.writeLocal("placeholder", []byte("example"))
	assert.Equal(t, nil, os.Chtimes(filepath.Join(c.dir, "placeholder"), time.Time{}, time.Now().Add(-time.Hour)))
	c.writeLocal("kept", []byte("newer"))
	for name, want := range map[string]string{"missing": "value", "empty": "value", "placeholder": "value", "kept": "newer"} {
		c.mustRun("render -once -mode 0644 -reload '/bin/cp \"$DOOZER_FILE\" \"$DOOZER_FILE.loaded\"' /app/db DIR/" + name)
		assert.Equal(t, want, readfault.Files(t, c.dir)[name+".loaded"], name)
		info, err := os.Stat(filepath.Join(c.dir, name))
		assert.T(t, err == nil && info.Mode().Perm() == 0o644, name, info, err)
	}
}

// An image has a default file from after the last change of its source, and from long before the outage.
func TestServerWithoutAQuorumReplacesAFileFromBeforeItsLastPulse(t *testing.T) {
	t.Parallel()
	var lag atomic.Int64
	lag.Store(int64(time.Hour))
	c := startCluster(t, peer.Config{Time: func() time.Time { return time.Now().Add(-time.Duration(lag.Load())) }}, false)
	c.mustRun("put /app/db production")
	before := c.rev()
	lag.Store(0)
	cl := c.dial()
	c.setAsMember("/ctl/node/"+strings.TrimSpace(c.mustRun("self"))+"/applied", []byte("1"))
	c.cutOff(c.node)
	for _, line := range []string{"render -once /app/db DIR/file", "export -format dotenv /app DIR/file"} {
		for age, want := range map[time.Duration]string{0: "default", 30 * time.Minute: "production"} {
			c.writeLocal("file", []byte("default"))
			assert.Equal(t, nil, os.Chtimes(filepath.Join(c.dir, "file"), time.Time{}, time.Now().Add(-age)))
			c.mustRun(line)
			assert.T(t, strings.Contains(readfault.Files(t, c.dir)["file"], want), line, age)
		}
	}

	// A pulse that the server gets after the sources were read says nothing about them.
	file := filepath.Join(c.dir, "file")
	assert.Equal(t, nil, os.Chtimes(file, time.Time{}, time.Now().Add(-30*time.Minute)))
	assert.T(t, stale.MayRollBack(t.Context(), cl, file, []byte("older"), nil, before))
}

func TestRenderReplacesAKeptFileWhenAQuorumIsBack(t *testing.T) {
	t.Parallel()
	c := startCluster(t, peer.Config{}, false)
	c.mustRun("put /app/db value")
	isCutOff := c.cutOff(c.node)
	c.writeLocal("file", []byte("other"))
	loaded := make(chan string, 1)
	ctx, cancel := context.WithCancel(patiently(t))
	e := c.env("render -reload "+shell.Quote(`/bin/cat "$DOOZER_FILE"`)+" /app/db DIR/file", io.Discard)
	e.Stdout = chanWriter(loaded)
	ended := make(chan int)
	go func() {
		defer close(loaded)
		defer close(ended)
		run(ctx, e)
	}()
	assert.Equal(t, "other", <-loaded)
	isCutOff.Store(false)
	assert.Equal(t, "value", <-loaded)
	cancel()
	<-ended
}

// A chanWriter sends the text of each write.
type chanWriter chan string

func (w chanWriter) Write(p []byte) (int, error) {
	w <- string(p)
	return len(p), nil
}

func TestBackupWithoutAQuorumHasTheTimeOfItsState(t *testing.T) {
	t.Parallel()
	past := time.Now().Add(-time.Hour)
	c := startCluster(t, peer.Config{Time: func() time.Time { return past }}, false)
	c.mustRun("put /app/db value")
	c.cutOff(c.node)
	c.mustRun("backup DIR/backup")
	info, err := os.Stat(filepath.Join(c.dir, "backup"))
	assert.Equal(t, nil, err)
	assert.Equal(t, past.UnixMilli(), info.ModTime().UnixMilli())
}

func TestVerdictNeedsAQuorum(t *testing.T) {
	t.Parallel()
	c := startCluster(t, peer.Config{}, false)
	c.mustRun("put /a/K 1", "put /b/K 1")
	c.writeLocal("a.env", []byte("K=1"))
	isCutOff := c.cutOff(c.node)
	verdicts := map[string]int{"get -e /missing": exitMismatch, "cp -n /a /b": 0, "import -n /a DIR/a.env": 0}
	for line := range verdicts {
		status, said := c.run("-timeout 1s " + line)
		assert.Equal(t, exitError, status, line, said)
	}
	c.mustRun("get -e /a/K", "get /missing") // a service can still start
	status, said := c.run("get -e -stale /missing")
	assert.Equal(t, exitMismatch, status, said)

	isCutOff.Store(false)
	for line, want := range verdicts {
		status, said := c.run(line)
		assert.Equal(t, want, status, line, said)
	}
}
