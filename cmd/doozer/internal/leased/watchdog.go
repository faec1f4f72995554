//go:build linux || darwin

package leased

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/ha/doozerd/cmd/doozer/internal/console"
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

// An order is a line from doozer to the watchdog.
type order struct {
	endPlan
	signal   syscall.Signal // for all processes, or 0. With hasEnded, the one of which the command has died
	hasEnded bool           // the command has
}

// An endPlan says when a command has to end, by the clock of [boottime].
type endPlan struct {
	pid  int           // of the command, 0 if it was not started yet
	term time.Duration // it gets SIGTERM
	kill time.Duration // it gets SIGKILL
}

const orderFormat = "%d %d %d %d %t\n"

func (o order) write(w io.Writer) error {
	_, err := fmt.Fprintf(w, orderFormat, o.pid, o.term, o.kill, o.signal, o.hasEnded)
	return err
}

func readOrder(r io.Reader) (o order, err error) {
	_, err = fmt.Fscanf(r, orderFormat, &o.pid, &o.term, &o.kill, &o.signal, &o.hasEnded)
	return o, err
}

// A report is a line from the watchdog to doozer: one of these words, and for some the names of processes.
const (
	reportReady     = "ready"
	reportTerm      = "term"      // the watchdog has got SIGTERM
	reportLate      = "late"      // the lease was not renewed in time, so the processes get SIGTERM
	reportWaiting   = "waiting"   // for these processes, which have outlived the command for long
	reportKilled    = "killed"    // these processes, because their time was over
	reportLeftovers = "leftovers" // these processes were left in the background
	reportDone      = "done"      // the command has ended, and no process needs more time
)

// maxNamed is how many processes a report names.
const maxNamed = 20

// A watchdog passes all signals on that may end a process, because it must remember the processes that lose their
// parent by one.
type watchdog struct {
	group   int
	plan    endPlan
	signals chan os.Signal // SIGINT and SIGTERM
	reports io.Writer

	found  *process.Tree  // the processes from before the last signal
	last   syscall.Signal // that signal, or 0. Once it ends the job, only SIGTERM replaces it
	isLate bool           // the time of plan.term has come

	awaits bool             // the command has ended, and the other processes have their time
	isSlow <-chan time.Time // fires when they have had ExitPatience
}

// endsJob reports whether a signal tells a job to end. Programs take the others as an order to reload or to report.
func endsJob(s syscall.Signal) bool { return s == syscall.SIGTERM || s == syscall.SIGINT }

// Watch makes this process the watchdog of a job, which [Run] starts beside its command. It leads the process group of
// the command and ends all of its processes in time, also if doozer itself is stopped. If doozer was killed, stdin ends,
// and it kills them at once. Unless release is empty, this program is then started once more, with these arguments and
// with those of [AwaitEnd].
//
// Each line of stdin is an [order], and each line of stdout a report.
func Watch(stdin io.Reader, stdout io.Writer, release []string) error {
	w := watchdog{group: syscall.Getpgrp(), signals: make(chan os.Signal, 2), reports: stdout}
	if w.group != os.Getpid() {
		return errors.New("the watchdog must lead a process group")
	}
	signal.Ignore(append(jobSignals, syscall.SIGTTIN, syscall.SIGTTOU)...) // the group gets them for the command
	signal.Notify(w.signals, syscall.SIGINT, syscall.SIGTERM)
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
		if now >= w.plan.term && !w.isLate {
			w.isLate = true
			w.report(reportLate)
			w.processes().Signal(syscall.SIGTERM, syscall.SIGCONT) // a process that is stopped handles no signal
			w.last = syscall.SIGTERM
		}
		if now >= w.plan.kill {
			w.name(reportKilled, w.processes().Kill())
			return
		}
		if endsJob(w.last) && !w.isLate {
			w.found.StopOrphans()
		}
		isAllGone := endsJob(w.last) && len(w.found.Left()) == 0
		if w.awaits && isAllGone {
			w.finish(w.found.Kill())
		}
		select {
		case o, isOpen := <-orders:
			if !isOpen {
				w.processes().Kill()
				startRelease(release, w.group)
				return
			}
			w.obey(o)
		case s := <-w.signals:
			w.noteSignal(s.(syscall.Signal))
		case <-w.isSlow:
			w.name(reportWaiting, w.found.Left())
		case <-time.After(w.pause()):
		}
	}
}

