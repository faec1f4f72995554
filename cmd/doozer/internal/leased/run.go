//go:build linux || darwin

package leased

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"strings"
	"syscall"
	"time"

	"github.com/ha/doozerd/cmd/doozer/internal/console"
	"github.com/ha/doozerd/internal/sys/boottime"
)

// jobSignals are the signals that doozer passes on to its command.
var jobSignals = []os.Signal{
	syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT, syscall.SIGUSR1, syscall.SIGUSR2,
	syscall.SIGTSTP, syscall.SIGCONT, syscall.SIGWINCH,
}

// A job is a command that may run only as long as its lease.
//
// The command has a process group of its own. So doozer can signal all processes that the command has started, and no others.
// A terminal lets only one process group read from it. The command becomes that group when it first tries to read.
//
// The leader of the group is a watchdog. It is there before the command, and ends the command even if doozer cannot.
type job struct {
	lease   Lease
	plan    endPlan
	plans   *os.File           // leads to the watchdog
	group   int                // the process group, and the id of the watchdog
	terms   chan time.Duration // when the watchdog got SIGTERM, by the clock of [boottime]
	signals chan os.Signal
	states  chan syscall.WaitStatus // how the command was stopped, or has ended
	done    chan struct{}           // closed when nobody receives from states any more
	drained chan struct{}           // closed when the SIGTERM is due that Lease.Drain holds back; nil if there is none
	suspend bool                    // Ctrl-Z was passed on, and has not stopped the command yet
}

// Run runs cmd until it ends, and passes signals on to it. When it returns, all processes of the group are dead. The error is an ExitError
// if cmd has ended with another status than 0, and a LostError if the lease has ended before it.
func Run(ctx context.Context, cmd *exec.Cmd, l Lease) error {
	j := job{lease: l, terms: make(chan time.Duration, 16), signals: make(chan os.Signal, 16), states: make(chan syscall.WaitStatus), done: make(chan struct{})}
	defer close(j.done)
	signal.Notify(j.signals, heeded(jobSignals...)...)
	defer signal.Stop(j.signals)
	if ctx.Err() != nil { // a signal came earlier
		return context.Cause(ctx)
	}
	if err := j.start(cmd); err != nil {
		return err
	}
	defer j.killGroup()
	renewals := time.NewTicker(l.checkInterval())
	defer renewals.Stop()
	lost, check := l.Lost, time.After(userCheckDelay)
	for {
		select {
		case s := <-j.signals:
			j.suspend = s == syscall.SIGTSTP || j.suspend && s != syscall.SIGCONT
			j.passOn(s.(syscall.Signal))
		case <-j.drained:
			j.drained = nil
			signalJob(j.group, j.plan.pid, syscall.SIGTERM)
		case <-renewals.C:
			j.extend()
		case <-check:
			if !isOfOtherUser(j.plan.pid) {
				check = time.After(l.checkInterval())
				continue
			}
			l.Warn("%s runs as another user, so doozer cannot end it if the lock is lost. Let that user run doozer, too: sudo doozer ...", cmd.Path)
		case <-lost:
			lost = nil
			j.cutShort()
		case state := <-j.states:
			if !state.Stopped() {
				if state.Exited() {
					j.tellLeftovers(cmd)
				}
				return j.result(state)
			}
			j.stopped(state.StopSignal())
		}
	}
}

// start starts the watchdog, then cmd.
func (j *job) start(cmd *exec.Cmd) error {
	j.plan.term, j.plan.kill = j.lease.times()
	if boottime.Now() >= j.plan.term { // doozer was stopped just before
		return LostError{j.lease.Cause()}
	}
	if err := j.startWatchdog(cmd.Env); err != nil {
		return fmt.Errorf("cannot start the watchdog: %w", err)
	}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pgid: j.group}
	killWithParent(cmd.SysProcAttr)
	started := make(chan error)
	go func() {
		runtime.LockOSThread() // for the system, this thread is the parent, so it has to live on
		err := cmd.Start()
		if errors.Is(err, syscall.ENOEXEC) { // a script without #!, which other programs leave to sh as well
			asScript := exec.Command("/bin/sh", append([]string{cmd.Path}, cmd.Args[1:]...)...)
			asScript.Env, asScript.SysProcAttr = cmd.Env, cmd.SysProcAttr
			asScript.Stdin, asScript.Stdout, asScript.Stderr = cmd.Stdin, cmd.Stdout, cmd.Stderr
			err = asScript.Start()
			cmd.Process = asScript.Process
		}
		started <- err
		if err == nil {
			j.reap(cmd.Process.Pid)
		}
	}()
	if err := <-started; err != nil {
		_ = syscall.Kill(-j.group, syscall.SIGKILL) // the watchdog, which is there
		return err
	}
	j.plan.pid = cmd.Process.Pid
	j.sendPlan()
	return nil
}

// startWatchdog returns when the watchdog is ready.
func (j *job) startWatchdog(environ []string) error {
	read, write, err := os.Pipe()
	if err != nil {
		return err
	}
	defer read.Close()
	j.plans = write
	watchdog := exec.Command(ownProgram(), j.lease.Watchdog...)
	watchdog.Args[0] = "doozer"
	watchdog.Env = environ
	watchdog.Stdin = read
	watchdog.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	reports, err := watchdog.StdoutPipe()
	if err != nil {
		return err
	}
	if err := watchdog.Start(); err != nil {
		return err
	}
	j.group = watchdog.Process.Pid
	if err := j.plan.write(write); err != nil {
		return err
	}
	if _, err = reports.Read(make([]byte, 1)); err != nil {
		return err
	}
	go func() {
		defer reports.Close()
		for { // until the watchdog has ended
			if _, err := reports.Read(make([]byte, 1)); err != nil {
				return
			}
			select {
			case j.terms <- boottime.Now():
			default: // nobody is interested
			}
		}
	}()
	return nil
}

