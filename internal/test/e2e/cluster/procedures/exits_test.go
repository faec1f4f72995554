package procedures

import (
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/test/need"
)

func TestScriptLogsExitStatusOfNodes(t *testing.T) {
	need.Programs(t, "bash")
	const script = `set -eEu
		. testdata/exits.bash
		sh -c 'exit 3' &
		pids[1]=$!
		pids[2]=$$
		sh -c 'echo started; kill -KILL $$' >"$1/out" &
		while kill -0 "${pids[1]}" || kill -0 $!; do :; done 2>/dev/null
		keep_log $! "$1/out"
		rm "$1/out"
		exit 7`
	dir := t.TempDir()
	cmd := exec.CommandContext(t.Context(), "bash", "-c", script, "-", dir)
	out, err := cmd.CombinedOutput()
	assert.Equal(t, 7, cmd.ProcessState.ExitCode(), err, string(out))

	logs, _ := filepath.Glob(filepath.Join(dir, "db*.log")) // the pattern is valid
	assert.Equal(t, 2, len(logs), "node 2 still runs")
	assert.Equal(t, "the node ended with exit status 3\n", read(t, logs[1]))
	assert.Equal(t, "started\nthe node ended with exit status 137\n", read(t, logs[0]))
}
