// Package leased runs a program that may run only as long as its lease. When the lease ends, no process of the program is left, even if
// doozer was stopped or killed before. What the lease is for is not its business: it knows neither locks nor clusters.
package leased

import (
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/ha/doozerd/internal/sys/boottime"
)

// A Lease is the right of a program to run, which may be renewed.
type Lease struct {
	TTL       time.Duration
	Remaining func() time.Duration // for how long nobody else can have it
	Lost      <-chan struct{}      // closed when the program has to end
	Cause     func() error         // says why
	Warn      func(format string, args ...any)
	Watchdog  []string // the arguments with which this program calls [Watch]
	IsNested  bool     // this program runs under another lease

	// Drain, if it is not nil, is called for the first SIGTERM, on a goroutine of its own. The program gets the signal when
	// it returns.
	Drain func()

	// Stopping is called when the job is told to stop by SIGTERM or SIGINT, maybe repeatedly and on any goroutine.
	Stopping func()

	// Ended, if it is not nil, is called when the program has ended. Its other processes may still run.
	Ended func()
}

// The program gets SIGTERM before the lease ends, and SIGKILL a little later. The rest of the time is for a machine that is busy.
const (
	TermShare = 5  // SIGTERM comes ttl/TermShare before the end
	killShare = 20 // SIGKILL comes ttl/killShare before the end
)

// SameTerm is the time within which doozer and its watchdog get a SIGTERM that was sent to both. Tests change it.
var SameTerm = 100 * time.Millisecond

// ExitPatience is the time after which doozer names the processes that have outlived a command. It also kills them,
// unless they were told to end.
const ExitPatience = 10 * time.Second

// times returns when the program gets SIGTERM and SIGKILL if the lease is not renewed, by the clock of [boottime].
func (l Lease) times() (term, kill time.Duration) {
	now := boottime.Now() // before Remaining: doozer may be stopped between the two
	end := now + l.Remaining()
	return end - l.TTL/TermShare, end - l.TTL/killShare
}

// grace is the time between SIGTERM and SIGKILL.
func (l Lease) grace() time.Duration { return l.TTL/TermShare - l.TTL/killShare }

// checkInterval is how often doozer looks whether the lease was renewed.
func (l Lease) checkInterval() time.Duration { return l.TTL / 10 }

// An ExitError has the status with which a command has ended, or 128 + the number of the signal that has ended it.
type ExitError struct {
	Status      int
	Interrupted bool // SIGINT has ended the command, or a wait after it: see [DieOfInterrupt]
}

func (e ExitError) Error() string { return fmt.Sprintf("exit status %d", e.Status) }

func exitError(status int, interrupted bool) error {
	if status == 0 {
		return nil
	}
	return ExitError{status, interrupted}
}

// A LostError reports that a command was ended because its lease was over.
type LostError struct{ Cause error }

func (e LostError) Error() string { return e.Cause.Error() }
func (e LostError) Unwrap() error { return e.Cause }

// endInterval is how often AwaitEnd looks whether a job has ended.
const endInterval = 5 * time.Millisecond

// AwaitEnd returns when no process is left of a job that was killed together with its watchdog. The arguments are those which [Watch] has
// added: the process group, and when it was started.
func AwaitEnd(groupText, sinceText string, patience time.Duration) error {
	group, err := strconv.Atoi(groupText)
	if err != nil {
		return err
	}
	since, err := strconv.ParseUint(sinceText, 10, 64)
	if err != nil {
		return err
	}
	for begun := time.Now(); !jobHasEnded(group, since); time.Sleep(endInterval) {
		if time.Since(begun) > patience {
			return errors.New("a process of the job may be left")
		}
	}
	return nil
}
