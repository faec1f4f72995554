package main

import (
	"strings"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/peer"
)

// onTerminal returns the output of a command line whose standard output is a terminal.
func (c *testCluster) onTerminal(line string) string {
	var said strings.Builder
	e := c.env(line, &said)
	e.Terminal.Stdout = true
	run(c.t.Context(), e)
	return said.String()
}

func TestDotsOnATerminalNameRevealOnce(t *testing.T) {
	c := startCluster(t, peer.Config{}, false)
	c.mustRun("put /b/port 81", "txn 'put /a/password x' 'put /a/token y' 'put /a/port 80'")
	c.writeLocal("a.env", []byte("password=x\ntoken=y"))
	for line, want := range map[string]int{
		"diff /a /b": 1, "cp -n -diff /a /b": 1, "import -n -diff /b DIR/a.env": 1, "undo -n /a": 1,
		"diff -reveal /a /b": 0, "diff /a/port /b/port": 0, "cp -n /a /b": 0,
	} {
		said := c.onTerminal(line)
		assert.Equal(t, want, strings.Count(said, "-reveal"), line, said)
		_, said = c.run(line)
		assert.T(t, !strings.Contains(said, "-reveal"), line, said)
	}
}

func TestUndoPrintsValuesOnlyForAPersonOrOnRequest(t *testing.T) {
	c := startCluster(t, peer.Config{}, false)
	c.mustRun("put /db/login hunter2")
	assert.T(t, strings.Contains(c.onTerminal("undo -n /db"), "hunter2"))
	for _, option := range []string{"-diff", "-reveal"} {
		assert.T(t, strings.Contains(c.mustRun("undo -n "+option+" /db"), "hunter2"), option)
	}
	said := c.mustRun("undo /db")
	assert.T(t, strings.Contains(said, "del /db/login\n") && !strings.Contains(said, "hunter2"), said)
}
