// Package e2e tests doozerd and doozer from outside: real programs, real sockets, and a client of the protocol (package
// raw) that shares no code with the server.
//
// The package itself starts and stops processes, and knows nothing of the protocol. It does not sleep: a node is ready
// when its log says so, and it has ended when its process has. It also has certificates, and a proxy that can be cut, for
// the tests of both commands.
package e2e

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// Patience is the timeout for anything that must happen. It is long, because tests must not fail on a slow machine.
const Patience = 3 * time.Minute

// Binaries are the two programs, as paths.
type Binaries struct {
	Doozerd string
	Doozer  string
}

// Build builds both programs into dir, with the race detector if [isRaced]. It must run inside the module. go run, unlike go build,
// links a program only once for all packages that test it.
func Build(dir string) (Binaries, error) {
	built := Binaries{Doozerd: filepath.Join(dir, "doozerd"), Doozer: filepath.Join(dir, "doozer")}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return Binaries{}, err
	}
	for _, program := range []string{built.Doozerd, built.Doozer} {
		args := []string{"run", "-exec", "cp"}
		race := isRaced()
		if race {
			args = append(args, "-race")
		}
		build := exec.Command("go", append(args, "github.com/ha/doozerd/cmd/"+filepath.Base(program), program)...)
		build.Env = append(os.Environ(), "CGO_ENABLED=0")
		if race { // which needs cgo
			build.Env = append(os.Environ(), "CGO_ENABLED=1")
		}
		if out, err := build.CombinedOutput(); err != nil {
			return Binaries{}, fmt.Errorf("building the programs: %w\n%s", err, out)
		}
	}
	return built, nil
}

