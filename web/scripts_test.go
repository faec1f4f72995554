package web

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

	"github.com/ha/doozerd/internal/test/need"
	"github.com/ha/doozerd/internal/test/reaper"
)

// TestScripts runs the tests in testdata/*.test.js. They test the scripts that need no page.
func TestScripts(t *testing.T) {
	need.Programs(t, "node")
	dir := t.TempDir()
	assert.Equal(t, nil, os.CopyFS(dir, embedded))
	assert.Equal(t, nil, os.CopyFS(dir, os.DirFS("testdata")))
	assert.Equal(t, nil, os.WriteFile(filepath.Join(dir, "package.json"), []byte(`{"type": "module"}`), 0o600)) // as in a browser
	tests, err := filepath.Glob(filepath.Join(dir, "*.test.js"))
	assert.Equal(t, nil, err)
	assert.T(t, len(tests) > 0)
	var all strings.Builder // one process for all of them
	for _, file := range tests {
		fmt.Fprintf(&all, "import %q;\n", "./"+filepath.Base(file))
	}
	main := filepath.Join(dir, "all.js")
	assert.Equal(t, nil, os.WriteFile(main, []byte(all.String()), 0o600))
	out, err := reaper.CombinedOutput(exec.Command("node", main))
	if err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}

func TestScriptsImportInOneDirection(t *testing.T) {
	imported := regexp.MustCompile(`(?:from |import\()"\./([a-z]+\.js)"`)
	var follow func(chain []string)
	isDone := map[string]bool{}
	follow = func(chain []string) {
		name := chain[len(chain)-1]
		assert.T(t, !slices.Contains(chain[:len(chain)-1], name), "a circle:", chain)
		if isDone[name] {
			return
		}
		script, err := embedded.ReadFile("assets/" + name)
		assert.Equal(t, nil, err)
		for _, match := range imported.FindAllSubmatch(script, -1) {
			follow(append(chain, string(match[1])))
		}
		isDone[name] = true
	}
	follow([]string{"app.js"})
	assert.T(t, isDone["undo.js"])
}
