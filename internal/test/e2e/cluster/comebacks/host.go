package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"github.com/ha/doozerd/internal/test/e2e/cluster"
)

// A host runs doozerd, and starts it again as soon as it has ended. With journals, it also runs doozer journal.
type host struct {
	s *series
	n int

	mu       sync.Mutex
	node     *exec.Cmd
	ended    chan struct{}  // closed when node has ended
	again    chan struct{}  // closed when the next one has started
	recorder *exec.Cmd      // nil without journals
	slow     *cluster.Limit // of the processor time; nil if there is none
	busy     bool           // a fault is under way
}

func (h *host) logFile() string { return filepath.Join(h.s.dir, fmt.Sprint("host", h.n, ".log")) }

// journal returns the file of doozer journal, or "" if that does not run.
func (h *host) journal() string {
	if !h.s.journals {
		return ""
	}
	return filepath.Join(h.s.dir, fmt.Sprint("journal", h.n))
}

// keep keeps a command running until the series ends. started gets each process, and the channel that is closed at its end.
func (h *host) keep(command func() *exec.Cmd, started func(*exec.Cmd, chan struct{}), ended func(error)) error {
	log, err := os.OpenFile(h.logFile(), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()
	for h.s.ctx.Err() == nil {
		cmd := command()
		cmd.Stderr = log
		h.mu.Lock()
		if h.s.ctx.Err() != nil {
			h.mu.Unlock()
			return nil
		}
		err := cmd.Start()
		if err != nil {
			h.mu.Unlock()
			return err
		}
		end := make(chan struct{})
		started(cmd, end)
		h.mu.Unlock()
		err = cmd.Wait()
		ended(err)
		close(end)
	}
	return nil
}

func (h *host) command() *exec.Cmd {
	cmd := h.s.c.DaemonCommand(h.n, h.journal())
	if h.s.durable {
		cmd.Args = append(cmd.Args, "-durable", "-journal", filepath.Join(h.s.dir, fmt.Sprint("journal", h.n)))
	}
	return cmd
}

func (h *host) keepNode() error {
	return h.keep(h.command,
		func(cmd *exec.Cmd, end chan struct{}) {
			if h.again != nil {
				close(h.again)
			}
			h.node, h.ended, h.again = cmd, end, make(chan struct{})
			if h.slow != nil {
				_ = h.slow.Add(cmd.Process.Pid) // it may have ended
			}
			h.s.note("host %d: process %d starts", h.n, cmd.Process.Pid)
		},
		func(err error) {
			h.s.note("host %d: the process has ended: %v", h.n, err)
			h.s.copies.lose(h.n, err == nil, wasKilled(err))
			h.readJournal()
			h.s.copies.noteLoss()
		})
}

func wasKilled(err error) bool {
	exit := new(exec.ExitError)
	return errors.As(err, &exit) && !exit.Exited()
}

func (h *host) keepJournal() error {
	return h.keep(func() *exec.Cmd { return h.s.c.JournalCommand(h.n, h.journal()) },
		func(cmd *exec.Cmd, _ chan struct{}) { h.recorder = cmd }, func(error) {})
}

// readJournal notes what the journal has. The next process can go on with that, at least.
func (h *host) readJournal() {
	if h.journal() == "" {
		return
	}
	state, err := cluster.ReadJournal(h.journal())
	if err != nil {
		h.s.note("host %d: journal: %v", h.n, err)
		return
	}
	h.s.note("host %d: the journal is at rev %d of %s", h.n, state.Rev, state.Cluster)
	h.s.copies.addJournal(state)
}

func (h *host) process() (*exec.Cmd, chan struct{}) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.node, h.ended
}

func (h *host) setBusy(busy bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.busy = busy
}

func (h *host) isBusy() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.busy
}

// kill ends doozerd at once, and sometimes doozer journal, too.
func (h *host) kill(recorder bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.node != nil {
		cluster.KillGroup(h.node)
	}
	if recorder && h.recorder != nil {
		cluster.KillGroup(h.recorder)
	}
}

// stop lets doozerd stand still for some time.
func (h *host) stop(d time.Duration) {
	node, ended := h.process()
	_ = node.Process.Signal(syscall.SIGSTOP)
	select {
	case <-time.After(d):
	case <-ended:
	}
	_ = node.Process.Signal(syscall.SIGCONT)
}

// killAfter is how long service managers wait after SIGTERM.
const killAfter = 10 * time.Second

// endSignals are what service managers and people send.
var endSignals = []syscall.Signal{syscall.SIGTERM, syscall.SIGINT}

// end asks doozerd to end, and kills it if it does not.
func (h *host) end(signal syscall.Signal) {
	node, ended := h.process()
	_ = node.Process.Signal(signal)
	select {
	case <-ended:
	case <-time.After(killAfter):
		h.s.note("host %d: SIGKILL %v after %v", h.n, killAfter, signal)
		cluster.KillGroup(node)
		<-ended
	}
}

// restart is end, and returns as soon as the next process has started.
func (h *host) restart(signal syscall.Signal) {
	h.mu.Lock()
	again := h.again
	h.mu.Unlock()
	h.end(signal)
	select {
	case <-again:
	case <-h.s.ctx.Done():
	}
}