// WithPrograms builds both programs as this one was built, and removes them when do returns.
func WithPrograms(do func(Binaries) error) error {
	dir, err := os.MkdirTemp("", "doozer-e2e-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	bins, err := Build(dir)
	if err != nil {
		return err
	}
	return do(bins)
}

// Options of a node. The zero value is a node on a free port of 127.0.0.1, without a WebView, that does not write
// pulses.
type Options struct {
	Flags []string // after the defaults, so that they win
	Env   []string // NAME=value; nothing named DOOZER_ is inherited
	Dir   string   // the working directory, if not that of this process
}

// Node is a running doozerd.
type Node struct {
	Serving

	cmd    *exec.Cmd
	stdout output
	stderr output
	exited chan struct{} // closed once the process is gone and err is set
	err    error
	killed bool

	isSignalled atomic.Bool // its end is expected

	lastCopy chan struct{} // closed once the node says that it waits because it may have the only copy of the data
}

// Start runs doozerd and returns once it serves.
func (b Binaries) Start(o Options) (*Node, error) {
	flags := []string{"-l", "127.0.0.1:0", "-w", "false", "-pulse", "86400", "-log-format", "json"}
	n := &Node{
		cmd:    exec.Command(b.Doozerd, append(flags, o.Flags...)...),
		exited: make(chan struct{}),

		lastCopy: make(chan struct{}),
	}
	// Built with the race detector, a program sleeps for a second at its end.
	n.cmd.Env = append(Environ(), o.Env...)
	n.cmd.Dir, n.cmd.Stdout = o.Dir, &n.stdout
	pipe, err := n.cmd.StderrPipe()
	if err != nil {
		return nil, err
	}
	if err := n.cmd.Start(); err != nil {
		return nil, err
	}
	serving := make(chan Serving, 1)
	go n.follow(pipe, serving)
	select {
	case n.Serving = <-serving:
		return n, nil
	case <-n.exited:
		return nil, fmt.Errorf("doozerd ended before it served: %w\n%s", n.err, n.Stderr())
	case <-time.After(Patience):
		n.Kill()
		return nil, fmt.Errorf("doozerd does not say that it serves\n%s", n.Stderr())
	}
}

// Environ is the environment without any setting of doozer's.
func Environ() []string {
	var env []string
	for _, e := range os.Environ() {
		if !strings.HasPrefix(e, "DOOZER_") {
			env = append(env, e)
		}
	}
	return append(env, "GORACE="+RaceOptions())
}

// RaceOptions returns GORACE for the programs of a test. By default, the detector delays each exit by a second. make race
// adds a path for the reports, so that none is lost if a test kills a program or ignores its output.
func RaceOptions() string { return "atexit_sleep_ms=0 " + os.Getenv("GORACE") }

// Serving is the log record by which a node says that it serves.
type Serving struct {
	Msg     string
	Addr    string // host:port of the client protocol
	Web     string // URL of the WebView, or ""
	ID      string
	Cluster string
	Version string
	Try     string // an example of a command
}

// follow collects stderr, passes on the serving line, and reaps the process.
func (n *Node) follow(stderr io.Reader, serving chan<- Serving) {
	lines := bufio.NewReader(stderr)
	addr, served, lastCopy := "", false, false
	for {
		text, err := lines.ReadBytes('\n')
		n.stderr.Write(text)
		var line Serving
		if json.Unmarshal(text, &line) == nil {
			switch {
			case !served && line.Msg == "serving":
				addr, served = line.Addr, true
				serving <- line
			case !lastCopy && strings.HasPrefix(line.Msg, "this node may have the only copy"):
				lastCopy = true
				close(n.lastCopy)
			}
		}
		if err != nil {
			break
		}
	}
	n.err = n.cmd.Wait()
	if served && !n.isSignalled.Load() {
		ReportExit(addr, n.cmd.ProcessState, n.Stderr())
	}
	close(n.exited)
}

// Stderr returns what the node has logged so far.
func (n *Node) Stderr() string { return n.stderr.String() }

// Stop sends SIGTERM and waits for the end. It returns an error for a bad exit status, for a panic or a data race in the
// log, and for any output on stdout.
func (n *Node) Stop() error { return n.StopBy(syscall.SIGTERM) }

// StopBy is like Stop, with another signal. For a node that was killed it only checks the output.
func (n *Node) StopBy(sig os.Signal) error {
	if n.killed {
		return n.complaints()
	}
	n.isSignalled.Store(true)
	signalled := n.cmd.Process.Signal(sig)
	if err := n.wait(); err != nil {
		return err
	}
	return errors.Join(signalled, n.err, n.complaints())
}

// End is like Stop, but does not let the last node of a cluster wait for another host.
func (n *Node) End() error {
	ended := make(chan error, 1)
	go func() { ended <- n.Stop() }()
	select {
	case err := <-ended:
		return err
	case <-n.lastCopy:
		n.cmd.Process.Kill()
		<-ended
		return n.complaints()
	}
}

// Kill ends the node at once.
func (n *Node) Kill() error {
	n.killed = true
	n.isSignalled.Store(true)
	n.cmd.Process.Kill()
	return n.wait()
}

func (n *Node) wait() error {
	select {
	case <-n.exited:
		return nil
	case <-time.After(Patience):
		n.cmd.Process.Kill()
		return fmt.Errorf("doozerd does not end\n%s", n.Stderr())
	}
}

// complaints returns an error for each sign of a bug in the output.
func (n *Node) complaints() error {
	err := Complaints(n.Stderr())
	if out := n.stdout.String(); out != "" {
		err = errors.Join(err, fmt.Errorf("doozerd wrote to stdout: %q", out))
	}
	return err
}

// Mismatch is what a node logs if its digest differs from that of its cluster. It repairs itself, which would hide a bug.
const Mismatch = "the data of this host was corrupt"

// Difference is what a node logs before it knows which of two hosts is wrong.
const Difference = "the data of this host differs"

// Complaints returns an error for each panic and data race in a log.
func Complaints(log string) error {
	var errs []error
	for _, sign := range []string{"panic:", "fatal error:", "DATA RACE", "[running]:", Mismatch, Difference} {
		if at := strings.Index(log, sign); at >= 0 {
			errs = append(errs, fmt.Errorf("%q in the log:\n%s", sign, log[at:]))
		}
	}
	return errors.Join(errs...)
}

// RSS returns the node's resident memory in bytes.
func (n *Node) RSS() (int64, error) {
	status, err := ProcessStatus(n.cmd.Process.Pid)
	return status["VmRSS"] << 10, err
}

// ProcessStatus returns the numbers that the system has of a process; memory is in kilobytes.
func ProcessStatus(pid int) (map[string]int64, error) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	status := map[string]int64{}
	for line := range strings.Lines(string(text)) {
		name, value, _ := strings.Cut(line, ":")
		if n, err := strconv.ParseInt(strings.TrimSuffix(strings.TrimSpace(value), " kB"), 10, 64); err == nil {
			status[name] = n
		}
	}
	return status, err
}

// PID returns the id of the process.
func (n *Node) PID() int { return n.cmd.Process.Pid }

// ProcessorTime returns the processor time that the node has used.
func (n *Node) ProcessorTime() (time.Duration, error) { return ProcessorTime(n.cmd.Process.Pid) }

// ProcessorTime returns the processor time of a process to the nanosecond: the sum over its threads.
func ProcessorTime(pid int) (sum time.Duration, err error) {
	threads := fmt.Sprintf("/proc/%d/task/", pid)
	ids, err := os.ReadDir(threads)
	if err != nil {
		return 0, err
	}
	for _, id := range ids {
		text, err := os.ReadFile(threads + id.Name() + "/schedstat")
		if err != nil {
			return 0, err
		}
		fields := strings.Fields(string(text))
		if len(fields) == 0 {
			return 0, errors.New("empty schedstat")
		}
		ns, err := strconv.ParseInt(fields[0], 10, 64)
		if err != nil {
			return 0, err
		}
		sum += time.Duration(ns)
	}
	return sum, nil
}

// FDs returns the number of files and sockets that the node has open.
func (n *Node) FDs() (int, error) {
	fds, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", n.cmd.Process.Pid))
	return len(fds), err
}

// output is a buffer that one process writes while others read.
type output struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

func (o *output) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.buf.Write(p)
}

func (o *output) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.buf.String()
}
