package process

import (
	"fmt"
	"os/exec"
	"syscall"
	"testing"

	"github.com/bmizerany/assert"
)

// timeout made its group and started its child between the search and the kill. The child outlived the lock.
func TestKillFindsAGroupThatBeginsAfterTheSearch(t *testing.T) {
	const late = `echo $$; read go; exec timeout 1h sh -c 'echo $$; exec sleep 1000'`
	cmd := exec.Command("sh", "-c", `sh -c "$0"; exit`, late)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	in, err := cmd.StdinPipe()
	assert.Equal(t, nil, err)
	out, err := cmd.StdoutPipe()
	assert.Equal(t, nil, err)
	assert.Equal(t, nil, cmd.Start())
	defer cmd.Wait()
	nextPID := func() (pid int) {
		_, err := fmt.Fscanln(out, &pid)
		assert.Equal(t, nil, err)
		return pid
	}
	leader := nextPID()
	defer syscall.Kill(-leader, syscall.SIGKILL)
	tree := NewTree(cmd.Process.Pid, 0)
	found := tree.Collect()
	fmt.Fprintln(in)
	child := nextPID()

	tree.killFound(found)
	assert.T(t, HasEnded(child, 0))
}
