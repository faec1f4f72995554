package leased

import (
	"errors"
	"io/fs"
	"os"
	"path"
	"strconv"
	"strings"
	"syscall"
)

// A processInfo is what the system says about a process.
type processInfo struct {
	parent, group, session int
	ended                  bool   // only its parent has not noticed that yet
	started                uint64 // in ticks of the system's clock
}

func readProcess(pid int) (p processInfo, err error) {
	stat, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/stat")
	if err != nil {
		return p, err
	}
	// The name of the program is in parentheses, and may have any character.
	fields := strings.Fields(string(stat[strings.LastIndexByte(string(stat), ')')+1:]))
	if len(fields) < 20 {
		return p, errors.New("unknown format of /proc")
	}
	p.parent, _ = strconv.Atoi(fields[1])
	p.group, _ = strconv.Atoi(fields[2])
	p.session, _ = strconv.Atoi(fields[3])
	threads, _ := strconv.Atoi(fields[17])
	p.ended = strings.Contains("ZX", fields[0]) && threads <= 1 // the first thread may have ended alone
	p.started, err = strconv.ParseUint(fields[19], 10, 64)
	return p, err
}

// startOf returns when a process was started.
func startOf(pid int) (since uint64, ok bool) {
	p, err := readProcess(pid)
	return p.started, err == nil
}

// hasEnded reports whether a process has ended that was started at the time since; 0 means any time. /proc may hide the processes of other
// users.
func hasEnded(pid int, since uint64) bool {
	p, err := readProcess(pid)
	if err != nil {
		return isGone(pid)
	}
	return p.ended || since != 0 && p.started != since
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
	self, err := readProcess(os.Getpid())
	if err != nil || self.parent == group { // the watchdog still lives
		return false
	}
	if _, err := readProcess(self.parent); err != nil { // /proc hides the processes of other users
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
		p, err := readProcess(pid)
		switch {
		case errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ESRCH) || p.ended:
		case err != nil || p.group == group:
			return false
		case p.parent == self.parent && p.started >= since && !isForeign(pid, p, self, since):
			return false
		}
	}
	return true
}

// isForeign reports whether a process cannot come from a job of our own session: its session is older than the job, or it is a service
// of systemd.
func isForeign(pid int, p, self processInfo, since uint64) bool {
	if p.session != self.session {
		leader, err := readProcess(p.session)
		if err == nil && leader.started < since {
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

// killWithParent makes the system kill a process when its parent ends.
func killWithParent(attr *syscall.SysProcAttr) { attr.Pdeathsig = syscall.SIGKILL }

// ownProgram returns a path of the program that runs, even if its file was replaced.
func ownProgram() string { return "/proc/self/exe" }

// groupMembers returns the processes of a group that still run, without its leader.
func groupMembers(group int) []groupMember {
	var members []groupMember
	names, _ := os.ReadDir("/proc")
	for _, name := range names {
		pid, err := strconv.Atoi(name.Name())
		if err != nil || pid == group {
			continue
		}
		if p, err := readProcess(pid); err == nil && p.group == group && !p.ended {
			comm, _ := os.ReadFile("/proc/" + name.Name() + "/comm") // without a name, there is still the pid
			members = append(members, groupMember{pid, strings.TrimSpace(string(comm))})
		}
	}
	return members
}
