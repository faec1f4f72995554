//go:build unix

package shell

import (
	"os"
	"os/exec"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"github.com/ha/doozerd/cmd/doozer/internal/process"
)

// exitPulse is how often doozer looks whether the processes of a cancelled command have ended.
const exitPulse = 20 * time.Millisecond

// runSession runs cmd in a session of its own. When its context ends, all its processes get SIGTERM, and SIGKILL after
// the grace. They have no terminal: a prompt for input fails. In the background of our own session, the terminal would
// stop them forever.
func runSession(cmd *exec.Cmd) error {
	var told *process.Tree
	var deadline time.Time
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	cmd.Cancel = func() error { // it returns before cmd.Run does
		deadline = time.Now().Add(grace)
		told = process.NewTree(cmd.Process.Pid, 0)
		told.Signal(syscall.SIGTERM)
		return nil
	}
	err := runChild(cmd)
	if told == nil {
		return err
	}
	for len(told.Left()) > 0 && time.Now().Before(deadline) {
		time.Sleep(exitPulse)
	}
	told.Kill()
	return err
}

// childMutex is held while runChild waits for its child. The ends of all other children belong to
// reapOrphans.
var childMutex sync.Mutex

// reapInBackground starts a goroutine that reaps orphans when they end.
var reapInBackground = sync.OnceFunc(func() {
	ended := make(chan os.Signal, 1)
	signal.Notify(ended, syscall.SIGCHLD)
	go func() {
		for range ended {
			childMutex.Lock()
			reapOrphans()
			childMutex.Unlock()
		}
	}()
})

// runChild runs cmd. As process 1 of a container, doozer also inherits orphaned processes. It must reap them, or
// they remain as zombies.
func runChild(cmd *exec.Cmd) error {
	if os.Getpid() != 1 {
		return cmd.Run()
	}
	reapInBackground()
	childMutex.Lock()
	defer childMutex.Unlock()
	defer reapOrphans()
	return cmd.Run()
}

// reapOrphans reaps all children that have ended.
func reapOrphans() {
	for {
		pid, err := syscall.Wait4(-1, nil, syscall.WNOHANG, nil)
		if err != syscall.EINTR && pid <= 0 {
			return
		}
	}
}

// startProbe starts a [probeScript] in a session of its own, and returns the function that ends it.
func startProbe(cmd *exec.Cmd) (kill func(), err error) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	stdin, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	group := cmd.Process.Pid
	go func() {
		_ = cmd.Wait() // fails if another goroutine has reaped it
		// As process 1 of a container, doozer inherits the rest of the group.
		for {
			if _, err := syscall.Wait4(-group, nil, 0, nil); err != nil && err != syscall.EINTR {
				return
			}
		}
	}()
	return func() { stdin.Close() }, nil
}
