//go:build linux || darwin

package leased

import (
	"errors"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"strconv"
	"syscall"
	"time"

	"github.com/ha/doozerd/cmd/doozer/internal/process"
	"github.com/ha/doozerd/internal/sys/boottime"
)

const (
	// watchdogPulse is how often the watchdog looks at the clock, at least. The timers of Go stand still while the
	// machine sleeps.
	watchdogPulse = 100 * time.Millisecond

	// exitPulse is how often it looks whether the processes have ended that have outlived the command.
	exitPulse = 20 * time.Millisecond
)

// A watchdog passes all signals on that may end a process, because it must remember the processes that lose their
// parent by one. phases.go has its rules.
type watchdog struct {
	group   int
	caller  int // the process group of doozer
	plan    endPlan
	signals chan os.Signal // that the group gets
	reports io.Writer

	phase    phase
	hasEnded bool             // the command has
	patience <-chan time.Time // fires when the other processes have had ExitPatience in this phase

	tree     *process.Tree  // while the job is running, the processes from before the last signal
	children []int          // of the command, at the last look while it lived
	sent     syscall.Signal // the last signal that the watchdog has sent, after it had collected the tree
	received syscall.Signal // the last signal that the group has got from anybody, and that may end a process
}

// Watch makes this process the watchdog of a job, which [Run] starts beside its command. It leads the process group of
// the command and ends all of its processes in time, also if doozer itself is stopped. If doozer was killed, stdin ends,
// and it kills them at once. Unless release is empty, this program is then started once more, with these arguments and
// with those of [AwaitEnd].
//
// Each line of stdin is an [order], and each line of stdout a report.
func Watch(stdin io.Reader, stdout io.Writer, release []string) error {
	w := watchdog{group: syscall.Getpgrp(), signals: make(chan os.Signal, 16), reports: stdout}
	if w.group != os.Getpid() {
		return errors.New("the watchdog must lead a process group")
	}
	w.caller, _ = syscall.Getpgid(os.Getppid())
	w.tree = process.NewTree(w.group, 0)
	signal.Ignore(jobSignals...) // the group gets them for the command
	signal.Notify(w.signals, syscall.SIGTERM, syscall.SIGTTIN, syscall.SIGTTOU)
	signal.Notify(w.signals, terminalSignals...)
	first, err := readOrder(stdin)
	if err != nil {
		return err
	}
	w.plan = first.endPlan
	w.report(reportReady)
	orders := make(chan order)
	go func() {
		defer close(orders)
		for {
			o, err := readOrder(stdin)
			if err != nil {
				return // doozer was killed
			}
			orders <- o
		}
	}()
	w.serve(orders, release)
	return syscall.Kill(-w.group, syscall.SIGKILL) // this process, too
}

// serve returns when it has killed the processes, because their time is over or doozer was killed.
func (w *watchdog) serve(orders <-chan order, release []string) {
	for {
		now := boottime.Now()
		if now >= w.plan.term && w.phase < expiring {
			w.expire()
		}
		if now >= w.plan.kill {
			w.name(reportKilled, w.processes().Kill())
			return
		}
		w.look()
		select {
		case o, isOpen := <-orders:
			if !isOpen {
				moveTerminal(w.group, w.caller) // a script around doozer goes on
				w.processes().Kill()
				startRelease(release, w.group)
				return
			}
			w.obey(o)
		case s := <-w.signals:
			w.noteSignal(s.(syscall.Signal))
		case <-w.patience:
			w.losePatience()
		case <-time.After(w.pause()):
		}
	}
}

// pause returns the time until the next look.
func (w *watchdog) pause() time.Duration {
	next, pulse := w.plan.term, watchdogPulse
	if w.phase >= expiring {
		next = w.plan.kill
	}
	if w.hasEnded {
		pulse = exitPulse
	}
	return min(next-boottime.Now(), pulse)
}

// processes returns the processes of the job. While the job is running, those from before the last signal do not count:
// one of them may have become a daemon since.
func (w *watchdog) processes() *process.Tree {
	if w.phase == running {
		w.tree = process.NewTree(w.group, w.plan.pid)
	}
	return w.tree
}

func (w *watchdog) obey(o order) {
	if w.phase < expiring || o.kill < w.plan.kill { // a command that was told to end gets no more time
		w.plan = o.endPlan
	}
	switch o.verb {
	case signalGroup, signalCommand:
		w.send(o.verb, o.signal)
	case commandExited, commandDied:
		w.noteEnd(o)
	}
}

// noteSignal is called when the group has got a signal: from doozer, from a terminal or from systemd.
func (w *watchdog) noteSignal(s syscall.Signal) {
	switch s {
	case syscall.SIGTTIN, syscall.SIGTTOU:
		w.report(reportTerminal)
	case syscall.SIGHUP, syscall.SIGQUIT:
		w.received = s
	case syscall.SIGINT:
		w.report(reportInterrupt)
		w.noteStop(s)
	case syscall.SIGTERM:
		w.report(reportTerm)
		w.noteStop(s)
	}
	if isTerminalSignal(s) {
		signalIfOutside(w.group, w.plan.pid, s)
	}
}

// awaitSignal waits briefly for a signal to the group. The news of the command's death may be faster than the signal.
func (w *watchdog) awaitSignal(s syscall.Signal) {
	if s != syscall.SIGTERM && !isTerminalSignal(s) {
		return
	}
	for timeout := time.After(SameTerm); w.received != s; {
		select {
		case got := <-w.signals:
			w.noteSignal(got.(syscall.Signal))
		case <-timeout:
			return
		}
	}
}

// startRelease starts the process that waits for the end of the group. Without it, the session ends when its time is over.
func startRelease(args []string, group int) {
	since, ok := startOf(group)
	if len(args) == 0 || !ok {
		return
	}
	cmd := exec.Command(ownProgram())
	cmd.Args = slices.Concat([]string{"doozer"}, args, []string{strconv.Itoa(group), strconv.FormatUint(since, 10)})
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	_ = cmd.Start()
}

// signalJob sends a signal to a process group, and to the command if it has left the group, as timeout does.
func signalJob(group, command int, s syscall.Signal) {
	if !isTerminalSignal(s) { // the watchdog passes these on when it gets them
		signalIfOutside(group, command, s)
	}
	_ = syscall.Kill(-group, s)
}

// signalIfOutside sends a signal to the command if it has left the group. The command may be 0.
func signalIfOutside(group, command int, s syscall.Signal) {
	now, err := syscall.Getpgid(command)
	if command != 0 && err == nil && now != group {
		_ = syscall.Kill(command, s) // fails if it has just ended
	}
}
