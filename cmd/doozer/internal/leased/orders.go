//go:build linux || darwin

package leased

import (
	"fmt"
	"io"
	"strings"
	"syscall"
	"time"

	"github.com/ha/doozerd/cmd/doozer/internal/console"
	"github.com/ha/doozerd/cmd/doozer/internal/process"
)

// An order is a line from doozer to the watchdog.
type order struct {
	endPlan
	verb   verb
	signal syscall.Signal
}

// A verb says what an order means, besides its plan.
type verb int

const (
	onlyPlan      verb = iota
	signalGroup        // send the signal to the process group
	signalCommand      // send the signal only to the command
	commandExited      // the signal is 0, unless the exit status says that a signal has killed a child of the command
	commandDied        // of the signal
)

// An endPlan says when a command has to end, by the clock of [boottime].
type endPlan struct {
	pid  int           // of the command, 0 if it was not started yet
	term time.Duration // it gets SIGTERM
	kill time.Duration // it gets SIGKILL
}

const orderFormat = "%d %d %d %d %d\n"

func (o order) write(w io.Writer) error {
	_, err := fmt.Fprintf(w, orderFormat, o.pid, o.term, o.kill, o.verb, o.signal)
	return err
}

func readOrder(r io.Reader) (o order, err error) {
	_, err = fmt.Fscanf(r, orderFormat, &o.pid, &o.term, &o.kill, &o.verb, &o.signal)
	return o, err
}

// A report is a line from the watchdog to doozer: one of these words, and for some the names of processes.
const (
	reportReady     = "ready"
	reportTerm      = "term"      // the watchdog has got SIGTERM
	reportInterrupt = "interrupt" // the watchdog has got SIGINT
	reportTerminal  = "terminal"  // a process of the group was stopped because it needs the terminal
	reportOutlived  = "outlived"  // the command has ended, and other processes still need the lease
	reportLate      = "late"      // the lease was not renewed in time, so the processes get SIGTERM
	reportWaiting   = "waiting"   // for these processes, which have outlived the command for long
	reportKilled    = "killed"    // these processes, because their time was over
	reportLeftovers = "leftovers" // these processes were left in the background
	reportDone      = "done"      // the command has ended, and no process needs more time
)

// maxNamed is how many processes a report names.
const maxNamed = 20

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
