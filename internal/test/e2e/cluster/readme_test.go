package cluster

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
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

// goesOn matches commands that run until somebody ends them: a new user has one more terminal for each.
var goesOn = regexp.MustCompile(`^doozer watch |^doozerd `)

// session is a shell script that types commands. What the k-th prints goes to the file "k".
func session(commands []typed) string {
	var script strings.Builder
	for k, c := range commands {
		if goesOn.MatchString(c.command) {
			fmt.Fprintf(&script, "terminal %d %s\n", k, c.command)
		} else {
			fmt.Fprintf(&script, "{ %s; } >%d\n", c.command, k)
		}
		if strings.HasPrefix(c.command, "doozerd ") {
			fmt.Fprintf(&script, "serving=\"${serving-} %d\"\n", k)
		} else {
			script.WriteString("seen\n")
		}
	}
	return script.String()
}

// readerFunctions has what a reader does: start a program in another terminal, and look whether the nodes serve before the next command.
const readerFunctions = `
	set -euo pipefail
	trap 'kill -9 $(jobs -p) 2>/dev/null || true; wait' EXIT # the next node may need the same port
	terminal() {
		local file=$1
		shift
		: >"$file" # the reader may look at it before the program has begun
		"$@" >>"$file" 2>&1 &
	}
	shows() { timeout "$patience" grep -q -m1 -- "$2" <(exec tail -n +1 -f "$1") || { echo "not shown: $2"; cat "$1"; return 1; }; }
	seen() {
		local file
		for file in ${serving-}; do shows "$file" msg=serving; done
		serving=
	}
`

// The test types the commands of the README, and compares the output with what the README shows.
func TestReadme(t *testing.T) {
	t.Parallel()
	needHosts(t) // the user has the ports 8046 and 8080 of this machine
	home := t.TempDir()
	desk := func(dir string, script string) {
		t.Helper()
		shell := exec.Command("bash", "-c", readerFunctions+script)
		shell.Dir = filepath.Join(home, dir)
		shell.Env = append(e2e.Environ(), fmt.Sprint("patience=", e2e.Patience.Seconds()))
		assert.Equal(t, nil, os.Mkdir(shell.Dir, 0o777))
		assert.Equal(t, nil, os.Symlink(filepath.Dir(bins.Doozerd), filepath.Join(shell.Dir, "bin")))
		if out, err := shell.CombinedOutput(); err != nil {
			t.Fatalf("%v: %s\n%s", err, out, script)
		}
	}

	quick := append(commandsOf(t, "Quick start"), commandsOf(t, "What it is for")...)
	watch := slices.IndexFunc(quick, func(c typed) bool { return strings.HasPrefix(c.command, "doozer watch ") })
	desk("quick", fmt.Sprintf("terminal run %s\nserving=run\nseen\n%s\nshows %d '^100$'", runRecipe(t), session(quick), watch))
	compare(t, quick, filepath.Join(home, "quick"))

	three := commandsOf(t, "Three hosts")
	for _, host := range []string{"127.0.0.2", "127.0.0.3"} {
		three = slices.Insert(three, 1, typed{command: strings.Replace(three[0].command, "127.0.0.1", host, 1)})
	}
	desk("three", "export PATH=\"$PWD/bin:$PATH\"\n"+session(three))
	compare(t, three, filepath.Join(home, "three"))

	durable := commandsOf(t, "Survive a power cut")
	look := typed{command: "seen"}
	durable = []typed{durable[0], look, durable[1], {command: "kill -9 $(jobs -p); wait"}, durable[0], look, {`test "$(doozer get /app/limit)" = 100 && echo kept`, []string{"kept"}}}
	desk("durable", "export PATH=\"$PWD/bin:$PATH\"\n"+session(durable))
	compare(t, durable, filepath.Join(home, "durable"))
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

// particular matches what is another thing each time: ids, numbers, the star of the node that was asked, and what only
// the others have, for which that node has dashes.
var particular = regexp.MustCompile(`[A-Z2-7]{16}|[0-9.]+(ms|µs| ago)?|[*]|-`)

// general returns the lines of text as they are every time, in order.
func general(text string) string {
	lines := strings.Split(strings.TrimSpace(particular.ReplaceAllString(text, "N")), "\n")
	for k := range lines {
		lines[k] = strings.Join(strings.Fields(lines[k]), " ")
	}
	slices.Sort(lines)
	return strings.Join(lines, "\n")
}
