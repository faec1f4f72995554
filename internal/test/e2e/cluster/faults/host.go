package faults

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/ha/doozerd/internal/test/e2e"
	"github.com/ha/doozerd/internal/test/e2e/cluster"
	"github.com/ha/doozerd/internal/test/need"
)

// A host runs a node, and with [Spec.Recorders] also doozer journal.
type host struct {
	node, recorder service
	log            *os.File
	disk           *disk          // or nil
	limit          *cluster.Limit // of its CPU time, or nil
}

// A service is started again as soon as it has ended, while it is enabled.
type service struct {
	mu      sync.Mutex
	enabled bool
	process *process // the last one
}

type process struct {
	cmd       *exec.Cmd
	signalled atomic.Bool
	ended     chan struct{} // closed when it has ended, and the next one has started
}

// An observer is told what happens to the nodes.
type observer interface {
	starting(host int)
	disturbed(host int)
	ended(host int, byItself, killed bool)
	givenUp(host int)
}

func (s *Site) makeHosts() error {
	haveDisks := s.DiskSize > 0 && cluster.HaveHosts() && run("losetup", "-f") == nil
	if s.DiskSize > 0 && !haveDisks {
		if err := need.Report("loop devices in a mount namespace: processes are killed, but no disk loses power"); err != nil {
			return err
		}
	}
	s.hosts = []*host{nil}
	for _, n := range cluster.UpTo(s.Cluster.Hosts) {
		log, err := os.OpenFile(filepath.Join(s.Dir, fmt.Sprint("log.", n)), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
		if err != nil {
			return err
		}
		h := &host{log: log}
		s.hosts = append(s.hosts, h)
		err = errors.Join(os.Symlink(log.Name(), s.Cluster.File("log", n)), os.Mkdir(s.volume(n), 0o700))
		if err == nil && haveDisks {
			h.disk = &disk{dir: s.volume(n), isSlow: s.SlowDisks}
			err = h.disk.format(s.DiskSize)
		}
		if err == nil && s.isLinked(n) {
			err = os.Symlink(s.journal(n), s.journalOption(n))
		}
		if err := errors.Join(err, s.Empty(n)); err != nil {
			return err
		}
	}
	return nil
}

func (s *Site) removeHosts() {
	for n, h := range s.hosts {
		if h == nil {
			continue
		}
		if h.disk != nil {
			_ = h.disk.thaw() // a process cannot end while it waits for the disk
		}
		s.Kill(n)
		if h.disk != nil {
			h.disk.close()
		}
		if h.limit != nil {
			h.limit.Remove()
		}
		h.log.Close()
	}
}

func (s *Site) hasDisks() bool { return s.hosts[1].disk != nil }

func (s *Site) isLinked(n int) bool { return s.Links && n%2 == 0 }

func (s *Site) volume(n int) string { return filepath.Join(s.Dir, fmt.Sprint("disk", n)) }

// journal returns the journal of a host, and journalOption what the programs get for it.
func (s *Site) journal(n int) string { return filepath.Join(s.volume(n), "journal") }

func (s *Site) journalOption(n int) string {
	if s.isLinked(n) {
		return filepath.Join(s.Dir, fmt.Sprint("link", n))
	}
	return s.journal(n)
}

// nodeCommand returns the command of a node, with the present members in its list.
func (s *Site) nodeCommand(n int) []string {
	if s.Server != nil {
		return s.Server(s, n)
	}
	args := []string{s.Bins.Doozerd, "-w", "false", "-l", s.Cluster.Addr(n)}
	for _, addr := range s.Addrs(s.Members()...) {
		args = append(args, "-a", addr)
	}
	switch {
	case n == s.Observer:
	case s.Recorders:
		args = append(args, "-recover", s.journalOption(n))
	case hasJournals(s):
		args = append(args, "-journal", s.journalOption(n))
	}
	if isDurable(s) && n != s.Observer {
		args = append(args, "-durable")
	}
	if ca := s.Cluster.Authority(); ca != "" {
		file := func(kind string) string { return filepath.Join(filepath.Dir(ca), fmt.Sprint(kind, n, ".pem")) }
		args = append(args, "-tlscert", file("cert"), "-tlskey", file("key"), "-tlsca", ca)
	}
	return append(append(args, "-etcd", s.EtcdAddr(n)), s.Flags...)
}

// Start starts what is not running on some hosts. It does not wait until they serve.
func (s *Site) Start(hosts ...int) {
	for _, n := range hosts {
		for _, v := range s.services(n) {
			v.mu.Lock()
			if !v.enabled {
				v.enabled = true
				s.spawn(n, v)
			}
			v.mu.Unlock()
		}
	}
}

func (s *Site) services(n int) []*service {
	if s.Recorders {
		return []*service{&s.hosts[n].node, &s.hosts[n].recorder}
	}
	return []*service{&s.hosts[n].node}
}

// spawn starts the next process of a service, whose mutex the caller holds.
func (s *Site) spawn(n int, v *service) {
	h, isNode := s.hosts[n], v == &s.hosts[n].node
	args := []string{s.Bins.Doozer, "-a", s.Cluster.Addr(n), "journal", s.journalOption(n)}
	if isNode {
		args = s.nodeCommand(n)
		s.tell(func(o observer) { o.starting(n) })
	}
	p := &process{cmd: s.Cluster.Command(n, args[0], args[1:]...), ended: make(chan struct{})}
	p.cmd.Stderr = h.log
	p.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // an interrupt at the terminal is no fault
	if s.Secrets {
		p.cmd.Env = append(p.cmd.Env, "DOOZER_RWSECRET="+adminSecret, "DOOZER_ROSECRET="+readSecret)
	}
	if err := p.cmd.Start(); err != nil {
		s.Fail(err)
		return
	}
	v.process = p
	if isNode {
		s.Note("host %d: process %d starts", n, p.cmd.Process.Pid)
		if err := os.WriteFile(s.Cluster.File("pid", n), []byte(strconv.Itoa(p.cmd.Process.Pid)), 0o600); err != nil {
			s.Fail(err)
		}
		if h.limit != nil {
			_ = h.limit.Add(p.cmd.Process.Pid) // it may have ended
		}
	}
	go s.supervise(n, v, p)
}

// restartDelay keeps a program that fails at once from taking all CPU time.
const restartDelay = 50 * time.Millisecond

func (s *Site) supervise(n int, v *service, p *process) {
	defer close(p.ended)
	err := p.cmd.Wait()
	if v == &s.hosts[n].node {
		s.Note("host %d: the process has ended: %v", n, err)
		s.tell(func(o observer) { o.ended(n, err == nil, !p.cmd.ProcessState.Exited()) })
		if !p.signalled.Load() && !s.MayExit {
			e2e.ReportExit(s.Cluster.Addr(n), p.cmd.ProcessState, s.Cluster.Log(n))
			s.Fail(fmt.Errorf("the node on host %d has exited: %v", n, p.cmd.ProcessState))
		}
	}
	if !p.signalled.Load() {
		s.Pause(restartDelay)
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.enabled && v.process == p && s.ctx.Err() == nil {
		s.spawn(n, v)
	}
}

func (s *Site) tell(event func(observer)) {
	s.mu.Lock()
	observers := s.observers
	s.mu.Unlock()
	for _, o := range observers {
		event(o)
	}
}

// signal sends a signal that ends the process of a service. It returns a channel that is closed when that has happened.
func (v *service) signal(sig syscall.Signal, again bool) <-chan struct{} {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.enabled = v.enabled && again
	if v.process == nil {
		ended := make(chan struct{})
		close(ended)
		return ended
	}
	v.process.signalled.Store(true)
	_ = v.process.cmd.Process.Signal(sig) // it may have ended
	return v.process.ended
}

// Kill kills all processes of some hosts at the same moment, and waits until they have ended.
func (s *Site) Kill(hosts ...int) {
	for _, ended := range s.kill(hosts...) {
		<-ended
	}
}

func (s *Site) kill(hosts ...int) (ended []<-chan struct{}) {
	s.suffer(crashed, hosts...)
	for _, n := range hosts {
		for _, v := range s.services(n) {
			ended = append(ended, v.signal(syscall.SIGKILL, false))
		}
	}
	return ended
}

// Stop sends SIGTERM to some nodes at the same moment, and waits until they have ended. With again, each one is started
// as soon as it has ended, as a service manager does.
func (s *Site) Stop(again bool, hosts ...int) error {
	s.suffer(stopped, hosts...)
	var ended []<-chan struct{}
	for _, n := range hosts {
		ended = append(ended, s.hosts[n].node.signal(syscall.SIGTERM, again))
	}
	late := time.After(s.Patience)
	for k, n := range hosts {
		select {
		case <-ended[k]:
		case <-late:
			return fmt.Errorf("host %d does not end after SIGTERM", n)
		}
	}
	return nil
}

// Signal sends SIGSTOP or SIGCONT to some nodes.
func (s *Site) Signal(sig syscall.Signal, hosts ...int) {
	s.suffer(unreachable, hosts...)
	for _, n := range hosts {
		v := &s.hosts[n].node
		v.mu.Lock()
		_ = v.process.cmd.Process.Signal(sig) // it may have ended
		v.mu.Unlock()
	}
}

// Throttle gives some nodes so many percent of a processor; 100 is no limit. It reports whether the machine allows that.
func (s *Site) Throttle(percent int, hosts ...int) bool {
	for _, n := range hosts {
		h := s.hosts[n]
		h.node.mu.Lock()
		if h.limit == nil {
			h.limit = cluster.NewLimit()
		}
		ok := h.limit != nil && h.limit.Set(percent) == nil
		if ok {
			_ = h.limit.Add(h.node.process.cmd.Process.Pid) // it may have ended
		}
		h.node.mu.Unlock()
		if !ok {
			return false
		}
	}
	return true
}

// Empty gives some hosts, on which nothing runs, an empty volume. A link needs a file, because it could lead to a disk that
// is not mounted.
func (s *Site) Empty(hosts ...int) error {
	for _, n := range hosts {
		files, err := os.ReadDir(s.volume(n))
		for _, f := range files {
			if f.Name() != "lost+found" {
				err = errors.Join(err, os.RemoveAll(filepath.Join(s.volume(n), f.Name())))
			}
		}
		if s.isLinked(n) {
			err = errors.Join(err, os.WriteFile(s.journal(n), nil, 0o600))
		}
		if err := errors.Join(err, s.syncDisks(n)); err != nil {
			return err
		}
	}
	return nil
}
