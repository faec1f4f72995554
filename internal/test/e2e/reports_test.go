package e2e

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/internal/test/need"
)

// keepRunning starts a command that gets SIGTERM at the end of the test.
func keepRunning(t *testing.T, cmd *exec.Cmd) {
	t.Helper()
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	assert.Equal(t, nil, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() })
}

func TestManyFailingRendersCostNoLock(t *testing.T) {
	need.Slow(t)
	const renders = 200
	ctx, cancel := context.WithTimeout(t.Context(), 2*Patience)
	defer cancel()
	n, dir := start(t), t.TempDir()
	c, err := client.Dial(ctx, n.Addr)
	assert.Equal(t, nil, err)
	defer c.Close()
	set := func(value string) int64 {
		rev, err := c.Set(ctx, "/conf", client.Clobber, []byte(value))
		assert.Equal(t, nil, err)
		return rev
	}
	set("good")
	for i := range renders {
		cmd := doozer(t, n, "render", "-check", `read x; [ "$x" = good ]`, "/conf", filepath.Join(dir, fmt.Sprint(i)))
		log, err := cmd.StderrPipe()
		assert.Equal(t, nil, err)
		keepRunning(t, cmd)
		_, err = log.Read(make([]byte, 1)) // it has written its file
		assert.Equal(t, nil, err)
	}
	sessions, err := c.Sessions(ctx)
	assert.Equal(t, []any{0, nil}, []any{len(sessions), err})
	holder, err := c.OpenSession(ctx, client.SessionConfig{})
	assert.Equal(t, nil, err)
	lock, err := holder.Lock(ctx, "/lock")
	assert.Equal(t, nil, err)

	reports := map[string]bool{}
	rev := set("bad")
	await := func(count int) {
		for len(reports) != count {
			ev, err := c.Wait(ctx, ctl.SessionDir+"*", rev+1)
			assert.Equal(t, nil, err, len(reports))
			rev = ev.Rev
			delete(reports, ev.Path)
			if _, ok := ctl.ReportIn(ev.Body); ok {
				reports[ev.Path] = true
			}
		}
	}
	await(renders)
	set("good")
	await(0)
	assert.Equal(t, nil, lock.Context().Err())
}
