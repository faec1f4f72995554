package procedures

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/bmizerany/assert"
)

const repository = "../../../../../"

var (
	// element matches a heading, a fenced block with its language, or an indented block after an empty line.
	element   = regexp.MustCompile("(?m)^#+ (.*)|^ *```(.*)\n((?s:.*?))^ *```$|^\n((?:    .*\n|\n+    .*\n)+)")
	noLetters = regexp.MustCompile(`[^a-z]+`)
	prompted  = regexp.MustCompile(`(?m)^ *\$ (.*)$`)
	blockName = regexp.MustCompile(`[a-z][a-z-]*\.[0-9]+`)

	// twoCopies matches the lines of a script in testdata/recipes that run two copies of blocks.
	twoCopies = regexp.MustCompile(`(?m)^[^#\n]*\b(both|either|one_serves|copies|adopt) .*`)
)

// blocksOf returns the commands in the code blocks of a page. The second block under "Log and undo" has the name
// log-and-undo.2.
func blocksOf(page string) map[string]string {
	found := map[string]string{}
	section, count := "", 0
	for _, match := range element.FindAllStringSubmatch(page, -1) {
		switch title, language, block := match[1], match[2], match[3]+match[4]; {
		case title != "":
			section, count = noLetters.ReplaceAllString(strings.ToLower(title), "-"), 0
		case language != "go" && language != "dump":
			count++
			found[fmt.Sprint(section, ".", count)] = commandsIn(block)
		}
	}
	return found
}

// commandsIn leaves out the output of a transcript.
func commandsIn(block string) (commands string) {
	for _, line := range prompted.FindAllStringSubmatch(block, -1) {
		commands += line[1] + "\n"
	}
	if commands == "" {
		return block
	}
	return commands
}

func read(t *testing.T, name string) string {
	text, err := os.ReadFile(name)
	assert.Equal(t, nil, err)
	return string(text)
}

// blocks returns the blocks of the users' manual. Package cluster runs and guards those of firedrill.md, and
// TestTutorial runs those of tutorial.md.
func blocks(t *testing.T) map[string]string {
	pages, err := filepath.Glob(repository + "doc/*.md")
	assert.T(t, len(pages) > 0, err)
	all := map[string]string{}
	for _, page := range append(pages, repository+"README.md") {
		if slices.Contains([]string{"hacking.md", "firedrill.md", "tutorial.md"}, filepath.Base(page)) {
			continue
		}
		for name, commands := range blocksOf(read(t, page)) {
			assert.T(t, all[name] == "", "two sections have a block with the name "+name)
			all[name] = commands
		}
	}
	return all
}

// exempt has the blocks that this package does not run as two copies in both shells, each with the reason.
var exempt = map[string]string{
	"quick-start.1":       "It runs the tests themselves. TestReadme starts the node of make run.",
	"debian-package.1":    "It needs systemd. TestServiceUnderSystemd runs two copies in each shell.",
	"debian-package.3":    "It needs systemd. TestServiceUnderSystemd runs two copies in each shell.",
	"docker.1":            "It needs a container engine and a public registry. TestDockerRunFormsCluster uses its arguments.",
	"your-own-image.1":    "It is a Dockerfile.",
	"debian-package.2":    "It is a file of settings. TestServiceUnderSystemd installs it.",
	"units-for-systemd.1": "It is a file of settings. TestServiceUnderSystemd installs it.",
	"units-for-systemd.2": "It is a unit. TestServiceUnderSystemd starts, reloads and stops it.",
	"units-for-systemd.3": "It is a unit. TestServiceUnderSystemd starts, reloads and stops it.",
	"units-for-systemd.4": "It is a unit. TestServiceUnderSystemd starts, reloads and stops it.",
	"monitor.2":           "It is a configuration of Prometheus. TestSameCommandOnEveryHost loads it.",
	"http.1":              "It is a configuration of nginx.",
	"uris.1":              "It is a URI.",

	"restart-when-a-variable-changes.1":            "It is a unit. TestServiceUnderSystemd runs it on two hosts.",
	"a-journal-on-its-own-volume.1":                "It needs systemd. TestServiceUnderSystemd runs two copies in each shell.",
	"how-do-i-put-the-webview-behind-a-sign-on-.1": "It is a configuration of nginx. faq.sh loads it.",
}

// A new block of the manual needs a test with two copies in dash and in bash, or a reason in exempt.
func TestEveryBlockIsTested(t *testing.T) {
	// These scripts run all their blocks in both shells, with functions of their own for the two copies.
	lines := []string{read(t, "testdata/scripts.bash"), read(t, "testdata/release.bash"), read(t, "testdata/restore-drill.sh")}
	scripts, err := filepath.Glob("testdata/recipes/*.sh")
	assert.Equal(t, nil, err)
	for _, script := range scripts {
		lines = append(lines, twoCopies.FindAllString(read(t, script), -1)...)
	}
	// The hosts of these scripts each run a copy.
	scripts, err = filepath.Glob("testdata/programs/*.sh")
	assert.Equal(t, nil, err)
	for _, script := range scripts {
		lines = append(lines, read(t, script))
	}
	tested, all := blockName.FindAllString(strings.Join(lines, "\n"), -1), blocks(t)
	for name, commands := range all {
		if !slices.Contains(tested, name) && exempt[name] == "" {
			t.Errorf("no script in testdata/recipes runs two copies of %s:\n%s", name, commands)
		}
	}
	for name := range exempt {
		assert.T(t, all[name] != "" && !slices.Contains(tested, name), "needless exemption: "+name)
	}
}

func TestBlocksOf(t *testing.T) {
	const page = "# A page\n\n    one\n\n    two\n\n1. Step\n    of a list:\n\n        $ three\n        output\n\n" +
		"## Fenced\n\n```go\nfunc\n```\n\n```sh\n# four\n\n    five\n```\n\n```\nsix\n```\n"
	assert.Equal(t, map[string]string{
		"a-page.1": "    one\n\n    two\n", "a-page.2": "three\n", "fenced.1": "# four\n\n    five\n", "fenced.2": "six\n",
	}, blocksOf(page))
}
