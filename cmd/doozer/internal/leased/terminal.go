//go:build linux || darwin

package leased

import (
	"os"
	"os/signal"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/ha/doozerd/internal/sys/boottime"
)

// stopPatience is how long doozer expects that a signal which should stop it takes effect. Some processes cannot be stopped from
// their terminal.
const stopPatience = time.Second

// stopped does what has to follow when a signal has stopped the command.
func (j *job) stopped(by syscall.Signal) {
	own := syscall.Getpgrp()
	if j.suspend { // the command was stopped already, because it wanted to use the terminal: continuing it would undo Ctrl-Z
		by, j.suspend = syscall.SIGTSTP, false
	}
	switch by {
	case syscall.SIGTTIN, syscall.SIGTTOU:
		// The command wants to use the terminal. It may if doozer itself may. Otherwise the shell has to know. The news may be older
		// than the last time when the command got the terminal.
		if !moveTerminal(own, j.group) && !moveTerminal(j.group, j.group) {
			stopSelf(os.Getpid())
		}
	case syscall.SIGTSTP:
		// If the command had the terminal, Ctrl-Z has stopped only the command, and not the rest of our group.
		if moveTerminal(j.group, own) {
			stopSelf(0)
		} else {
			stopSelf(os.Getpid())
		}
	default:
		return // SIGSTOP was meant for the command alone
	}
	if boottime.Now() < j.plan.kill {
		signalJob(j.group, j.plan.pid, syscall.SIGCONT)
	}
}

// stopSelf stops doozer, and with target 0 also the other processes of its group. It returns when the shell continues them.
func stopSelf(target int) {
	continued := make(chan os.Signal, 1)
	signal.Notify(continued, syscall.SIGCONT)
	defer signal.Stop(continued)
	_ = syscall.Kill(target, syscall.SIGTTIN) // doozer handles SIGTSTP, and Go cannot give that its default effect back
	select {
	case <-continued:
	case <-time.After(stopPatience):
	}
}

// DieOfInterrupt ends this process by SIGINT. Otherwise a script of bash would go on after Ctrl-C.
func DieOfInterrupt() {
	signal.Reset(syscall.SIGINT)
	_ = syscall.Kill(os.Getpid(), syscall.SIGINT)
	time.Sleep(time.Second) // another thread may get it
}

// moveTerminal gives the terminal from one process group to another. It returns false if there is no terminal, or if the
// first group does not have it.
func moveTerminal(from, to int) bool {
	tty, err := os.OpenFile("/dev/tty", os.O_RDWR, 0)
	if err != nil {
		return false
	}
	defer tty.Close()
	fd := int(tty.Fd())
	if now, err := unix.IoctlGetInt(fd, unix.TIOCGPGRP); err != nil || now != from {
		return false
	}
	signal.Ignore(syscall.SIGTTOU) // it would stop doozer here if that is in the background
	return unix.IoctlSetPointerInt(fd, unix.TIOCSPGRP, to) == nil
}
