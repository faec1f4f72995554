//go:build linux || darwin

package process

import (
	"os/exec"
	"testing"
	"time"

	"github.com/bmizerany/assert"
)

func TestWhatCountsAsWork(t *testing.T) {
	earlier := usage{cpu: time.Hour, bytes: 1 << 40}
	for name, row := range map[string]struct {
		before, after usage
		isWork        bool
	}{
		"an agent after a busy start":   {earlier, earlier, false},
		"an agent with a timer":         {usage{}, usage{cpu: 50 * time.Millisecond, bytes: 10000, isEager: true}, false},
		"a compressor":                  {usage{}, usage{cpu: time.Second}, true},
		"an upload":                     {usage{}, usage{bytes: 5 << 20}, true},
		"a compressor without CPU time": {usage{isEager: true}, usage{isEager: true}, true},
	} {
		assert.Equal(t, row.isWork, showsWork(row.before, row.after, 5*time.Second), name)
	}
}

func TestSystemTellsUsage(t *testing.T) {
	busy := exec.CommandContext(t.Context(), "sh", "-c", "while :; do :; done")
	assert.Equal(t, nil, busy.Start())
	t.Cleanup(func() { _ = busy.Wait() })
	begun := time.Now()
	for u := (usage{}); u.cpu < 100*time.Millisecond || !u.isEager; u = usageOf(Info{PID: busy.Process.Pid}) {
		assert.T(t, time.Since(begun) < time.Minute, "the system reports no work", u)
	}
}
