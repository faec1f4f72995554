package e2e

import (
	"fmt"
	"os"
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
