package cluster

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/test/e2e"
	"github.com/ha/doozerd/internal/test/need"
)

// A lockHolder is a doozer lock.
type lockHolder struct {
	*exec.Cmd
	path string
	out  *bufio.Reader
	said strings.Builder
}

// lock starts a doozer that runs a program while it has a lock. The program also locks a file of the system, and fails if another
// holder still runs.
func (c *Cluster) lock(t *testing.T, path string) *lockHolder {
	t.Helper()
	args := []string{"-a", "doozer:?ca=" + strings.Join(c.Addrs(c.Hosts), "&ca="), "lock", path,
		"flock", "-n", filepath.Join(c.dir, filepath.Base(path)), "sh", "-c", "echo $DOOZER_LOCK_TOKEN; exec sleep 1000"}
	h := &lockHolder{Cmd: exec.CommandContext(t.Context(), c.bins.Doozer, args...), path: path}
	h.Env, h.Stderr = e2e.Environ(), &h.said
	out, err := h.StdoutPipe()
	assert.Equal(t, nil, err)
	h.out = bufio.NewReader(out)
	assert.Equal(t, nil, h.Start())
	return h
}

// token waits until the holder has the lock, and returns its fencing token.
func (h *lockHolder) token(t *testing.T) (token int64) {
	t.Helper()
	if _, err := fmt.Fscanln(h.out, &token); err != nil {
		t.Fatalf("%s was not locked: %v, %v\n%s", h.path, err, h.Wait(), h.said.String())
	}
	return token
}

// status waits until the holder has ended, and returns its exit status.
func (h *lockHolder) status(t *testing.T) int {
	t.Helper()
	_, _ = io.Copy(io.Discard, h.out) // until the program has ended, too
	exit := new(exec.ExitError)
	if err := h.Wait(); !errors.As(err, &exit) {
		t.Fatalf("the holder of %s ended: %v", h.path, err)
	}
	return exit.ExitCode()
}

// A lock becomes free when its holder dies, or is stopped for longer than its ttl. It stays when servers die or are restarted.
func TestLocks(t *testing.T) {
	need.Slow(t)
	t.Parallel()
	c := newCluster(t, Options{Hosts: 3, Flags: testFlags})
	c.sh(t, "start 1 2 3; voting 1 2 3")
	kept, killed, stopped := c.lock(t, "/lock/kept"), c.lock(t, "/lock/killed"), c.lock(t, "/lock/stopped")
	tokens := map[*lockHolder]int64{kept: kept.token(t)}
	before := map[*lockHolder]int64{} // for each waiter, the token of the holder
	for h, signal := range map[*lockHolder]os.Signal{killed: syscall.SIGKILL, stopped: syscall.SIGSTOP} {
		token := h.token(t)
		before[c.lock(t, h.path)] = token
		assert.Equal(t, nil, h.Process.Signal(signal))
	}
	for next, token := range before {
		tokens[next] = next.token(t)
		assert.T(t, tokens[next] > token, tokens[next], token)
	}
	const lost, ended = 124, 128 + int(syscall.SIGTERM)
	assert.Equal(t, nil, stopped.Process.Signal(syscall.SIGCONT))
	assert.Equal(t, lost, stopped.status(t))

	c.sh(t, `
		for n in 1 2 3; do
			kill -9 $(pid $n)
			ended $n
			start $n
			eventually voter $n
		done
		for n in 1 2 3; do
			restart $n
			eventually voter $n
		done`)
	for h, token := range tokens {
		_, rev, err := c.connect(t, 1).Get(patient(t), h.path, client.Now)
		assert.Equal(t, nil, err)
		assert.Equal(t, token, rev, h.path)
		assert.Equal(t, nil, h.Process.Signal(syscall.SIGTERM))
		assert.Equal(t, ended, h.status(t), h.path)
	}
}
