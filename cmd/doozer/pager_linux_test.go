package main

import (
	"fmt"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/peer"
)

// importMany returns a cluster with 1,001 files in /app, and the command that deletes all but one. Their paths fit into a pipe.
func importMany(t *testing.T, valueSize int) (c *testCluster, undo string) {
	c = startCluster(t, peer.Config{}, false)
	c.mustRun("put /app/old 1")
	undo = fmt.Sprint("undo /app ", c.rev())
	var variables strings.Builder
	for i := range 1000 {
		fmt.Fprintf(&variables, "A_VARIABLE_WITH_A_LONG_NAME_%d=%s\n", i, strings.Repeat("v", valueSize))
	}
	c.writeLocal("new.env", []byte(variables.String()))
	c.mustRun("import -format dotenv /app DIR/new.env")
	return c, undo
}

func TestShortUndoDoesNotWaitForItsReader(t *testing.T) {
	c, undo := importMany(t, 1)
	in, out, err := os.Pipe()
	assert.Equal(t, nil, err)
	defer in.Close()
	defer out.Close()
	e := c.env(undo, io.Discard)
	e.Stdout = out
	run(t.Context(), e)
	assert.Equal(t, "old\n", c.mustRun("ls /app"))
}

func TestQuittingAPagerStopsALongUndo(t *testing.T) {
	c, undo := importMany(t, 50)
	for _, pager := range []struct{ reads, files int64 }{{1000, 1001}, {1 << 20, 1}} {
		in, out, err := os.Pipe()
		assert.Equal(t, nil, err)
		go func() {
			io.CopyN(io.Discard, in, pager.reads)
			in.Close()
		}()
		e := c.env(undo, io.Discard)
		e.Stdout = out
		run(t.Context(), e)
		out.Close()
		assert.Equal(t, pager.files, int64(strings.Count(c.mustRun("ls /app"), "\n")))
	}
}
