package cluster

import (
	"fmt"
	"os/exec"
	"strings"
	"syscall"

	"github.com/ha/doozerd/internal/test/e2e"
)

// Command returns a command that runs on host n, beside the node. It is the process that is started, so it can be signalled.
func (c *Cluster) Command(n int, name string, args ...string) *exec.Cmd {
	if c.prefix != "" {
		name, args = "nsenter", append([]string{fmt.Sprint("--net=/run/netns/", c.prefix, n), name}, args...)
	}
	cmd := exec.Command(name, args...)
	cmd.Env = e2e.Environ()
	return cmd
}

// Launch starts the node on host n with further flags, and with all hosts in its list. It does not wait until the node serves.
func (c *Cluster) Launch(n int, flags string) error {
	_, err := c.Sh(fmt.Sprintf("run %d -a %s %s", n, strings.Join(c.Addrs(c.Hosts), " -a "), flags))
	return err
}

// JournalCommand returns a command that keeps a journal of the node on host n. It starts again if it fails.
func (c *Cluster) JournalCommand(n int, journal string) *exec.Cmd {
	return Repeated(ownGroup(c.Command(n, c.bins.Doozer, "-a", c.Addr(n), "journal", journal)))
}

// Repeated returns a command that runs cmd until it ends with status 0, as the services do.
func Repeated(cmd *exec.Cmd) *exec.Cmd {
	again := exec.Command("sh", append([]string{"-c", `until "$@"; do sleep 0.05; done`, "sh"}, cmd.Args...)...)
	again.Env, again.SysProcAttr = cmd.Env, cmd.SysProcAttr
	return again
}

// ownGroup makes a command the leader of a process group, so that KillGroup ends its children, too.
func ownGroup(cmd *exec.Cmd) *exec.Cmd {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	return cmd
}

// KillGroup kills a command that JournalCommand has returned. The caller waits for it.
func KillGroup(cmd *exec.Cmd) { _ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
