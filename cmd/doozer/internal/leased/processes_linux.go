package leased

import (
	"errors"
	"io/fs"
	"os"
	"path"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/ha/doozerd/cmd/doozer/internal/process"
)

// startOf returns when a process was started.
func startOf(pid int) (since uint64, ok bool) {
	p, err := process.Read(pid)
	return p.Started, err == nil
}

// jobHasEnded reports whether no process is left of a job whose watchdog led the process group, and was started at the time since.
// The answer is yes only if that is certain.
//
// A process of the job may have left the group. Its parents in the job are dead, or are found themselves. So the system has made it a
// child of the process that now is our own parent, too.
func jobHasEnded(group int, since uint64) bool {
	for range 2 { // a process that is moved to another parent in the middle of a look is found by the next one
		if !noneLeft(group, since) {
			return false
		}
	}
	return true
}

func noneLeft(group int, since uint64) bool {
	self, err := process.Read(os.Getpid())
	if err != nil || self.Parent == group { // the watchdog still lives
		return false
	}
	if _, err := process.Read(self.Parent); err != nil { // /proc hides the processes of other users
		return false
	}
	names, err := os.ReadDir("/proc")
	if err != nil {
		return false
	}
	for _, name := range names {
		pid, err := strconv.Atoi(name.Name())
		if err != nil || pid == os.Getpid() {
			continue
		}
		p, err := process.Read(pid)
		switch {
		case errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ESRCH) || p.Ended:
		case err != nil || p.Group == group:
			return false
		case p.Parent == self.Parent && p.Started >= since && !isForeign(pid, p, self, since):
			return false
		}
	}
	return true
}

// isForeign reports whether a process cannot come from a job of our own session: its session is older than the job, or it is a service
// of systemd.
func isForeign(pid int, p, self process.Info, since uint64) bool {
	if p.Session != self.Session {
		leader, err := process.Read(p.Session)
		if err == nil && leader.Started < since {
			return true
		}
	}
	own, ownErr := os.ReadFile("/proc/self/cgroup")
	other, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/cgroup")
	return ownErr == nil && err == nil && isOtherService(string(own), string(other))
}

// isOtherService reports whether a process belongs to a service of systemd, and another one does not. Only systemd itself starts the
// processes of a service. The arguments are the contents of /proc/PID/cgroup; its last line has the name.
func isOtherService(own, other string) bool {
	own, other = strings.TrimSpace(own), strings.TrimSpace(other)
	unit := other[strings.LastIndexByte(other, ':')+1:]
	return path.Ext(unit) == ".service" && unit != own[strings.LastIndexByte(own, ':')+1:]
}

// A lastWill makes the system kill a job when both doozer and its watchdog are dead. It has the ends of two pipes, which
// only these two processes have open. When the first end of a pipe is closed for good, the owner of the other end gets a
// signal.
//
// PR_SET_PDEATHSIG would kill the command as soon as doozer dies, and the watchdog could not find its children any more.
type lastWill []*os.File

func newLastWill() (will lastWill, err error) {
	for range 2 {
		read, write, err := os.Pipe()
		if err != nil {
			return nil, err
		}
		will = append(will, read, write)
	}
	return will, nil
}

// kill names the victims: a process group, and a command that may leave it. Where that fails, the watchdog is left.
func (will lastWill) kill(group, command int) {
	for k, owner := range []int{-group, -group, command, command} {
		end := will[k].Fd()
		_, _ = unix.FcntlInt(end, unix.F_SETOWN, owner)
		_, _ = unix.FcntlInt(end, unix.F_SETSIG, int(unix.SIGKILL))
		_, _ = unix.FcntlInt(end, unix.F_SETFL, unix.O_ASYNC)
	}
}

// ownProgram returns a path of the program that runs, even if its file was replaced.
func ownProgram() string { return "/proc/self/exe" }
