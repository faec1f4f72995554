package e2e

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/test/need"
)

// asProcess1 makes c the first process of a container. It inherits the orphans there.
func asProcess1(c *exec.Cmd) {
	c.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWPID}
}

// children returns how many children a process has, zombies included.
func children(t *testing.T, process int) (n int) {
	t.Helper()
	threads, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", process))
	assert.Equal(t, nil, err)
	assert.T(t, len(threads) > 0, "the process has ended")
	for _, file := range threads {
		ids, err := os.ReadFile(file)
		if err == nil { // the thread may have ended
			n += len(strings.Fields(string(ids)))
		}
	}
	return n
}

// A node is process 1 of a container in which somebody runs a command that leaves a process behind.
func TestNodeReapsOrphans(t *testing.T) {
	need.Namespaces(t, "--pid", "--fork")
	p := newProcess(t, nil)
	asProcess1(p.cmd)
	p.begin(t)
	p.await(t, "/readyz")
	r, w := pipe(t)
	run := exec.Command("nsenter", "--pid", "--target", fmt.Sprint(p.cmd.Process.Pid), "setsid", "--fork", "cat")
	run.Stdin = r
	assert.Equal(t, nil, run.Run())
	eventually(t, "the node inherits the process", func() bool { return children(t, p.cmd.Process.Pid) == 1 })
	w.Close()
	eventually(t, "the process is gone", func() bool { return children(t, p.cmd.Process.Pid) == 0 })
	p.end(t, syscall.SIGTERM)
}

// A container runs a command under a lock, and the command leaves a process behind.
func TestLockReapsOrphans(t *testing.T) {
	need.Namespaces(t, "--pid", "--fork")
	lock := doozer(t, start(t), "lock", "/lock/container", "sh", "-c", "setsid --fork cat; echo; exec sleep 600")
	asProcess1(lock)
	r, w := pipe(t)
	lock.Stdin = r
	out, err := lock.StdoutPipe()
	assert.Equal(t, nil, err)
	assert.Equal(t, nil, lock.Start())
	_, err = bufio.NewReader(out).ReadString('\n')
	assert.Equal(t, nil, err)
	const own = 2 // the command and its watchdog
	eventually(t, "doozer inherits the process", func() bool { return children(t, lock.Process.Pid) == own+1 })
	w.Close()
	eventually(t, "the process is gone", func() bool { return children(t, lock.Process.Pid) == own })
	assert.Equal(t, nil, lock.Process.Signal(syscall.SIGTERM))
	_, err = io.Copy(io.Discard, out)
	assert.Equal(t, nil, err)
	assert.Equal(t, "exit status 143", fmt.Sprint(lock.Wait()))
}
