package main

import (
	"context"
	"io"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/cmd/doozer/internal/console"
	"github.com/ha/doozerd/cmd/doozer/internal/leased"
)

// A silentPipe ends a command when that begins to read, and has nothing for it until the pipe is closed.
type silentPipe struct {
	end    context.CancelCauseFunc
	closed chan struct{}
}

func (p silentPipe) Read([]byte) (int, error) {
	p.end(leased.SignalError{Signal: syscall.SIGTERM})
	<-p.closed
	return 0, io.EOF
}

// A signal also ends a command that waits for its input. No temporary file is left.
func TestSignalWhileReading(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("TMPDIR", dir)
	for _, command := range []string{"import /x", "restore -", "inspect -", "log -journal -", "txn", "set /x -1", "render -template - /x x"} {
		ctx, cancel := context.WithCancelCause(t.Context())
		stdin := silentPipe{cancel, make(chan struct{})}
		status := run(ctx, env{Console: console.Console{Name: "doozer", Stdin: stdin, Stdout: io.Discard, Stderr: io.Discard}, args: strings.Fields(command)})
		close(stdin.closed)
		assert.Equal(t, 128+int(syscall.SIGTERM), status, command)
		left, err := os.ReadDir(dir)
		assert.Equal(t, []any{0, nil}, []any{len(left), err}, command)
	}
}
