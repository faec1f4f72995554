package e2e

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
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

// descendants returns how many descendants a process has, zombies included.
func descendants(t *testing.T, process int) (n int) {
	t.Helper()
	threads, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", process))
	assert.Equal(t, nil, err)
	for _, file := range threads {
		ids, _ := os.ReadFile(file) // the thread may have ended
		for id := range strings.FieldsSeq(string(ids)) {
			child, _ := strconv.Atoi(id)
			n += 1 + descendants(t, child)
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
	eventually(t, "the node inherits the process", func() bool { return descendants(t, p.cmd.Process.Pid) == 1 })
	w.Close()
	eventually(t, "the process is gone", func() bool { return descendants(t, p.cmd.Process.Pid) == 0 })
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
	const own = 3 // the command, its watchdog and its witness
	eventually(t, "the watchdog inherits the process", func() bool { return descendants(t, lock.Process.Pid) == own+1 })
	w.Close()
	eventually(t, "the process is gone", func() bool { return descendants(t, lock.Process.Pid) == own })
	assert.Equal(t, nil, lock.Process.Signal(syscall.SIGTERM))
	_, err = io.Copy(io.Discard, out)
	assert.Equal(t, nil, err)
	assert.Equal(t, "exit status 143", fmt.Sprint(lock.Wait()))
}

// A container waits for a lock, and its health check leaves a process behind.
func TestStandbyReapsOrphans(t *testing.T) {
	need.Namespaces(t, "--pid", "--fork")
	for _, command := range [][]string{{"lock", "/job"}, {"elect", "/job", "standby"}} {
		n := start(t)
		holder := doozer(t, n, "lock", "/job", "cat")
		release, err := holder.StdinPipe()
		assert.Equal(t, nil, err)
		assert.Equal(t, nil, holder.Start())
		exists := func(path string) bool { return doozer(t, n, "stat", path).Run() == nil }
		eventually(t, "the lock is held", func() bool { return exists("/job") && !exists("/job.line") })
		standby := doozer(t, n, append(command, "sh", "-c", "exit 7")...)
		asProcess1(standby)
		assert.Equal(t, nil, standby.Start())
		eventually(t, "the standby waits", func() bool { return exists("/job.line") })

		r, w := pipe(t)
		check := exec.Command("nsenter", "--pid", "--target", fmt.Sprint(standby.Process.Pid), "setsid", "--fork", "cat")
		check.Stdin = r
		assert.Equal(t, nil, check.Run())
		eventually(t, "the standby inherits the process", func() bool { return descendants(t, standby.Process.Pid) == 1 })
		w.Close()
		eventually(t, "the process is gone", func() bool { return descendants(t, standby.Process.Pid) == 0 })

		release.Close()
		assert.Equal(t, nil, holder.Wait())
		assert.Equal(t, "exit status 7", fmt.Sprint(standby.Wait()))
	}
}

// Each check leaves orphans. One reaper takes those of a standby, and another one those of a master.
func TestOrphansOfChecksAreReaped(t *testing.T) {
	need.Namespaces(t, "--pid", "--fork")
	// A check passes only after the file healthy exists. kill -0 also finds a zombie.
	const check = `if [ ! -e orphan ]; then sleep 600 & echo $! >pid; mv pid orphan
		elif ! kill -0 "$(cat orphan)"; then rm orphan; touch reaped; fi; test -e healthy`
	elect := doozer(t, start(t), "elect", "-ttl", "60s", "-interval", "50ms", "-check", check, "/job", "me", "sh", "-c", "touch master; exec cat")
	elect.Dir = t.TempDir()
	asProcess1(elect)
	input, err := elect.StdinPipe()
	assert.Equal(t, nil, err)
	assert.Equal(t, nil, elect.Start())
	take := func(name string) func() bool {
		return func() bool { return os.Remove(filepath.Join(elect.Dir, name)) == nil }
	}
	eventually(t, "the standby reaps an orphan", take("reaped"))
	assert.Equal(t, nil, os.WriteFile(filepath.Join(elect.Dir, "healthy"), nil, 0o644))
	eventually(t, "the program runs", take("master"))
	for range 3 { // the first two may still be orphans of the standby
		eventually(t, "the master reaps an orphan", take("reaped"))
	}
	input.Close()
	assert.Equal(t, nil, elect.Wait())
}
