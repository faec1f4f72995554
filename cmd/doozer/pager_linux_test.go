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

// The paths of these files fit into a pipe, so writing them succeeds whatever the pager does.
func TestQuittingAPagerStopsALongUndo(t *testing.T) {
	c := startCluster(t, peer.Config{}, false)
	c.mustRun("put /app/old 1")
	rev := c.rev()
	var variables strings.Builder
	for i := range 1000 {
		fmt.Fprintf(&variables, "A_VARIABLE_WITH_A_LONG_NAME_%d=1\n", i)
	}
	c.writeLocal("new.env", []byte(variables.String()))
	c.mustRun("import -format dotenv /app DIR/new.env")
	for _, pager := range []struct{ reads, files int64 }{{1000, 1001}, {1 << 20, 1}} {
		in, out, err := os.Pipe()
		assert.Equal(t, nil, err)
		go func() {
			io.CopyN(io.Discard, in, pager.reads)
			in.Close()
		}()
		e := c.env(fmt.Sprint("undo /app ", rev), io.Discard)
		e.Stdout = out
		run(t.Context(), e)
		out.Close()
		assert.Equal(t, pager.files, int64(strings.Count(c.mustRun("ls /app"), "\n")))
	}
}
