package main

import (
	"errors"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/ha/doozerd/cmd/doozer/internal/job"
	"github.com/ha/doozerd/cmd/doozer/internal/leased"
	"github.com/ha/doozerd/cmd/doozer/internal/render"
	"github.com/ha/doozerd/cmd/doozer/internal/reports"
	"github.com/ha/doozerd/cmd/doozer/internal/shell"
	"github.com/ha/doozerd/internal/sys/localfile"
	"github.com/ha/doozerd/internal/test/e2e"
	"github.com/ha/doozerd/internal/test/e2e/scripts"
	"github.com/ha/doozerd/internal/test/need"
	"github.com/ha/doozerd/internal/test/reaper"
)

// programs has the programs that the transcripts can run, besides those of the system.
var programs = map[string]func(){
	"doozer": main, "dz": main, "fast-retry": fastRetry, "leased": runLeased, "unsynced": unsynced, "unlinked": unlinked, "mounted": mounted,
	"impatient": impatient, "patient": patient, "fast-report": fastReport,
}

// TestMain lets more scripts run at once than there are processors, because they mostly wait. This program is also each doozer in
// them. So it must not import what takes long to start, such as rapid.
func TestMain(m *testing.M) {
	_ = flag.Set("test.parallel", "6") // -parallel comes later, and counts
	if programs[filepath.Base(os.Args[0])] == nil {
		reaper.Supervise()
	} else {
		reports.Delay = time.Hour       // otherwise the revs and the sessions in a script would depend on timing
		handshakePatience = time.Minute // otherwise the hint about TLS would
	}
	if os.Getenv("INVOCATION_ID") == "1" { // a script plays systemd, maybe on a busy machine
		leased.SameTerm = 2 * time.Second
	}
	if program := os.Getenv("WITNESS"); program != "" {
		leased.WitnessProgram = func() string { return program }
	}
	testscript.Main(m, programs)
}

// fastRetry is doozer with a short render.RetryInterval.
func fastRetry() {
	render.RetryInterval = time.Millisecond
	main()
}

// fastReport is doozer that reports a failure at once.
func fastReport() {
	render.RetryInterval, reports.Delay, reports.Interval = time.Millisecond, 0, 50*time.Millisecond
	main()
}

// unsynced is doozer with a disk that cannot store names.
func unsynced() {
	localfile.Sync = func(f *os.File) error {
		if info, err := f.Stat(); err != nil || info.IsDir() {
			return &os.PathError{Op: "sync", Path: f.Name(), Err: syscall.EIO}
		}
		return f.Sync()
	}
	main()
}

// unlinked is doozer with a file system that has no hard links.
func unlinked() {
	localfile.Link = func(string, string) error { return syscall.EPERM }
	main()
}

// mounted is doozer where the file to replace is mounted as a single file, as by docker run -v FILE:FILE.
func mounted() {
	localfile.Rename = func(from, to string) error {
		return &os.LinkError{Op: "rename", Old: from, New: to, Err: syscall.EBUSY}
	}
	main()
}

// impatient is doozer with a short time for the commands of render, and for health checks.
func impatient() {
	shell.Patience, render.CommandLimit, job.MinCheckTimeout = time.Millisecond, time.Second, 100*time.Millisecond
	main()
}

// patient is doozer with health checks and requests that do not time out on a busy machine.
func patient() {
	job.MinAttempt = time.Minute
	job.MinCheckTimeout = time.Hour
	listPatience = time.Minute
	main()
}

// scriptCommands are the commands of the transcripts in testdata, besides testscript's own.
var scriptCommands = map[string]func(*testscript.TestScript, []string){
	"status N program [arg]...":        exitStatusCommand, // run a program; it must end with that status
	"prints PATTERN program [arg]...":  printsCommand,     // the same with status 0, and it must print this
	"fails N PATTERN program [arg]...": failsCommand,      // the same with status N, and it must say this
	"needs PROGRAM...":                 needsCommand,      // skip the rest unless these are installed; unshare must also work
	"node [option]...":                 nodeCommand,       // serve a cluster of one
	"role voter|observer":              roleCommand,       // let the nodes accept or refuse writes
	"proxy NAME [blackhole]":           proxyCommand,      // open another address of it
	"cut NAME":                         cutCommand,        // close this proxy and its connections
	"connected NAME":                   connectedCommand,  // wait for the next client that connects through it
	"start NAME program [arg]...":      startCommand,      // run a program in the background
	"line NAME PATTERN...":             lineCommand,       // read its next lines, each of which must match its pattern
	"close NAME":                       closeCommand,      // close the pipe from it
	"send NAME SIG":                    sendCommand,       // send it a signal, such as TERM
	"signal NAME SIG N":                signalCommand,     // the same, and it must end with that status
	"ended NAME N":                     endedCommand,      // wait until it ends with that status, -1 for a signal
}