// passOn sends a signal to the command. By default, systemd sends SIGTERM to all processes of a service. So if the watchdog got that, too,
// the command has it already, and many programs take a second one as an order to end at once.
func (j *job) passOn(s syscall.Signal) {
	if s != syscall.SIGTERM {
		signalJob(j.group, j.plan.pid, s)
		return
	}
	isOfService := os.Getenv("INVOCATION_ID") != "" // systemd sets it
	hasIt := isOfService && j.watchdogGotTerm()
	drained := j.beginDrain()
	j.drained = nil
	switch {
	case hasIt:
	case drained != nil:
		j.drained = drained
	default:
		signalJob(j.group, j.plan.pid, s)
		if isOfService {
			j.watchdogGotTerm() // this one
		}
	}
}

// beginDrain calls Lease.Drain, and returns a channel that is closed after that. It returns nil if there is nothing to call any more.
func (j *job) beginDrain() chan struct{} {
	drain := j.lease.Drain
	if drain == nil {
		return nil
	}
	j.lease.Drain = nil
	drained := make(chan struct{})
	go func() {
		drain()
		close(drained)
	}()
	return drained
}

// watchdogGotTerm reports whether the watchdog gets a SIGTERM now.
func (j *job) watchdogGotTerm() bool {
	for timeout := time.After(SameTerm); ; {
		select {
		case at := <-j.terms:
			if boottime.Now()-at <= SameTerm {
				return true
			}
		case <-timeout:
			return false
		}
	}
}

// reap waits for the command with this id. It also reaps the watchdog and, as process 1 of a container, all orphans.
func (j *job) reap(command int) {
	for {
		var state syscall.WaitStatus
		pid, err := syscall.Wait4(-1, &state, syscall.WUNTRACED, nil)
		switch {
		case err == syscall.EINTR:
		case err != nil:
			return // there are no children
		case pid == command:
			select {
			case j.states <- state:
			case <-j.done:
			}
		case pid == j.group && !state.Stopped():
			signalJob(j.group, command, syscall.SIGKILL) // without its watchdog, the command must not go on
		}
	}
}

// extend gives the command the time that its lease has now, unless it was told to end.
func (j *job) extend() {
	if boottime.Now() < j.plan.term {
		j.plan.term, j.plan.kill = j.lease.times()
		j.sendPlan()
	}
}

// cutShort tells the command to end now, because what it needs was taken away.
func (j *job) cutShort() {
	now := boottime.Now()
	j.plan.term = min(j.plan.term, now)
	j.plan.kill = min(j.plan.kill, now+j.lease.grace())
	j.sendPlan()
}

func (j *job) sendPlan() {
	// If somebody has stopped the watchdog, the pipe may be full. Then the command is stopped, too.
	_ = j.plans.SetWriteDeadline(time.Now().Add(10 * time.Millisecond))
	_ = j.plan.write(j.plans)
}

// result returns an error with the exit status.
func (j *job) result(state syscall.WaitStatus) error {
	own := syscall.Getpgrp()
	hadTerminal := moveTerminal(j.group, own)
	switch {
	case boottime.Now() >= j.plan.term:
		return LostError{j.lease.Cause()}
	case !state.Signaled():
		return exitError(state.ExitStatus(), false)
	}
	status := SignalError{state.Signal()}.Status()
	if state.Signal() != syscall.SIGINT || !moveTerminal(own, own) {
		return exitError(status, false)
	}
	if hadTerminal {
		_ = syscall.Kill(0, syscall.SIGINT) // Ctrl-C was meant for the rest of our group, too, such as a script
		<-j.signals                         // and this process is part of it
	}
	return exitError(status, true)
}

// userCheckDelay is the time after which doozer looks for the first time whether the command has become another user's, as sudo does.
const userCheckDelay = 100 * time.Millisecond

// isOfOtherUser reports whether doozer may not signal a process.
func isOfOtherUser(pid int) bool { return syscall.Kill(pid, 0) == syscall.EPERM }

// A groupMember is a process of a process group.
type groupMember struct {
	pid  int
	name string // of its program
}

// tellLeftovers names the processes that the command has left behind in its group, and that doozer is about to kill.
func (j *job) tellLeftovers(cmd *exec.Cmd) {
	var left []string
	for _, p := range groupMembers(j.group) {
		left = append(left, fmt.Sprintf("%s (pid %d)", console.Printable(p.name), p.pid))
	}
	if len(left) > 0 {
		j.lease.Warn("%s has ended, so doozer kills what it has left in the background: %s", cmd.Path, strings.Join(left, ", "))
	}
}

// killGroup kills the watchdog and everything that the command has left behind, and waits until they are gone.
func (j *job) killGroup() {
	begun := time.Now()
	for syscall.Kill(-j.group, syscall.SIGKILL) == nil && time.Since(begun) < killPatience {
		time.Sleep(time.Millisecond)
	}
	j.plans.Close()
}
