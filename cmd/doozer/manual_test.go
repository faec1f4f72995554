package main

import (
	"bytes"
	"flag"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/cmd/doozer/internal/console"
	"github.com/ha/doozerd/cmd/doozer/internal/job"
	"github.com/ha/doozerd/cmd/doozer/internal/render"
	"github.com/ha/doozerd/cmd/doozer/internal/reports"
	"github.com/ha/doozerd/cmd/doozer/internal/shell"
	"github.com/ha/doozerd/internal/test/manual"
)

// The manual page explains commands, options and exit statuses in the words of doozer help.
func TestManualPage(t *testing.T) {
	var list strings.Builder
	for _, cmd := range commands() {
		if !cmd.hidden {
			fmt.Fprintf(&list, ".SS %s%s\n%s", manual.Roff(cmd.synopsisWithOptions()), manual.Roff(sections.Replace(cmd.help)), manual.Roff(indent(cmd.example)))
		}
	}
	manual.Holds(t, "doozer.1", "commands", list.String())
	manual.Holds(t, "doozer.1", "programs", manual.Roff(lockHelp))

	var options strings.Builder
	writeOptions(&options, command{}, func(*flag.Flag) bool { return true })
	manual.Holds(t, "doozer.1", "options", ".EX\n"+manual.Roff(options.String())+".EE\n")

	_, environment, _ := strings.Cut(usageTail, "Environment:\n")
	environment, statuses, _ := strings.Cut(environment, "Exit status:\n")
	statuses, _, _ = strings.Cut(statuses, "Commands:\n")
	manual.Holds(t, "doozer.1", "environment", manual.Roff(environment))
	manual.Holds(t, "doozer.1", "exit status", manual.Roff(statuses))
}

// sections replaces what the page says elsewhere, for all commands.
var sections = strings.NewReplacer(lockHelp, "See PROGRAMS below.", programHelp, "See PROGRAMS below.", "COMMAND is one of\n", "")

// synopsisWithOptions returns how the command is called, such as "ls [-json] [-r REV] [PATH]".
func (cmd command) synopsisWithOptions() string {
	words := []string{cmd.name}
	defaultOptions(env{}).flagsBehind(cmd).VisitAll(func(f *flag.Flag) {
		if slices.Contains(cmd.options, f.Name) {
			arg, _ := flag.UnquoteUsage(f)
			words = append(words, "["+strings.TrimSpace("-"+f.Name+" "+arg)+"]")
		}
	})
	return strings.Join(append(words, cmd.args...), " ")
}

func TestManualLimits(t *testing.T) {
	doc := manual.Section(t, "reference.md#go-client-and-doozer")
	manual.Section(t, "doozer.1").States("Either is killed", manual.Time(render.CommandLimit), manual.Time(render.RetryInterval))
	doc.States("health", manual.Time(job.DefaultInterval), manual.Time(job.MinCheckTimeout), manual.Number(job.MaxFailures))
	manual.Section(t, "supervision.md#reports-of-failures").States("render", manual.Time(reports.Delay))
}

// The examples of the usage are valid command lines.
func TestUsageExamples(t *testing.T) {
	examples := regexp.MustCompile(`doozer ([^;|\n]+)`).FindAllStringSubmatch(usageJobs, -1)
	assert.T(t, len(examples) > 10)
	for _, example := range examples {
		words := shell.Split(example[1] + " ")
		_, err := parse(env{Console: console.Console{Name: "doozer"}, args: words[:len(words)-1]})
		assert.Equal(t, nil, err, example[0])
	}
}

// The help of each command has a synopsis and an example.
func TestHelpOfEachCommand(t *testing.T) {
	for _, cmd := range commands() {
		var out bytes.Buffer
		assert.Equal(t, nil, writeHelp(env{Console: console.Console{Name: "doozer", Stdout: &out}}, cmd))
		help := out.String()
		assert.T(t, strings.HasPrefix(help, "Use: doozer [options] "+cmd.name+" [options]"), help)
		assert.T(t, strings.Contains(help, "\nExample:\n  $ "), help)
		assert.T(t, strings.Contains(cmd.example, cmd.name), help)
		for _, line := range strings.Split(help, "\n") {
			assert.T(t, len(line) <= 100, line)
		}
	}
}

// The help of a command does not say what its options mean for other commands.
func TestHelpHasOnlyOwnMeaningOfOptions(t *testing.T) {
	helpOf := func(cmd command) string {
		var out bytes.Buffer
		assert.Equal(t, nil, writeHelp(env{Console: console.Console{Name: "doozer", Stdout: &out}}, cmd))
		_, options, _ := strings.Cut(out.String(), "\n"+cmd.optionsHead()+":\n")
		options, _, _ = strings.Cut(options, "\nExample:\n")
		return options
	}
	label := regexp.MustCompile(`(?:  |; )([a-z]+)(?:(?:,| and) [a-z]+)*(?: -[a-z-]+)?: `)
	for _, cmd := range commands() {
		for _, found := range label.FindAllStringSubmatch(helpOf(cmd), -1) {
			_, isCommand := lookup(found[1])
			assert.T(t, !isCommand, cmd.name, found[0])
		}
	}
	for name, foreign := range map[string]string{
		"import": "wait", "restore": "bad files", "get": "watch", "watch": "read the state", "render": "health",
		"hold": "local file",
	} {
		cmd, _ := lookup(name)
		options := helpOf(cmd)
		assert.T(t, options != "" && !strings.Contains(options, foreign), name, options)
	}
}

func TestHelpFitsOnOneScreen(t *testing.T) {
	var out bytes.Buffer
	terminal := console.Console{Name: "doozer", Stdout: &out, Terminal: console.Terminals{Stdout: true}}
	assert.Equal(t, 0, run(t.Context(), env{Console: terminal, args: []string{"help"}}))
	lines := strings.Split(out.String(), "\n")
	assert.T(t, len(lines) <= 24, out.String())
	for _, line := range lines {
		assert.T(t, len(line) <= 80, line)
	}
	for _, cmd := range commands() {
		name, _, _ := strings.Cut(cmd.name, " ")
		assert.T(t, cmd.hidden || slices.Contains(strings.Fields(out.String()), name), name)
	}
	for _, g := range jobGroups {
		words := strings.Fields(g.example)
		if _, exists := lookup(words[0]); exists {
			_, err := parse(env{Console: terminal, args: words})
			assert.Equal(t, nil, err, g.example)
		}
	}
}
