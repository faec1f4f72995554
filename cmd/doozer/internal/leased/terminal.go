//go:build linux || darwin

package leased

import (
	"os"
	"os/signal"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/ha/doozerd/cmd/doozer/internal/process"
	"github.com/ha/doozerd/internal/sys/boottime"
)

// stopPatience is how long doozer expects that a signal which should stop it takes effect. Some processes cannot be stopped from
// their terminal.
const stopPatience = time.Second

// terminalSignals are the signals that a terminal sends to the process group in its foreground.
var terminalSignals = []os.Signal{syscall.SIGINT, syscall.SIGQUIT, syscall.SIGHUP, syscall.SIGTSTP, syscall.SIGWINCH}

func isTerminalSignal(s os.Signal) bool { return slices.Contains(terminalSignals, s) }

// A terminalState is what a job knows about its terminal, from which only one process group can read.
//
// An interactive job has the terminal whenever the shell gives it to doozer. Any other job gets it only when it tries
// to use it, because a pager or another target of make in doozer's own group may need it. Taking the terminal at once
// and returning it on demand would not work: a background read stops make, which the shell then treats as suspended.
type terminalState struct {
	existed       bool // doozer had a terminal when the job began
	isInteractive bool // standard input and output are that terminal, and no other target of make runs
	isWanted      bool // a process of the job waits for it
	suspends      bool // Ctrl-Z was passed on, and has not stopped the command yet

	doozerGotInterrupt, jobGotInterrupt, hasSharedInterrupt bool
}

func findTerminal() terminalState {
	foreground, err := foregroundGroup()
	isTerminal := func(fd int) bool {
		group, err := unix.IoctlGetInt(fd, unix.TIOCGPGRP)
		return err == nil && group == foreground // macOS also answers for a pipe
	}
	isOnTerminal := err == nil && isTerminal(syscall.Stdin) && isTerminal(syscall.Stdout)
	return terminalState{existed: err == nil, isInteractive: isOnTerminal && !process.IsBesideTarget()}
}

// hasSent reports whether a signal stands for a closed terminal or for Ctrl-\. Without doozer, the whole group would
// have got it.
func (t *terminalState) hasSent(s syscall.Signal) bool {
	_, err := foregroundGroup()
	isClosed := t.existed && err != nil
	return s == syscall.SIGHUP && isClosed || s == syscall.SIGQUIT && hasTerminal(syscall.Getpgrp())
}

// stopped does what has to follow when a signal has stopped the command.
func (j *job) stopped(by syscall.Signal) {
	command, err := process.Read(j.pid)
	if err == nil && !command.Stopped { // the command has got the terminal meanwhile
		return
	}
	own := syscall.Getpgrp()
	continued := make(chan os.Signal, 1)
	signal.Notify(continued, syscall.SIGCONT)
	defer signal.Stop(continued)
	switch {
	case hasTerminal(j.group): // any signal counts: top and runuser answer Ctrl-Z with SIGSTOP
		moveTerminal(j.group, own)
		j.share(syscall.SIGTSTP)
		stopSelf(continued)
	case j.terminal.suspends || by == syscall.SIGTSTP:
		stopSelf(continued)
	case by == syscall.SIGSTOP: // it was meant for the command alone
		return
	default:
		j.terminal.isWanted = true
		if !hasTerminal(own) { // the shell has to know
			stopSelf(continued)
		}
	}
	j.terminal.suspends = false
	if !j.offerTerminal() {
		j.resume()
	}
}

// offerTerminal gives the terminal to the job and continues it, if the job needs the terminal and doozer has it.
func (j *job) offerTerminal() bool {
	isDue := j.terminal.isWanted || j.terminal.isInteractive
	if !isDue || j.terminal.suspends || !moveTerminal(syscall.Getpgrp(), j.group) {
		return false
	}
	j.terminal.isWanted = false
	j.resume()
	return true
}

// resume continues the job, unless its time is over.
func (j *job) resume() {
	if boottime.Now() < j.plan.kill {
		signalJob(j.group, j.pid, syscall.SIGCONT)
	}
}

// share sends the signal of a key, which only the job has got, to doozer's own group: to a script, or to make and its
// other targets. doozer gets the signal, too, and must not pass it on.
func (j *job) share(key syscall.Signal) {
	_ = syscall.Kill(0, key)
	for timeout := time.After(stopPatience); ; { // SIGCONT discards a pending SIGTSTP
		select {
		case s := <-j.signals:
			if s == key {
				return
			}
			j.passOn(s.(syscall.Signal))
		case <-timeout:
			return
		}
	}
}

// shareInterrupt shares a SIGINT of the job if it stands for Ctrl-C.
func (j *job) shareInterrupt() {
	if hasTerminal(j.group) && !j.terminal.doozerGotInterrupt {
		j.terminal.hasSharedInterrupt = true
		j.share(syscall.SIGINT)
	}
}

// callerOnlyWaits reports whether Ctrl-C is to reach the caller only when the job has ended. Any sooner, the caller could
// kill doozer, or exit and so return the terminal to the shell. A script that has doozer in its background does not wait.
func (j *job) callerOnlyWaits() bool {
	return !survivesInterrupt && !process.IsBesideWork(j.lease.IsNested)
}

// takeTerminalBack is called when the job has ended. A Ctrl-C is still unshared if the caller only waits, or if an inner
// doozer had the terminal.
func (j *job) takeTerminalBack(diedOfInterrupt bool) {
	if (diedOfInterrupt || j.terminal.jobGotInterrupt) && !j.terminal.hasSharedInterrupt {
		j.shareInterrupt()
	}
	moveTerminal(j.group, syscall.Getpgrp())
}

// stopSelf stops doozer until the shell continues it, which may have happened already. Ctrl-Z suspends the caller first,
// and doozer a moment later. After an fg between the two, doozer may stay stopped, and the watchdog ends the job in time.
func stopSelf(continued <-chan os.Signal) {
	if len(continued) == 0 {
		_ = syscall.Kill(os.Getpid(), syscall.SIGTTIN) // doozer handles SIGTSTP, and Go cannot give that its default effect back
	}
	select {
	case <-continued:
	case <-time.After(stopPatience):
	}
}

// survivesInterrupt is true if SIGINT cannot end this process: it is in the background of a script, or is process 1.
var survivesInterrupt = signal.Ignored(syscall.SIGINT) || os.Getpid() == 1

// DieOfInterrupt ends this process by SIGINT if it is in the foreground of a terminal. Otherwise a script of bash would
// go on after Ctrl-C. Elsewhere it returns, because callers that are no shells expect the exit status 130.
func DieOfInterrupt() {
	if survivesInterrupt || !hasTerminal(syscall.Getpgrp()) {
		return
	}
	signal.Reset(syscall.SIGINT)
	_ = syscall.Kill(os.Getpid(), syscall.SIGINT)
	time.Sleep(time.Second) // another thread may get it
}

// foregroundGroup returns the process group that has the terminal. It fails if there is no terminal.
func foregroundGroup() (int, error) {
	tty, err := os.Open("/dev/tty")
	if err != nil {
		return 0, err
	}
	defer tty.Close()
	return unix.IoctlGetInt(int(tty.Fd()), unix.TIOCGPGRP)
}

func hasTerminal(group int) bool {
	now, err := foregroundGroup()
	return err == nil && now == group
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
