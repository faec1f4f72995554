//go:build linux || darwin

package leased

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/ha/doozerd/cmd/doozer/internal/process"
	"github.com/ha/doozerd/internal/sys/boottime"
)

// jobSignals are the signals that doozer passes on to its command.
var jobSignals = []os.Signal{
	syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT, syscall.SIGUSR1, syscall.SIGUSR2,
	syscall.SIGTSTP, syscall.SIGCONT, syscall.SIGWINCH,
}

// A job is a command that may run only as long as its lease.
//
// The command has a process group of its own. So doozer can find all processes that the command has started, and no
// others. terminal.go says when that group has the terminal.
//
// The leader of the group is a watchdog. It is there before the command, and ends the command even if doozer cannot.
type job struct {
	lease    Lease
	plan     endPlan
	orders   *os.File           // leads to the watchdog
	reports  chan string        // of the watchdog; closed when it has ended
	terms    chan time.Duration // when the watchdog got SIGTERM, by the clock of [boottime]
	group    int                // the process group, and the id of the watchdog
	lastWill lastWill
	signals  chan os.Signal
	states   chan syscall.WaitStatus // how the command was stopped, or has ended
	done     chan struct{}           // closed when nobody receives from states and reports any more
	drained  chan struct{}           // closed when the SIGTERM is due that Lease.Drain holds back; nil if there is none
	terminal terminalState

	end      *syscall.WaitStatus // of the command; nil while it runs
	isLate   bool                // the watchdog has told the job to end, so no renewal helps any more
	lookedAt time.Duration       // when doozer has last looked at the lease
	stood    time.Duration       // for how long doozer did not run when the lease was due; 0 if it did

	endedFirst bool // the command had ended when the lease was taken away
	hasWaited  bool // other processes have outlived the command, and needed the lease
}

// Run runs cmd until it ends, and passes signals on to it. It then waits for the other processes, as [phase] says. When
// it returns, all processes of the group are dead. The error is an ExitError if cmd has ended with another status than
// 0, and a LostError if the lease has ended first.
func Run(ctx context.Context, cmd *exec.Cmd, l Lease) error {
	j := job{
		lease:   l,
		reports: make(chan string),
		terms:   make(chan time.Duration, 16),
		signals: make(chan os.Signal, 16),
		states:  make(chan syscall.WaitStatus),
		done:    make(chan struct{}),
	}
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
	j.serve(cmd.Path)
	return j.result(*j.end)
}

// serve returns when the command with this name has ended, and the watchdog waits for no other process.
func (j *job) serve(name string) {
	renewal, check := time.After(j.untilLook()), time.After(userCheckDelay)
	lost, reports := j.lease.Lost, j.reports
	for j.end == nil || reports != nil {
		select {
		case s := <-j.signals:
			j.terminal.noteSignal(s)
			j.passOn(s.(syscall.Signal))
		case <-j.drained:
			j.drained = nil
			j.order(order{verb: signalGroup, signal: syscall.SIGTERM})
		case <-renewal:
			j.extend()
			j.offerTerminal() // fg sends no signal to a doozer that runs
			renewal = time.After(j.untilLook())
		case <-check:
			if !isOfOtherUser(j.plan.pid) {
				check = time.After(j.lease.checkInterval())
				continue
			}
			j.lease.Warn("%s runs as another user, so doozer cannot end it if the lock is lost. "+
				"Let that user run doozer, too: sudo -E doozer ...", name)
		case <-lost:
			lost = nil
			j.endedFirst = j.end != nil && j.isInTime()
			j.cutShort()
		case state := <-j.states:
			j.noteState(state)
		case report, isOpen := <-reports:
			if !isOpen { // without its watchdog, the job must not go on
				process.NewTree(j.group, j.plan.pid).Kill()
			}
			if !isOpen || report == reportDone {
				reports = nil
			}
			j.noteReport(report, name)
		}
	}
}

// noteState is called when the command was stopped, or has ended.
func (j *job) noteState(state syscall.WaitStatus) {
	if state.Stopped() {
		j.stopped(state.StopSignal())
		return
	}
	j.end = &state
	j.plan.pid = 0 // another process may get the id
	j.order(endOrder(state))
	if j.lease.Ended != nil {
		j.lease.Ended()
	}
}

// endOrder returns the order that tells the watchdog how the command has ended.
func endOrder(state syscall.WaitStatus) order {
	if state.Signaled() {
		return order{verb: commandDied, signal: state.Signal()}
	}
	for _, s := range []syscall.Signal{syscall.SIGTERM, syscall.SIGKILL} {
		if state.ExitStatus() == (SignalError{s}).Status() {
			return order{verb: commandExited, signal: s}
		}
	}
	return order{verb: commandExited}
}

