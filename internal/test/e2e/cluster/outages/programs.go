package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"

	"github.com/ha/doozerd/internal/test/e2e"
)

// A program is an application. It is a failure if it exits before stop is called.
type program struct {
	cmd       *exec.Cmd
	files     string // its output is in the files with this name and .out or .err
	isStopped atomic.Bool
	exited    chan struct{}
}

// start starts a program that finds the cluster by its environment.
func (s *site) start(args ...string) *program {
	p := &program{files: filepath.Join(s.dir, fmt.Sprint(len(s.programs))), exited: make(chan struct{})}
	p.cmd = exec.Command("sh", append([]string{"-c", `exec "$@" >"$0.out" 2>"$0.err"`, p.files}, args...)...)
	p.cmd.Dir = s.dir
	p.cmd.Env = append(e2e.Environ(),
		"DOOZER_URI=doozer:?ca="+strings.Join(s.cluster.Addrs(s.hosts), "&ca="),
		"ETCDCTL_ENDPOINTS="+strings.Join(s.cluster.EtcdAddrs(s.hosts), ","), "no_proxy=*", "NO_PROXY=*")
	if err := p.cmd.Start(); err != nil {
		s.fail(err)
		return p
	}
	s.programs = append(s.programs, p)
	go func() {
		defer close(p.exited)
		if err := p.cmd.Wait(); !p.isStopped.Load() {
			s.fail(fmt.Errorf("%v has exited (%v):\n%s", p, err, p.log()))
		}
	}()
	return p
}

func (p *program) String() string { return strings.Join(p.cmd.Args[4:], " ") }

func (p *program) output() string { return contentOf(p.files + ".out") }

// log returns the end of standard error.
func (p *program) log() string {
	text := contentOf(p.files + ".err")
	return text[max(0, len(text)-20_000):]
}

// contentOf returns "" for a file that is not there yet.
func contentOf(name string) string {
	text, _ := os.ReadFile(name)
	return string(text)
}

func (p *program) stop() {
	p.isStopped.Store(true)
	_ = p.cmd.Process.Signal(syscall.SIGTERM) // it may have exited
}

func (s *site) stopPrograms() {
	s.fail(nil)
	for _, p := range s.programs {
		p.stop()
	}
	for _, p := range s.programs {
		<-p.exited
	}
}

func (s *site) awaitOutput(p *program, text string) error {
	return s.await(fmt.Sprintf("%v prints %q", p, text), func() bool { return strings.Contains(p.output(), text) })
}