func TestScripts(t *testing.T) {
	runtime.SetDefaultGOMAXPROCS() // this process serves the nodes of all scripts
	testscript.Run(t, testscript.Params{Dir: "testdata", Setup: setup, Cmds: scripts.Commands(scriptCommands), Condition: condition})
}

// A scriptState has what one script has started.
type scriptState struct {
	t          testscript.T
	nodeAddr   string
	isObserver atomic.Bool
	proxies    map[string]*e2e.Proxy
	processes  map[string]*process
}

type stateKey struct{}

// setup also keeps the race detector from delaying the end of each program by a second. JOURNAL is a journal of version 1.
// TTY has files for ttyin and ttyout. testscript needs some input for a terminal, and eof has no echo that could split the output.
func setup(e *testscript.Env) error {
	e.Setenv("GORACE", e2e.RaceOptions())
	journal, err := filepath.Abs("../../internal/journal/testdata/version1")
	if err != nil {
		return err
	}
	e.Setenv("JOURNAL", journal)
	tty, err := filepath.Abs("testdata/tty")
	if err != nil {
		return err
	}
	e.Setenv("TTY", tty)
	e.Values[stateKey{}] = &scriptState{t: e.T(), proxies: map[string]*e2e.Proxy{}, processes: map[string]*process{}}
	return nil
}

func stateOf(ts *testscript.TestScript) *scriptState { return ts.Value(stateKey{}).(*scriptState) }

func needsCommand(ts *testscript.TestScript, programs []string) {
	need.Programs(stateOf(ts).t, programs...)
	if slices.Contains(programs, "unshare") {
		options := []string{"--mount", "--pid", "--fork", "--mount-proc"}
		if os.Getuid() != 0 {
			options = append(options, "--map-root-user")
		}
		need.Namespaces(stateOf(ts).t, options...)
	}
}

// exitStatusCommand runs a program and compares its exit status.
func exitStatusCommand(ts *testscript.TestScript, args []string) {
	checkStatus(ts, args[0], ts.Exec(args[1], args[2:]...))
}

// printsCommand runs a program that must succeed. PATTERN must match all lines of stdout, and stderr must be empty.
func printsCommand(ts *testscript.TestScript, args []string) {
	exitStatusCommand(ts, append([]string{"0"}, args[1:]...))
	matchLines(ts, "stdout", args[0])
	matchLines(ts, "stderr", "")
}

// failsCommand runs a program that must fail. PATTERN must match all lines of stderr, and stdout may only have help.
func failsCommand(ts *testscript.TestScript, args []string) {
	exitStatusCommand(ts, append(args[:1:1], args[2:]...))
	matchLines(ts, "stderr", args[1])
	if args[0] != strconv.Itoa(exitBadCall) && ts.ReadFile("stdout") != "" {
		ts.Fatalf("it has printed something, too")
	}
}

// matchLines checks that the pattern matches all lines of the output; an empty one matches no line.
func matchLines(ts *testscript.TestScript, output, pattern string) {
	if pattern != "" {
		pattern = "(?:" + pattern + `)\n`
	}
	if !regexp.MustCompile(`(?m)\A` + pattern + `\z`).MatchString(termLine.ReplaceAllString(ts.ReadFile(output), "")) {
		ts.Fatalf("%s does not match %s", output, pattern)
	}
}

// checkStatus compares the exit status in err, the result of a program; -1 stands for a signal.
func checkStatus(ts *testscript.TestScript, want string, err error) {
	got := 0
	if exit := new(exec.ExitError); errors.As(err, &exit) {
		got, err = exit.ExitCode(), nil
	}
	ts.Check(err)
	if strconv.Itoa(got) != want {
		ts.Fatalf("exit status %d, want %s", got, want)
	}
}