// noteReport tells the user what the watchdog does with the processes of the command with this name.
func (j *job) noteReport(report, name string) {
	switch word, processes, _ := strings.Cut(report, " "); word {
	case reportLate:
		j.isLate = true
	case reportInterrupt:
		j.terminal.jobGotInterrupt = true
		j.lease.Stopping()
	case reportTerminal:
		j.terminal.isWanted = true
		j.offerTerminal()
	case reportOutlived:
		j.hasWaited = true
	case reportWaiting:
		j.lease.Warn("%s has ended, and doozer waits for what it has started: %s", name, processes)
	case reportKilled:
		j.lease.Warn("the time after SIGTERM is over, so doozer kills: %s", processes)
	case reportLeftovers:
		j.lease.Warn("%s has ended, so doozer kills what it has left in the background: %s", name, processes)
	}
}

// start starts the watchdog, then cmd.
func (j *job) start(cmd *exec.Cmd) error {
	j.lookedAt = boottime.Now()
	j.plan.term, j.plan.kill = j.lease.times()
	if !j.isInTime() { // doozer was stopped just before
		return j.lostError()
	}
	if err := j.startWatchdog(cmd.Env); err != nil {
		return fmt.Errorf("cannot start the watchdog: %w", err)
	}
	process.AdoptOrphans()
	j.terminal = findTerminal()
	inForeground := j.terminal.isInteractive && hasTerminal(syscall.Getpgrp())
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pgid: j.group, Foreground: inForeground}
	err := cmd.Start()
	if errors.Is(err, syscall.ENOEXEC) { // a script without #!, which other programs leave to sh as well
		asScript := exec.Command("/bin/sh", append([]string{cmd.Path}, cmd.Args[1:]...)...)
		asScript.Env, asScript.SysProcAttr = cmd.Env, cmd.SysProcAttr
		asScript.Stdin, asScript.Stdout, asScript.Stderr = cmd.Stdin, cmd.Stdout, cmd.Stderr
		err = asScript.Start()
		cmd.Process = asScript.Process
	}
	if inForeground {
		signal.Ignore(syscall.SIGTTOU) // a warning must not stop doozer. Any sooner, the command would inherit this
	}
	if err != nil {
		moveTerminal(j.group, syscall.Getpgrp())
		_ = syscall.Kill(-j.group, syscall.SIGKILL) // the watchdog, which is there
		return err
	}
	j.plan.pid = cmd.Process.Pid
	j.sendPlan()
	j.lastWill.kill(j.group, j.plan.pid)
	go j.reap(j.plan.pid)
	return nil
}

// startWatchdog returns when the watchdog is ready.
func (j *job) startWatchdog(environ []string) error {
	read, write, err := os.Pipe()
	if err != nil {
		return err
	}
	defer read.Close()
	j.orders = write
	j.lastWill, err = newLastWill()
	if err != nil {
		return err
	}
	watchdog := exec.Command(ownProgram(), j.lease.Watchdog...)
	watchdog.Args[0] = "doozer"
	watchdog.Env = environ
	watchdog.Stdin = read
	watchdog.ExtraFiles = j.lastWill
	watchdog.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	output, err := watchdog.StdoutPipe()
	if err != nil {
		return err
	}
	if err := watchdog.Start(); err != nil {
		return err
	}
	j.group = watchdog.Process.Pid
	j.order(order{})
	go j.readReports(output)
	if <-j.reports != reportReady {
		return io.ErrUnexpectedEOF
	}
	return nil
}

// readReports returns when the watchdog has ended.
func (j *job) readReports(output io.ReadCloser) {
	defer close(j.reports)
	defer output.Close()
	for lines := bufio.NewScanner(output); lines.Scan(); {
		if lines.Text() == reportTerm {
			j.lease.Stopping()
			select {
			case j.terms <- boottime.Now():
			default: // nobody is interested
			}
			continue
		}
		select {
		case j.reports <- lines.Text():
		case <-j.done:
		}
	}
}

// passOn sends a signal to the job. By default, systemd sends SIGTERM to all processes of a service, and so does a
// doozer around this one. So if the watchdog got that, too, the command has it already, and many programs take a second
// one as an order to end at once.
func (j *job) passOn(s syscall.Signal) {
	switch s {
	case syscall.SIGTSTP, syscall.SIGCONT, syscall.SIGWINCH: // they end no process
		signalJob(j.group, j.plan.pid, s)
	case syscall.SIGTERM:
		j.passOnTerm()
	default:
		to := signalCommand // a server takes the signal as an order, and its workers would die of it
		if s == syscall.SIGINT || j.terminal.hasSent(s) {
			to = signalGroup
		}
		if s == syscall.SIGINT {
			j.lease.Stopping()
		}
		j.order(order{verb: to, signal: s})
	}
}

