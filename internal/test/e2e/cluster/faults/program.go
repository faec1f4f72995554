package faults

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"time"
)

// A program is an application that runs for long. It gets SIGTERM when the context of its workload ends.
type program struct {
	s     *Site
	files string // its output is in the files with this name and .out or .err

	cmd      *exec.Cmd
	stop     context.CancelFunc
	exited   chan struct{}
	exitedAt time.Time
}

// killDelay is how long a program may take to end after SIGTERM. Patroni stops PostgreSQL in that time.
const killDelay = 30 * time.Second

// startProgram starts a program with the token of applications.
func (s *Site) startProgram(ctx context.Context, args ...string) *program {
	p := &program{s: s, files: filepath.Join(s.Dir, s.NewName("program"))}
	p.start(ctx, args...)
	return p
}

// start may be called again when the program has exited. The output is continued.
func (p *program) start(ctx context.Context, args ...string) {
	ctx, p.stop = context.WithCancel(ctx)
	cmd := p.s.command(ctx, p.s.Token, append([]string{"sh", "-c", `exec "$@" >>"$0.out" 2>>"$0.err"`, p.files}, args...)...)
	cmd.Env = append(cmd.Env, p.s.programVariables()...)
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.WaitDelay = killDelay
	p.cmd, p.exited = cmd, make(chan struct{})
	p.s.Note("%s: %v", filepath.Base(p.files), p)
	if err := cmd.Start(); err != nil {
		p.s.Fail(err)
	}
	p.s.Go(func() {
		err := cmd.Wait()
		p.s.Note("%s has exited: %v", filepath.Base(p.files), err)
		p.exitedAt = time.Now()
		close(p.exited)
	})
}

func (p *program) String() string {
	return filepath.Base(p.cmd.Args[4]) + " " + fmt.Sprintf("%.120s", strings.Join(p.cmd.Args[5:], " "))
}

func (p *program) hasExited() bool {
	select {
	case <-p.exited:
		return true
	default:
		return false
	}
}

// checkRuns returns a violation if the program has exited.
func (p *program) checkRuns() error {
	if p.hasExited() {
		return Violation("%v has ended with %v:\n%s", p, p.cmd.ProcessState, p.log())
	}
	return nil
}

func (p *program) output() string { return contentOf(p.files + ".out") }

// log returns the end of standard error.
func (p *program) log() string {
	text := contentOf(p.files + ".err")
	return text[max(0, len(text)-5000):]
}

// contentOf returns "" for a file that is not there yet.
func contentOf(name string) string {
	text, _ := os.ReadFile(name)
	return string(text)
}

// await waits until something holds. The program must not exit before.
func (p *program) await(what string, holds func() bool) error {
	return p.s.Await(fmt.Sprint(p, " ", what), func(context.Context) error {
		err := p.checkRuns()
		switch {
		case holds():
			return nil
		case err != nil:
			return err
		}
		return fmt.Errorf("it says %q", p.log())
	})
}

func (p *program) awaitOutput(text string) error {
	return p.await(fmt.Sprintf("prints %q", text), func() bool { return strings.Contains(p.output(), text) })
}

func (p *program) awaitLog(text string) error {
	return p.await(fmt.Sprintf("logs %q", text), func() bool { return strings.Contains(contentOf(p.files+".err"), text) })
}

// Doozer runs a command of the administrator: see doozerAs.
func (s *Site) Doozer(args ...string) (out string, err error) {
	return s.doozerAs(s.Cluster.Secret, args...)
}

// interrupted matches the errors of a command whose server has failed, or which a busy machine has delayed.
var interrupted = regexp.MustCompile(`may or may not|outcome unknown|no answer|no server|timeout|timed out|deadline|connection|EOF|READONLY|not on a majority`)

const interruptedCommands = "interrupted commands"

// noteInterruption records that a write may have an unknown outcome. A host that is only unreachable may still apply it.
func (s *Site) noteInterruption() {
	s.Count(interruptedCommands)
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, i := range s.harm.injuries {
		s.harm.inDoubt = s.harm.inDoubt || i == unreachable
	}
}

// errRefused is wrapped by the error of a command that has failed for another reason.
var errRefused = errors.New("the command was refused")

// doozerAs runs a command with a token, and returns its standard output. It repeats a command that was interrupted.
func (s *Site) doozerAs(token string, args ...string) (out string, err error) {
	err = s.Await(fmt.Sprint("doozer ", args, " succeeds"), func(ctx context.Context) error {
		out, err = s.doozerOnce(ctx, token, args...)
		if errors.Is(err, errRefused) {
			return violation{err}
		}
		return err
	})
	return out, err
}

func (s *Site) doozerOnce(ctx context.Context, token string, args ...string) (string, error) {
	var said strings.Builder
	cmd := s.command(ctx, token, append([]string{s.Bins.Doozer}, args...)...)
	cmd.Stderr = &said
	out, err := cmd.Output()
	s.Note("doozer %s: %v: %.1000q", strings.Join(args, " "), cmd.ProcessState, said.String())
	switch {
	case err == nil:
		if strings.Contains(said.String(), "may still be applied") {
			s.noteInterruption()
		}
		return string(out), nil
	case ctx.Err() == nil && !interrupted.MatchString(said.String()):
		err = errRefused
	default:
		s.noteInterruption()
	}
	return "", fmt.Errorf("doozer %s: %w: %s", strings.Join(args, " "), err, said.String())
}
