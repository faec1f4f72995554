// Package process finds, signals and kills all processes that a command has started. It knows only the system's table of
// processes, and never waits for a child.
package process

import (
	"errors"
	"os"
	"syscall"
)

// Info is what the system says about a process.
type Info struct {
	PID, Parent, Group int
	Session            int    // only on Linux
	Name               string // of its program
	Started            uint64 // by a clock of the system. It tells two processes with the same id apart
	Ended              bool   // only its parent has not noticed that yet
	Stopped            bool   // by a signal

	ignored uint64 // bit n-1 stands for signal n
}

// Ignores reports whether a signal has no effect on the process.
func (p Info) Ignores(s syscall.Signal) bool { return p.ignored&(1<<(s-1)) != 0 }

// IsSleep reports whether the process runs sleep(1), and so has no work to lose. A shell that waits for the sleep is a
// process of its own.
func (p Info) IsSleep() bool { return p.Name == "sleep" }

// HasEnded reports whether a process has ended that has this id and was started at this time; 0 means any time. The
// system may hide the processes of other users, and then only says whether the id is in use.
func HasEnded(pid int, started uint64) bool {
	p, err := Read(pid)
	if err != nil {
		return isGone(pid)
	}
	isAnother := started != 0 && p.Started != started
	return p.Ended || isAnother
}

// isGone reports whether the system knows no process with this id.
func isGone(pid int) bool {
	p, err := os.FindProcess(pid)
	if err != nil {
		return true
	}
	defer func() { _ = p.Release() }()
	return errors.Is(p.Signal(syscall.Signal(0)), os.ErrProcessDone)
}
