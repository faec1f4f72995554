package web

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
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
