package cluster

import (
	"bufio"
	"errors"
	"os/exec"
	"strings"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/test/e2e"
	"github.com/ha/doozerd/internal/test/need"
)

// A command is a doozer that runs beside a test.
type command struct {
	*exec.Cmd
	out, said *bufio.Reader
}

func (c *Cluster) doozer(t *testing.T, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(patient(t), c.bins.Doozer, args...)
	cmd.Env, cmd.Dir = e2e.Environ(), c.dir
	return cmd
}

func (c *Cluster) startDoozer(t *testing.T, args ...string) *command {
	t.Helper()
	cmd := c.doozer(t, args...)
	out, outErr := cmd.StdoutPipe()
	said, saidErr := cmd.StderrPipe()
	assert.Equal(t, nil, errors.Join(outErr, saidErr, cmd.Start()))
	t.Cleanup(func() {
		_ = cmd.Process.Kill() // it may have ended
		_ = cmd.Wait()
	})
	return &command{cmd, bufio.NewReader(out), bufio.NewReader(said)}
}

// line returns the next line of standard output.
func (c *command) line(t *testing.T) string {
	t.Helper()
	line, err := c.out.ReadString('\n')
	if err != nil {
		said, _ := c.said.ReadString(0)
		t.Fatalf("%v has ended: %s", c.Args[1:], said)
	}
	return strings.TrimSuffix(line, "\n")
}

// says waits for the next line of standard error, which must have this text.
func (c *command) says(t *testing.T, text string) {
	t.Helper()
	line, _ := c.said.ReadString('\n')
	assert.T(t, strings.Contains(line, text), line)
}

// After a power cut, services start before their cluster.
func TestJobsWaitForAClusterThatIsStarting(t *testing.T) {
	need.Slow(t)
	t.Parallel()
	c := newCluster(t, Options{Hosts: 3, Flags: testFlags})
	start := func(args ...string) *command {
		return c.startDoozer(t, append([]string{"-a", strings.Join(c.Addrs(3), ",")}, args...)...)
	}
	start("lock", "/lock", "true").says(t, "Error: ")
	early := start("lock", "-t", "3m", "/lock", "echo", "locked")
	early.says(t, "connection refused")

	c.sh(t, "launch 1; logs 1 msg=")
	hold := start("hold", "/service", "sh", "-c", "echo started; exec sleep 1000")
	elect := start("elect", "/master", "a", "echo", "elected")
	impatient := start("lock", "-t", "6s", "/other", "true")
	assert.Equal(t, "started", hold.line(t))
	hold.says(t, "waits for its cluster")
	elect.says(t, "waits for its cluster")
	_ = impatient.Wait() // the status follows
	assert.Equal(t, 75, impatient.ProcessState.ExitCode())

	c.sh(t, "start 2 3")
	assert.Equal(t, "locked", early.line(t))
	assert.Equal(t, "elected", elect.line(t))
	elect.says(t, "available again")
	c.sh(t, "known 2; eventually doozer stat /service")
	wrong := c.startDoozer(t, "-a", c.Addr(2)+"&sk=wrong", "lock", "-t", "3m", "/lock", "true")
	wrong.says(t, "Error: ")
}

func TestSmallObserverIsRefused(t *testing.T) {
	need.Slow(t)
	t.Parallel()
	c := newCluster(t, Options{Hosts: 3, Founders: 1, Flags: testFlags})
	c.sh(t, `
		run 1
		serving 1
		run 2 -a $(addr 1) -quota 1MiB
		serving 2
		from 1 eventually member 2
		for n in 1 2; do head -c 1000000 /dev/zero | ask 1 set /data/$n -1; done
		logs 2 'this observer has room for 1 MiB of data, .* of usable memory'
		ended 2
		for n in 3 4 5 6; do head -c 1000000 /dev/zero | ask 1 set /data/$n -1; done
		run 3 -a $(addr 1) -quota 1MiB
		ended 3
		grep 'the cluster has at least .* of usable memory' "$dir/log.3"
		ask 1 lock -n /nightly true`)
}
