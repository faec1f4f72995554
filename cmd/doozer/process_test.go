package main

import (
	"bufio"
	"io"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"time"

	"github.com/rogpeppe/go-internal/testscript"
	"golang.org/x/sys/unix"
)

// A process runs in the background of a script.
type process struct {
	cmd    *exec.Cmd
	output *os.File      // its standard output and error
	lines  *bufio.Reader // of output
}

// outputPatience is how long a script waits for output. Then it fails with its line, where the timeout of go test names none.
const outputPatience = 5 * time.Minute

// patientLines returns the output, which can be read for outputPatience.
func (p *process) patientLines() *bufio.Reader {
	_ = p.output.SetReadDeadline(time.Now().Add(outputPatience)) // fails for a terminal, and after closeCommand
	return p.lines
}

// startCommand starts a program. lineCommand reads its output.
func startCommand(ts *testscript.TestScript, args []string) {
	cmd := backgroundProgram(ts, args[1:])
	read, write, err := os.Pipe()
	ts.Check(err)
	cmd.Stdout, cmd.Stderr = write, write
	startProcess(ts, args[0], cmd, read)
	write.Close()
}

func backgroundProgram(ts *testscript.TestScript, args []string) *exec.Cmd {
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Dir = ts.MkAbs(".")
	cmd.Env = os.Environ()
	for _, variable := range []string{"PATH", "HOME", "WORK", "GORACE", uriVariable, bootVariable} {
		cmd.Env = append(cmd.Env, variable+"="+ts.Getenv(variable))
	}
	return cmd
}

// startProcess starts a process whose output can be read from a file.
func startProcess(ts *testscript.TestScript, name string, cmd *exec.Cmd, output *os.File) {
	ts.Check(cmd.Start())
	stateOf(ts).processes[name] = &process{cmd, output, bufio.NewReader(output)}
	ts.Defer(func() {
		_ = cmd.Process.Kill() // fails if it has ended
		_ = cmd.Wait()
		output.Close()
	})
}

func processOf(ts *testscript.TestScript, name string) *process {
	p := stateOf(ts).processes[name]
	if p == nil {
		ts.Fatalf("no process %s was started", name)
	}
	return p
}

// termLine matches what elect says about its term. Such a line has no fixed place among those of the program, so the
// commands that compare all output skip it. causes.txtar checks these lines.
var termLine = regexp.MustCompile(`(?m)^doozer: (no longer )?elected for .*\n`)

// lineCommand waits for the next lines of a process. A pattern that begins with ? is for a line that may be missing,
// because it depends on how long something takes. Another pattern must follow.
func lineCommand(ts *testscript.TestScript, args []string) {
	line, isUsed := "", true
	for _, pattern := range args[1:] {
		for needsLine := isUsed; needsLine; {
			read, err := processOf(ts, args[0]).patientLines().ReadString('\n')
			ts.Check(err)
			needsLine = termLine.MatchString(read)
			line = strings.TrimRight(read, "\r\n")
		}
		pattern, isOptional := strings.CutPrefix(pattern, "?")
		isUsed = regexp.MustCompile(pattern).MatchString(line)
		if !isUsed && !isOptional {
			ts.Fatalf("%s wrote %q, which does not match %q", args[0], line, pattern)
		}
	}
}

// closeCommand closes the pipe from a process.
func closeCommand(ts *testscript.TestScript, args []string) {
	p := processOf(ts, args[0])
	ts.Check(p.output.Close())
	p.lines.Reset(strings.NewReader(""))
}

// signalCommand sends a signal to a process, and waits for its end like endedCommand.
func signalCommand(ts *testscript.TestScript, args []string) {
	sendCommand(ts, args)
	endedCommand(ts, []string{args[0], args[2]})
}

// sendCommand sends a signal to a process.
func sendCommand(ts *testscript.TestScript, args []string) {
	s := unix.SignalNum("SIG" + args[1])
	if s == 0 {
		ts.Fatalf("unknown signal %s", args[1])
	}
	ts.Check(processOf(ts, args[0]).cmd.Process.Signal(s))
}

// endedCommand waits until a process has ended, and all its children that have the same output. The script must
// have read all output.
func endedCommand(ts *testscript.TestScript, args []string) {
	p := processOf(ts, args[0])
	rest, err := io.ReadAll(p.patientLines())
	ts.Check(err)
	checkStatus(ts, args[1], p.cmd.Wait())
	if len(termLine.ReplaceAll(rest, nil)) > 0 {
		ts.Fatalf("%s wrote more: %q", args[0], rest)
	}
}
