package leased

import "golang.org/x/sys/unix"

// kill names the victims: a process group, and the group that the command may make, as timeout does. When one end of a
// pipe is closed for good, the system kills the owner of the other end.
func (will lastWill) kill(group, command int) {
	for k, owner := range []int{-group, -group, -command, -command} {
		end := will[k].Fd()
		_, _ = unix.FcntlInt(end, unix.F_SETOWN, owner)
		_, _ = unix.FcntlInt(end, unix.F_SETSIG, int(unix.SIGKILL))
		_, _ = unix.FcntlInt(end, unix.F_SETFL, unix.O_ASYNC)
	}
}

// ownProgram returns a path of the program that runs, even if its file was replaced.
func ownProgram() string { return "/proc/self/exe" }