// pause returns the time until the next look.
func (w *watchdog) pause() time.Duration {
	next, pulse := w.plan.term, watchdogPulse
	if w.isLate {
		next = w.plan.kill
	}
	if w.awaits {
		pulse = exitPulse
	}
	return min(next-boottime.Now(), pulse)
}

// processes returns the processes of the job. While the job goes on, those from before the last signal do not count:
// one of them may have become a daemon since.
func (w *watchdog) processes() *process.Tree {
	if !endsJob(w.last) {
		w.found = process.NewTree(w.group, w.plan.pid)
	}
	return w.found
}

func (w *watchdog) obey(o order) {
	if !w.isLate || o.kill < w.plan.kill { // a command that was told to end gets no more time
		w.plan = o.endPlan
	}
	switch {
	case o.hasEnded:
		w.noteEnd(o.signal)
	case endsJob(o.signal):
		w.processes().BeginStop(w.plan.pid)
		signalJob(w.group, w.plan.pid, o.signal)
		w.record(o.signal)
	case o.signal != 0:
		w.collect(o.signal)
		signalJob(w.group, w.plan.pid, o.signal)
	}
}

// noteSignal is called when the group has got a signal: from the watchdog itself, from a terminal or from systemd.
func (w *watchdog) noteSignal(s syscall.Signal) {
	if s == syscall.SIGTERM {
		w.report(reportTerm)
	}
	w.collect(s)
}

// collect remembers the processes for a signal that the watchdog does not send to all of them.
func (w *watchdog) collect(s syscall.Signal) {
	if !endsJob(w.last) {
		w.processes().BeginStop(w.plan.pid)
	}
	w.record(s)
}

func (w *watchdog) record(s syscall.Signal) {
	if s == syscall.SIGTERM || !endsJob(w.last) {
		w.last = s
	}
}

// noteEnd is called when the command has exited, or has died of a signal.
func (w *watchdog) noteEnd(diedOf syscall.Signal) {
	w.plan.pid = 0 // another process may get the id
	if !endsJob(w.last) && diedOf != 0 && diedOf == w.last {
		signalJob(w.group, 0, syscall.SIGTERM) // a shell dies of SIGHUP, and its server only reloads
		w.last = syscall.SIGTERM
	}
	if !endsJob(w.last) {
		left := process.NewTree(w.group, 0).Collect()
		left = slices.DeleteFunc(left, func(p process.Info) bool { return p.Group != w.group })
		if len(left) == 0 || !w.getsSignal() {
			w.finish(left)
			return
		}
	}
	for _, p := range w.found.Left() {
		if w.last == syscall.SIGINT && p.Ignores(syscall.SIGINT) { // as all that a shell starts in the background
			_ = syscall.Kill(p.PID, syscall.SIGTERM)
		}
	}
	w.awaits = true
	w.isSlow = time.After(ExitPatience)
}

// getsSignal reports whether the group gets a signal now. The news of the command's death may be faster than the signal.
func (w *watchdog) getsSignal() bool {
	select {
	case s := <-w.signals:
		w.noteSignal(s.(syscall.Signal))
		return true
	case <-time.After(SameTerm):
		return false
	}
}

// finish tells doozer to kill the group, with the processes that are left in the background.
func (w *watchdog) finish(leftovers []process.Info) {
	w.awaits = false
	w.isSlow = nil
	w.name(reportLeftovers, leftovers)
	w.report(reportDone)
}

func (w *watchdog) report(line string) {
	_, _ = fmt.Fprintln(w.reports, line) // fails if doozer was killed
}

// name reports some processes, unless there are none.
func (w *watchdog) name(report string, processes []process.Info) {
	var names []string
	for _, p := range processes[:min(len(processes), maxNamed)] {
		names = append(names, fmt.Sprintf("%s (pid %d)", console.Printable(p.Name), p.PID))
	}
	if len(processes) > maxNamed {
		names = append(names, fmt.Sprintf("and %d more", len(processes)-maxNamed))
	}
	if len(names) > 0 {
		w.report(report + " " + strings.Join(names, ", "))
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

// signalJob sends a signal to a process group, and to the process pid if it has left the group, as an interactive shell does.
func signalJob(group, pid int, s syscall.Signal) {
	if now, err := syscall.Getpgid(pid); pid != 0 && err == nil && now != group {
		_ = syscall.Kill(pid, s) // fails if it has just ended
	}
	_ = syscall.Kill(-group, s)
}
