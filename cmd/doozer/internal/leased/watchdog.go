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
	"syscall"
	"time"

	"github.com/ha/doozerd/internal/sys/boottime"
)

// watchdogPulse is how often the watchdog looks at the clock, at least. The timers of Go stand still while the machine
// sleeps.
const watchdogPulse = 100 * time.Millisecond

// An endPlan says when a command has to end, by the clock of [boottime].
type endPlan struct {
	pid  int           // of the command, 0 if it was not started yet
	term time.Duration // it gets SIGTERM
	kill time.Duration // it gets SIGKILL
}

func (p endPlan) write(w io.Writer) error {
	_, err := fmt.Fprintf(w, "%d %d %d\n", p.pid, p.term, p.kill)
	return err
}

func readEndPlan(r io.Reader) (p endPlan, err error) {
	_, err = fmt.Fscanf(r, "%d %d %d\n", &p.pid, &p.term, &p.kill)
	return p, err
}

// Watch makes this process the watchdog of a job, which [Run] starts beside its command. It leads the process group of the command and ends
// all of it in time, also if doozer itself is stopped. If doozer was killed, stdin ends, and it kills the group at once. Unless release is
// empty, this program is then started once more, with these arguments and with those of [AwaitEnd].
//
// Each line of stdin is an [endPlan]. When Watch has read the first one, it prints an empty line, and then another one for each SIGTERM
// that it gets.
func Watch(stdin io.Reader, stdout io.Writer, release []string) error {
	group := syscall.Getpgrp()
	if group != os.Getpid() {
		return errors.New("the watchdog must lead a process group")
	}
	signal.Ignore(append(jobSignals, syscall.SIGTTIN, syscall.SIGTTOU)...) // the group gets them for the command
	terms := make(chan os.Signal, 1)
	signal.Notify(terms, syscall.SIGTERM)
	plan, err := readEndPlan(stdin)
	if err != nil {
		return err
	}
	if _, err := fmt.Fprintln(stdout); err != nil {
		return err
	}
	plans := make(chan endPlan)
	go func() {
		defer close(plans)
		for {
			p, err := readEndPlan(stdin)
			if err != nil {
				return // doozer was killed
			}
			plans <- p
		}
	}()
	for told := false; ; {
		now := boottime.Now()
		if now >= plan.kill {
			signalJob(group, plan.pid, syscall.SIGKILL) // and this process
		}
		if now >= plan.term && !told {
			told = true
			signalJob(group, plan.pid, syscall.SIGTERM)
			signalJob(group, plan.pid, syscall.SIGCONT) // a process that is stopped handles no signal
		}
		next := plan.kill
		if !told {
			next = plan.term
		}
		select {
		case p, open := <-plans:
			if !open {
				startRelease(release, group, min(plan.kill-now, watchdogPulse))
				p = endPlan{pid: plan.pid}
			}
			if !told || p.kill < plan.kill { // a command that was told to end gets no more time
				plan = p
			}
		case <-terms:
			_, _ = fmt.Fprintln(stdout) // fails if doozer was killed
		case <-time.After(min(next-now, watchdogPulse)):
		}
	}
}

// startRelease starts the process that waits for the end of the group. It waits for the start no longer than patience.
func startRelease(args []string, group int, patience time.Duration) {
	since, ok := startOf(group)
	if len(args) == 0 || !ok {
		return
	}
	cmd := exec.Command(ownProgram())
	cmd.Args = slices.Concat([]string{"doozer"}, args, []string{strconv.Itoa(group), strconv.FormatUint(since, 10)})
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	started := make(chan error, 1)
	go func() { started <- cmd.Start() }()
	select {
	case <-started: // without that process, the session ends when its time is over
	case <-time.After(patience):
	}
}

// signalJob sends a signal to a process group, and to the process pid if it has left the group, as an interactive shell does.
func signalJob(group, pid int, s syscall.Signal) {
	if now, err := syscall.Getpgid(pid); pid != 0 && err == nil && now != group {
		_ = syscall.Kill(pid, s) // fails if it has just ended
	}
	_ = syscall.Kill(-group, s)
}
