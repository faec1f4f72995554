package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/test/need"
)

// The thread that matters is the runtime's monitor, which starts before main.
func TestAllThreadsOfANodeHaveTimerSlack(t *testing.T) {
	need.Long(t)
	need.Root(t) // to read the slack of another process
	threads, err := os.ReadDir(fmt.Sprintf("/proc/%d/task", start(t).PID()))
	assert.Equal(t, nil, err)
	assert.T(t, len(threads) > 1)
	for _, thread := range threads {
		slack, err := os.ReadFile("/proc/" + thread.Name() + "/timerslack_ns")
		assert.Equal(t, []any{"1000000\n", nil}, []any{string(slack), err})
	}
}

// Setting the slack of all threads takes a signal to each of them.
func TestNodeStartsIfItsUserCanQueueNoSignal(t *testing.T) {
	need.Programs(t, "bash")
	limited := bins
	limited.Doozerd = filepath.Join(t.TempDir(), "doozerd")
	const script = "#!/usr/bin/env bash\nulimit -i 0 && exec \"$PROGRAM\" \"$@\"\n"
	// A file that this process had open for writing could still be busy in a child of another test.
	assert.Equal(t, nil, exec.Command("bash", "-c", `printf %s "$1" >"$0" && chmod 755 "$0"`, limited.Doozerd, script).Run())
	n, err := limited.Start(Options{Env: []string{"PROGRAM=" + bins.Doozerd}})
	assert.Equal(t, nil, err)
	assert.Equal(t, nil, n.End())
}
