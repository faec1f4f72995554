package e2e

import (
	"fmt"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/test/need"
)

// doozer or its watchdog is killed while the job starts children that leave its group. All processes of the job share
// a lock on a local file, so the next holder can lock that file only if none is left.
func TestKilledJobLeavesNoProcess(t *testing.T) {
	need.Slow(t)
	need.Programs(t, "flock", "pgrep", "setsid", "timeout", "xargs")
	const (
		begin = `exec 9>"$0"; flock 9; read doozer; export watchdog=$(pgrep -P $doozer -f '__[w]atchdog'); seq 60 | xargs -P 60 -n 1 `
		work  = ` sh -c '[ $0 != 5 ] || echo $watchdog; exec sleep 1000'`
	)
	n := start(t)
	for round := range 50 {
		file := filepath.Join(t.TempDir(), "busy")
		starter := []string{"timeout 1h", "setsid timeout 1h", `sh -c 'timeout 1h "$@" & [ $4 -lt 3 ] || wait' sh`}[round%3]
		holder := doozer(t, n, "lock", "/lock", "sh", "-c", begin+starter+work, file)
		in, err := holder.StdinPipe()
		assert.Equal(t, nil, err)
		out, err := holder.StdoutPipe()
		assert.Equal(t, nil, err)
		assert.Equal(t, nil, holder.Start())
		fmt.Fprintln(in, holder.Process.Pid)
		var watchdog int
		_, err = fmt.Fscanln(out, &watchdog)
		assert.Equal(t, nil, err)

		victim := []int{holder.Process.Pid, watchdog}[round%2]
		assert.Equal(t, nil, syscall.Kill(victim, syscall.SIGKILL))
		err = doozer(t, n, "lock", "/lock", "flock", "-n", file, "true").Run()
		assert.Equal(t, nil, err, "a process is left in round "+strconv.Itoa(round))
		assert.NotEqual(t, nil, holder.Wait())
	}
}
