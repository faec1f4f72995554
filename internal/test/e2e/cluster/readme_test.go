package cluster

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/test/e2e"
)

// A typed is a command of the README, and what the README shows below it.
type typed struct {
	command string
	shown   []string
}

// commandsOf returns the commands of a section of the README, in order.
func commandsOf(t *testing.T, section string) (commands []typed) {
	t.Helper()
	_, text, found := strings.Cut(readDoc(t, "../README.md"), "\n## "+section+"\n")
	assert.T(t, found, section)
	text, _, _ = strings.Cut(text, "\n## ")
	blank := 0 // lines before this one: they are shown if what is shown goes on after them
	for line := range strings.Lines(text) {
		line = strings.TrimSuffix(line, "\n")
		command, isCommand := strings.CutPrefix(line, "    $ ")
		shown, isShown := strings.CutPrefix(line, "    ")
		switch {
		case isCommand:
			commands = append(commands, typed{command: command})
		case isShown && len(commands) > 0:
			last := &commands[len(commands)-1]
			last.shown = append(append(last.shown, make([]string, blank)...), shown)
		}
		if blank++; line != "" {
			blank = 0
		}
	}
	return commands
}

// session is a shell script that types commands. What the k-th prints goes to the file "k".
func session(commands []typed) string {
	var script strings.Builder
	for k, c := range commands {
		fmt.Fprintf(&script, "{ %s; } >%d\n", c.command, k)
	}
	return script.String()
}

// readerFunctions has what a reader does: start a program in another terminal, and look whether the nodes serve before the next command.
const readerFunctions = `
	set -euo pipefail
	trap 'report_node; kill -9 $(jobs -p) 2>/dev/null || true; wait' EXIT # the next node may need the same port
	report_node() {
		local status=0
		if [ -z "${node-}" ] || kill -0 "$node" 2>/dev/null; then return 0; fi
		wait "$node" || status=$?
		echo "the node ended with exit status $status"
		tail -n 15 run
	}
	terminal() {
		local file=$1
		shift
		: >"$file" # the reader may look at it before the program has begun
		"$@" >>"$file" 2>&1 &
	}
	shows() { timeout "$patience" grep -q -m1 -- "$2" <(exec tail -n +1 -f "$1") || { echo "not shown: $2"; cat "$1"; return 1; }; }
`

// The test types the commands of the README, and compares the output with what the README shows.
func TestReadme(t *testing.T) {
	t.Parallel()
	needHosts(t) // the user has the ports 8046 and 8080 of this machine
	home := t.TempDir()
	assert.Equal(t, nil, os.Symlink(filepath.Dir(bins.Doozerd), filepath.Join(home, "bin")))
	commands := append(commandsOf(t, "Quick start"), commandsOf(t, "What it is for")...)
	script := fmt.Sprintf("terminal run %s\nnode=$!\nshows run msg=serving\n%s", runRecipe(t), session(commands))
	shell := exec.Command("bash", "-c", readerFunctions+script)
	shell.Dir = home
	shell.Env = append(e2e.Environ(), fmt.Sprint("patience=", e2e.Patience.Seconds()))
	out, err := shell.CombinedOutput()
	assert.Equal(t, nil, err, string(out), script)
	compare(t, commands, home)
}

// runRecipe returns the command by which "make run" starts a node when it has built it.
func runRecipe(t *testing.T) string {
	t.Helper()
	words, err := functionsFile()
	assert.Equal(t, nil, err)
	out, err := exec.Command("make", "-C", filepath.Dir(filepath.Dir(words)), "--no-print-directory", "-s", "-n", "run").Output()
	assert.Equal(t, nil, err)
	lines := strings.Split(strings.TrimSpace(string(out)), "\n")
	return lines[len(lines)-1]
}

// compare compares what the commands have printed to files in dir with what the README shows below them.
func compare(t *testing.T, commands []typed, dir string) {
	t.Helper()
	compared := 0
	for k, c := range commands {
		if len(c.shown) == 0 {
			continue
		}
		printed, err := os.ReadFile(filepath.Join(dir, fmt.Sprint(k)))
		assert.Equal(t, nil, err)
		assert.Equal(t, general(strings.Join(c.shown, "\n")), general(string(printed)), c.command)
		compared++
	}
	assert.T(t, compared > 0)
}

// printedRev matches a revision at the end of a line, which is another one each time.
var printedRev = regexp.MustCompile(`(?m)(^| )[0-9]+$`)

// general returns text as it is every time.
func general(text string) string {
	return printedRev.ReplaceAllString(strings.TrimSpace(text), "${1}REV")
}
