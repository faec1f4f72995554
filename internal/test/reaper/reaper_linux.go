package reaper

import (
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"
)

// roleVariable tells a process what it is. Set it to "off" to run tests in a debugger.
const roleVariable = "TEST_REAPER"

// Supervise runs this program again below two supervisors. It returns only there. Call it first in TestMain.
func Supervise() {
	var status int
	var err error
	switch os.Getenv(roleVariable) {
	case "":
		// Not a new session: Linux shares CPU time between sessions first (autogroups), so all daemons of all tests
		// of this package together would get only as much as one busy process elsewhere.
		status, err = supervise("inner", &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGTERM})
	case "inner":
		detachTerminal()
		status, err = supervise("off", &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL})
	default:
		resetIgnoredSignals()
		return
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "reaper:", err)
		status = 1
	}
	os.Exit(status)
}

// detachTerminal gives up the controlling terminal, if there is one. The tests are not in its foreground, so it
// would stop those that use it.
func detachTerminal() {
	if tty, err := os.Open("/dev/tty"); err == nil {
		_ = unix.IoctlSetInt(int(tty.Fd()), unix.TIOCNOTTY, 0) // fails only if it is detached already
		tty.Close()
	}
}

// supervise runs this program in another role, then kills all descendants. It returns the exit status of the child.
func supervise(role string, attributes *syscall.SysProcAttr) (status int, err error) {
	runtime.LockOSThread() // the parent-death signal follows the thread, not the process
	if err := unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0); err != nil {
		return 0, fmt.Errorf("becoming a subreaper: %w", err)
	}
	self, err := os.Executable()
	if err != nil {
		return 0, err
	}
	signals := make(chan os.Signal, 2)
	signal.Notify(signals, syscall.SIGTERM, syscall.SIGQUIT)
	child := &exec.Cmd{
		Path: self, Args: os.Args, Env: append(os.Environ(), roleVariable+"="+role),
		Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr, SysProcAttr: attributes,
	}
	if err := child.Start(); err != nil {
		return 0, err
	}
	defer killDescendants()
	go func() {
		for s := range signals {
			if s == syscall.SIGTERM { // a test may catch or ignore it
				s = syscall.SIGKILL
			}
			_ = child.Process.Signal(s) // fails if it has exited. SIGQUIT is how go test asks for stacks
		}
	}()
	return await(child.Process.Pid)
}

// await reaps orphans until the child has exited, and returns its exit status as a shell would.
func await(child int) (int, error) {
	for {
		var state syscall.WaitStatus
		pid, err := syscall.Wait4(-1, &state, 0, nil)
		switch {
		case err != nil && err != syscall.EINTR:
			return 0, fmt.Errorf("waiting for the tests: %w", err)
		case pid == child && state.Signaled():
			return 128 + int(state.Signal()), nil
		case pid == child:
			return state.ExitStatus(), nil
		}
	}
}

// killDescendants kills one generation after the other: the children of a dead child become children of this process.
func killDescendants() {
	for found := true; found; {
		found = false
		processes, _ := os.ReadDir("/proc")
		for _, p := range processes {
			if pid, err := strconv.Atoi(p.Name()); err == nil && killIfChild(pid) {
				found = true
			}
		}
	}
}

// killIfChild reports whether the process was a child and is gone. Only its parent can wait for a process, so no
// stranger is killed.
func killIfChild(pid int) bool {
	reaped, err := syscall.Wait4(pid, nil, syscall.WNOHANG, nil)
	if err != nil {
		return false
	}
	if reaped == pid {
		return true
	}
	if syscall.Kill(pid, syscall.SIGKILL) != nil {
		return false
	}
	_, _ = syscall.Wait4(pid, nil, 0, nil) // after an interruption, the next round waits again
	return true
}

// CombinedOutput is cmd.CombinedOutput for a command that starts no processes, in a package without Supervise. The
// command is killed if this process dies.
func CombinedOutput(cmd *exec.Cmd) ([]byte, error) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	return cmd.CombinedOutput()
}
