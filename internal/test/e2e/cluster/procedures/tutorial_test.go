package procedures

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/test/e2e"
	"github.com/ha/doozerd/internal/test/need"
)

// The test types the commands of the tutorial as they are printed, and requires the output that it shows. A block without
// a command shows what the watcher in the second terminal prints next.
func TestTutorial(t *testing.T) {
	need.Slow(t)
	need.Root(t)
	need.Namespaces(t, "--net", "--pid", "--fork", "--mount-proc")
	need.Programs(t, "ip", "dash")
	for _, shell := range []string{"dash", "bash"} {
		t.Run(shell, func(t *testing.T) {
			t.Parallel()
			r := newReader(t, shell)
			defer r.reportNodes()
			for _, match := range element.FindAllStringSubmatch(read(t, repository+"doc/tutorial.md"), -1) {
				events, commands, _ := strings.Cut(match[4], "    $ ")
				r.awaitEvents(events)
				for part := range strings.SplitSeq(commands, "    $ ") {
					command, shown, _ := strings.Cut(part, "\n")
					r.follow(command, shown)
				}
			}
			assert.T(t, strings.Contains(r.events, "/app/master"), "the tutorial has not run")
			assert.Equal(t, "", r.enter("ls"))
		})
	}
}

// A reader follows the tutorial in a shell, on a machine of its own.
type reader struct {
	*testing.T
	source   string // has bin/, and the files with the output
	keyboard io.Writer
	prompts  *bufio.Scanner
	events   string // all that the watcher should have printed
}

func newReader(t *testing.T, shell string) *reader {
	r := &reader{T: t, source: t.TempDir()}
	assert.Equal(t, nil, os.Symlink(filepath.Dir(bins.Doozerd), r.source+"/bin"))
	ctx, cancel := context.WithTimeout(t.Context(), 5*e2e.Patience)
	cmd := exec.CommandContext(ctx, "unshare", "--net", "--pid", "--fork", "--mount-proc", "--kill-child", "sh", "-c", shell+"; :")
	cmd.Dir, cmd.Env = r.source, append(e2e.Environ(), "TMPDIR="+r.source)
	screen, err := cmd.StdoutPipe()
	assert.Equal(t, nil, err)
	r.prompts = bufio.NewScanner(screen)
	r.keyboard, err = cmd.StdinPipe()
	assert.Equal(t, nil, err)
	assert.Equal(t, nil, cmd.Start())
	t.Cleanup(func() {
		cancel()
		_ = cmd.Wait() // it was killed
	})
	r.enter(`ip link set lo up; : >watcher`)
	return r
}

// enter runs a command, and returns its output. A program in the background keeps the former file for its own.
func (r *reader) enter(command string) string {
	fmt.Fprintf(r.keyboard, "rm -f \"$TMPDIR/said\"; { %s\n} </dev/null >\"$TMPDIR/said\" 2>&1; echo\n", command)
	assert.T(r.T, r.prompts.Scan(), "the shell has ended at "+command)
	return read(r.T, r.source+"/said")
}

// reportNodes prints the end of each node's log if the test has failed, and the exit status of each node that has ended.
func (r *reader) reportNodes() {
	if !r.Failed() {
		return
	}
	r.Log(r.enter(`tail -n 15 log?
		for n in 1 2 3; do
			read pid <pid$n || continue
			kill -0 $pid 2>/dev/null || { wait $pid; echo "node $n ended with exit status $?"; }
		done`))
}

func (r *reader) follow(command, shown string) {
	switch {
	case command == "":
	case strings.Contains(command, " watch "):
		r.enter(`(cd "$TMPDIR"; unset DOOZER_URI; ` + command + ` >>watcher 2>&1 &)`)
		r.awaitEvents(shown)
	case command == "doozer status", command == "doozer sessions": // a reader looks again
		r.await(command, shown, func() string { return r.enter(command) })
	default:
		said := r.enter(command)
		assert.T(r.T, isAsShown(command, shown, said), command+" prints:\n"+said)
	}
}

func (r *reader) awaitEvents(shown string) {
	if shown != "" {
		r.events += shown
		r.await("the watcher", r.events, func() string { return read(r.T, r.source+"/watcher") })
	}
}

func (r *reader) await(command, shown string, look func() string) {
	looks := time.Tick(200 * time.Millisecond)
	for begin := time.Now(); ; <-looks {
		said := look()
		if isAsShown(command, shown, said) {
			return
		}
		assert.T(r.T, time.Since(begin) < e2e.Patience, command+" prints:\n"+said)
	}
}

var (
	// remark matches what a shell says of a killed job, what a watcher says of an outage, and what elect says
	// in the background.
	remark = regexp.MustCompile(`(?m)^(.*(Killed|Terminated)|doozer: (the cluster|(no longer )?elected for) ).*\n`)

	// varying matches ids, numbers, the name of the machine, and what differs in the row of the node that has answered.
	varying = regexp.MustCompile(`[A-Z2-7]{16,}|sleep on \S+|[0-9][0-9.]*(ms|µs|s)?( ago)?|-`)

	value = regexp.MustCompile(`^[-+]?[0-9]+$`)
)

// isAsShown compares the output of a command with the tutorial, in which … stands for any lines.
func isAsShown(command, shown, said string) bool {
	printsRev := strings.HasPrefix(command, "doozer put ")
	general := func(text string) string {
		var lines []string
		for line := range strings.Lines(text) {
			line = strings.Join(strings.Fields(strings.TrimLeft(line, " *")), " ")
			if printsRev || !value.MatchString(line) {
				line = varying.ReplaceAllString(line, "N")
			}
			lines = append(lines, line+"\n")
		}
		if command == "doozer sessions" { // those of the same second are in the order of their ids
			slices.Sort(lines)
		}
		return strings.Join(lines, "")
	}
	pattern := strings.ReplaceAll(regexp.QuoteMeta(general(shown)), "…\n", `(.*\n)*`)
	return regexp.MustCompile("^" + pattern + "$").MatchString(general(remark.ReplaceAllString(said, "")))
}
