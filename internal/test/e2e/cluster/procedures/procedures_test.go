// Package procedures runs the procedures of the operator's manual against the set-up that it recommends: durable, with
// TLS and secrets. Commands come from the pages, with their host names and paths. Each script in testdata adds the
// steps that the pages describe in words. Afterwards the cluster must survive the loss of one more host.
package procedures

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/test/e2e"
	"github.com/ha/doozerd/internal/test/e2e/cluster"
	"github.com/ha/doozerd/internal/test/need"
)

var bins e2e.Binaries

func TestMain(m *testing.M) { os.Exit(cluster.RunTests(m, 4, &bins)) }

var (
	heading   = regexp.MustCompile(`^#+ (.*)`)
	noLetters = regexp.MustCompile(`[^a-z]+`)
	prompted  = regexp.MustCompile(`(?m)^ *\$ (.*)$`)

	emptyLineInBlock = regexp.MustCompile(`(?m)^(    .*)\n\n(    )`)
)

// pages are those of the manual whose code blocks are run here.
var pages = []string{
	"install.md", "scripts.md", "run.md", "security.md", "repair.md", "backup.md", "upgrade.md", "reference.md", "files.md",
}

// blocks returns the commands in the code blocks of the pages. The second block under "Log and undo" has the name
// log-and-undo.2.
func blocks(t *testing.T) map[string]string {
	all := map[string]string{}
	for _, page := range pages {
		text, err := os.ReadFile("../../../../../doc/" + page)
		assert.Equal(t, nil, err)
		section, count := "", 0
		for paragraph := range strings.SplitSeq(emptyLineInBlock.ReplaceAllString(string(text), "$1\n$2"), "\n\n") {
			if title := heading.FindStringSubmatch(paragraph); title != nil {
				section, count = noLetters.ReplaceAllString(strings.ToLower(title[1]), "-"), 0
			} else if strings.HasPrefix(paragraph, "    ") {
				count++
				all[fmt.Sprint(section, ".", count)] = commandsIn(paragraph)
			}
		}
	}
	return all
}

// commandsIn leaves out the output of a transcript.
func commandsIn(block string) (commands string) {
	for _, line := range prompted.FindAllStringSubmatch(block, -1) {
		commands += line[1] + "\n"
	}
	if commands == "" {
		return block + "\n"
	}
	return commands
}

// These sections need systemd or a container engine. Package internal/packages tests what they install.
var installs = regexp.MustCompile(`^(debian-package|containers-and-kubernetes)\.`)

// These sections of the reference show a proxy, URIs, a DzNS and slots. Other packages test them.
var otherSetups = regexp.MustCompile(`^(http|uris|several-clusters|slots)\.`)

func TestEveryBlockIsUsed(t *testing.T) {
	for name, commands := range blocks(t) {
		if !installs.MatchString(name) && !otherSetups.MatchString(name) && exec.Command("grep", "-rqwF", name, "testdata").Run() != nil {
			t.Errorf("no script runs %s:\n%s", name, commands)
		}
	}
}

func TestProcedures(t *testing.T) {
	need.Root(t)
	need.Namespaces(t, "--net", "--mount", "--pid", "--fork", "--mount-proc")
	need.Programs(t, "ip", "openssl", "curl", "dash")
	scripts, err := filepath.Glob("testdata/*.sh")
	assert.T(t, len(scripts) > 0, err)
	for _, script := range scripts {
		t.Run(strings.TrimSuffix(filepath.Base(script), ".sh"), func(t *testing.T) {
			t.Parallel()
			run(t, "testdata/site.bash", script)
		})
	}
}

func TestSameCommandOnEveryHost(t *testing.T) {
	need.Root(t)
	need.Namespaces(t, "--net", "--mount", "--uts", "--pid", "--fork", "--mount-proc")
	need.Programs(t, "ip", "nsenter", "openssl", "curl", "etcdctl", "prometheus", "promtool")
	for _, count := range []string{"3", "7"} {
		for _, spelling := range []string{"names", "addresses", "debian"} {
			for _, kind := range []string{"plain", "production"} {
				if count == "3" && spelling == "debian" && kind == "production" {
					kind = "scraped"
				}
				t.Run(count+" "+spelling+" "+kind, func(t *testing.T) {
					t.Parallel()
					run(t, "testdata/hosts.bash", count, spelling, kind)
				})
			}
		}
	}
}

// The examples of scripts.md do what the page says, at one node.
func TestShellScripts(t *testing.T) {
	need.Root(t)
	need.Namespaces(t, "--net", "--mount", "--pid", "--fork", "--mount-proc")
	need.Programs(t, "ip", "git", "dash", "redis-server", "redis-cli")
	t.Parallel()
	for _, shell := range []string{"dash", "bash"} {
		t.Run(shell, func(t *testing.T) {
			t.Parallel()
			run(t, "testdata/scripts.bash", shell)
		})
	}
}

// A cluster without secrets and TLS gets both by the steps of security.md, and keeps the data in its memory.
func TestSecureARunningCluster(t *testing.T) {
	need.Root(t)
	need.Namespaces(t, "--net", "--mount", "--pid", "--fork", "--mount-proc")
	need.Programs(t, "ip", "openssl")
	t.Parallel()
	run(t, "testdata/secure.bash")
}

// run runs a script in namespaces of its own. All its processes end with it.
func run(t *testing.T, script string, args ...string) {
	dir := t.TempDir()
	for name, commands := range blocks(t) {
		assert.Equal(t, nil, os.WriteFile(filepath.Join(dir, name), []byte(commands), 0o600))
	}
	ctx, cancel := context.WithTimeout(t.Context(), 5*e2e.Patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, "unshare", "--net", "--mount", "--pid", "--fork", "--mount-proc", "--kill-child",
		"bash", script, dir)
	cmd.Args = append(cmd.Args, args...)
	cmd.Env = append(e2e.Environ(), "PATH="+filepath.Dir(bins.Doozerd)+":"+os.Getenv("PATH"), fmt.Sprint("patience=", e2e.Patience.Seconds()))
	cmd.WaitDelay = 30 * time.Second
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Errorf("%v\n%s", err, out)
	}
	logs, _ := filepath.Glob(filepath.Join(dir, "db*.log")) // the pattern is valid
	for _, name := range logs {
		text, err := os.ReadFile(name)
		assert.Equal(t, nil, err)
		assert.Equal(t, nil, e2e.Complaints(string(text)))
		if lines := strings.SplitAfter(string(text), "\n"); t.Failed() {
			t.Logf("%s:\n%s", filepath.Base(name), strings.Join(lines[max(0, len(lines)-15):], ""))
		}
	}
}