func (j *job) passOnTerm() {
	j.lease.Stopping()
	mayHaveIt := j.lease.IsNested || os.Getenv("INVOCATION_ID") != "" // systemd sets it
	hasIt := mayHaveIt && j.watchdogGotTerm()
	drained := j.beginDrain()
	j.drained = nil
	switch {
	case hasIt:
	case drained != nil:
		j.drained = drained
	default:
		j.order(order{verb: signalGroup, signal: syscall.SIGTERM})
		if mayHaveIt {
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

// reap waits for the command with this id. It also reaps the watchdog and all orphans.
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
		}
	}
}

// lastLook is the shortest time between two looks at the lease.
const lastLook = 5 * time.Millisecond

// untilLook returns when doozer looks at the lease again. It looks more often toward the end, so that the last moment
// of a renewal still counts.
func (j *job) untilLook() time.Duration {
	left := j.plan.term - boottime.Now()
	if left <= 0 {
		return j.lease.checkInterval()
	}
	return min(j.lease.checkInterval(), max(left/2, lastLook))
}

// extend gives the command the time that its lease has now, unless it was told to end.
func (j *job) extend() {
	if j.isInTime() {
		j.plan.term, j.plan.kill = j.lease.times()
		j.sendPlan()
	}
}

// isInTime reports whether the lease of the job still lasts.
func (j *job) isInTime() bool {
	j.noteLook()
	return boottime.Now() < j.plan.term && !j.isLate
}

// noteLook records whether doozer itself has missed the end of the lease: it was stopped, or the machine has slept.
func (j *job) noteLook() {
	now := boottime.Now()
	spansEnd := j.lookedAt < j.plan.term && j.plan.term <= now
	if spansEnd && now-j.lookedAt > 2*j.lease.checkInterval() {
		j.stood = now - j.lookedAt
	}
	j.lookedAt = now
}

// cutShort tells the command to end now, because what it needs was taken away.
func (j *job) cutShort() {
	j.noteLook()
	now := boottime.Now()
	j.plan.term = min(j.plan.term, now)
	j.plan.kill = min(j.plan.kill, now+j.lease.grace())
	j.order(order{})
}

// sendPlan may fail, because the next plan comes soon.
func (j *job) sendPlan() {
	// If somebody has stopped the watchdog, the pipe may be full. Then the command is stopped, too.
	_ = j.orders.SetWriteDeadline(time.Now().Add(10 * time.Millisecond))
	_ = order{endPlan: j.plan}.write(j.orders)
}

// order sends an order that must arrive, with the present plan.
func (j *job) order(o order) {
	o.endPlan = j.plan
	_ = syscall.Kill(j.group, syscall.SIGCONT) // somebody may have stopped the watchdog
	_ = j.orders.SetWriteDeadline(time.Time{})
	_ = o.write(j.orders) // fails if the watchdog has ended, which its reports show
}

// lostError returns why the lease has ended.
func (j *job) lostError() error {
	if j.stood > 0 {
		return LostError{fmt.Errorf("%w, because doozer did not run for %v", j.lease.Cause(), j.stood.Round(time.Second/10))}
	}
	return LostError{j.lease.Cause()}
}

// result returns an error with the exit status.
func (j *job) result(state syscall.WaitStatus) error {
	diedOfInterrupt := state.Signaled() && state.Signal() == syscall.SIGINT
	j.takeTerminalBack(diedOfInterrupt)
	wasComplete := j.endedFirst && !j.hasWaited // only the answer of the watchdog was missing
	switch {
	case !wasComplete && !j.isInTime():
		return j.lostError()
	case !state.Signaled():
		return exitError(state.ExitStatus(), false)
	}
	return exitError(SignalError{state.Signal()}.Status(), diedOfInterrupt)
}

// userCheckDelay is the time after which doozer looks for the first time whether the command has become another user's, as sudo does.
const userCheckDelay = 100 * time.Millisecond

// isOfOtherUser reports whether doozer may not signal a process.
func isOfOtherUser(pid int) bool { return syscall.Kill(pid, 0) == syscall.EPERM }

// killGroup kills the watchdog and everything that the command has left behind, and waits until they are gone.
func (j *job) killGroup() {
	begun := time.Now()
	for syscall.Kill(-j.group, syscall.SIGKILL) == nil && time.Since(begun) < process.KillPatience {
		time.Sleep(time.Millisecond)
	}
	j.orders.Close()
	for _, end := range j.lastWill {
		end.Close()
	}
}
