package faults

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/anishathalye/porcupine"
)

const (
	scriptCount = 2
	scriptPause = 150 * time.Millisecond // the average between two steps of a script
)

// Scripts is the workload of shell scripts: each runs doozer put and at once doozer get, on the same file. Every command
// is a process of its own, and chooses its server at random. The history of all commands must be linearizable, apart
// from reads that warn.
func Scripts(ctx context.Context, s *Site) (Checks, error) {
	h := &commandHistory{s: s, path: s.NewName(appsDir + "/script"), began: time.Now()}
	for id := range scriptCount {
		s.Go(func() {
			for Pause(ctx, rand.N(2*scriptPause)) {
				h.put(ctx, id, s.NewName("value"))
				h.get(ctx, id)
			}
		})
	}
	check := func() error { return inTurn(h.awaitRead, h.check) }
	return Checks{During: h.awaitRead, Round: check, End: h.check}, nil
}

// A commandHistory has the commands on one file. The Input of a put is its value, and the Output of a get.
type commandHistory struct {
	s     *Site
	path  string
	began time.Time

	mu       sync.Mutex
	commands []porcupine.Operation
	reads    int
}

// unanswered is the end of a put that is running or has failed. It may take effect at any time.
const unanswered = math.MaxInt64

func (h *commandHistory) now() int64 { return int64(time.Since(h.began)) }

// run runs doozer, and reports whether it has succeeded without a warning.
func (h *commandHistory) run(ctx context.Context, args ...string) (out string, ok bool) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	var said strings.Builder
	cmd := h.s.command(ctx, h.s.Cluster.Secret, append([]string{h.s.Bins.Doozer}, args...)...)
	cmd.Stderr = &said
	printed, err := cmd.Output()
	return string(printed), err == nil && said.Len() == 0
}

func (h *commandHistory) put(ctx context.Context, script int, value string) {
	h.mu.Lock()
	i := len(h.commands)
	h.commands = append(h.commands, porcupine.Operation{ClientId: script, Input: value, Call: h.now(), Return: unanswered})
	h.mu.Unlock()
	if _, ok := h.run(ctx, "put", h.path, value); ok {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.commands[i].Return = h.now()
	}
}

func (h *commandHistory) get(ctx context.Context, script int) {
	called := h.now()
	value, ok := h.run(ctx, "get", h.path)
	if !ok {
		h.s.Count("reads of scripts that fail or warn")
		return
	}
	h.s.Count("reads of scripts")
	h.mu.Lock()
	defer h.mu.Unlock()
	h.reads++
	h.commands = append(h.commands, porcupine.Operation{ClientId: script, Output: value, Call: called, Return: h.now()})
}

func (h *commandHistory) countReads() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.reads
}

// awaitRead waits for a read without a warning, so that scripts cannot pass by warning all the time.
func (h *commandHistory) awaitRead() error {
	before := h.countReads()
	return h.s.Await("doozer get reads without a warning", func(context.Context) error {
		if h.countReads() == before {
			return errors.New("it fails or warns")
		}
		return nil
	})
}

var oneFile = porcupine.Model{
	Init: func() any { return "" },
	Step: func(value, written, read any) (bool, any) {
		if written != nil {
			return true, written
		}
		return read == value, value
	},
}

func (h *commandHistory) check() error {
	h.mu.Lock()
	commands := slices.Clone(h.commands)
	h.mu.Unlock()
	wasRead := map[any]bool{}
	for _, c := range commands {
		if c.Input == nil {
			wasRead[c.Output] = true
		}
	}
	// A put without an answer that nobody has read may be the last command of all, so it only slows the search.
	commands = slices.DeleteFunc(commands, func(c porcupine.Operation) bool { return c.Return == unanswered && !wasRead[c.Input] })
	if porcupine.CheckOperations(oneFile, commands) {
		return nil
	}
	return Violation("the commands of scripts on %s are not linearizable%s", h.path, h.staleRead(commands))
}

// staleRead describes the first get that has missed a put, or returns "".
func (h *commandHistory) staleRead(commands []porcupine.Operation) string {
	acknowledged := map[any]int64{"": -1}
	for _, put := range commands {
		if put.Input != nil {
			acknowledged[put.Input] = put.Return
		}
	}
	for _, get := range commands {
		for _, put := range commands {
			isBetween := acknowledged[get.Output] < put.Call && put.Return < get.Call
			if get.Input == nil && put.Input != nil && isBetween {
				at := h.began.Add(time.Duration(get.Call)).Format("15:04:05.000")
				return fmt.Sprintf(": a stale read at %s has printed %q after the put of %q", at, get.Output, put.Input)
			}
		}
	}
	return ""
}
