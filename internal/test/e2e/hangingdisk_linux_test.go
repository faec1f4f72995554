package e2e

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/test/need"
)

// A call on the file system of the journal does not return, as on a hanging mount. A node with one CPU still serves.
func TestNodeServesWhileFileSystemHangs(t *testing.T) {
	need.Programs(t, "strace")
	for hanging, file := range map[string]string{"fstat": "journal.disk", "fdatasync": "journal"} {
		t.Run(hanging, func(t *testing.T) {
			dir, err := filepath.EvalSymlinks(t.TempDir())
			assert.Equal(t, nil, err)
			works, hangs, trace := filepath.Join(dir, "works"), filepath.Join(dir, "hangs"), filepath.Join(dir, "trace")
			assert.Equal(t, nil, os.Mkdir(works, 0o700))
			p := newProcess(t, nil, "-journal", filepath.Join(works, "journal"))
			p.cmd.Env = append(p.cmd.Env, "GOMAXPROCS=1")
			p.runBy("strace", "-D", "-f", "--seccomp-bpf", "-qq", "-o", trace, "-P", filepath.Join(hangs, file),
				"-e", "trace="+hanging, "-e", "inject="+hanging+":delay_enter=600s")
			p.begin(t)
			p.await(t, "/readyz")
			tracer := tracerOf(t, p.cmd.Process.Pid)
			t.Cleanup(func() { _ = syscall.Kill(tracer, syscall.SIGKILL) }) // or it would keep the node for the whole delay
			eventually(t, "the disk is marked", func() bool {
				info, err := os.Stat(filepath.Join(works, "journal.disk"))
				return err == nil && info.Size() > 0
			})

			// strace selects calls by the present path of a file, so the hang starts when the directory is renamed.
			assert.Equal(t, nil, os.Rename(works, hangs))
			assert.Equal(t, nil, os.Symlink(hangs, works))
			c := dial(t, p.addr)
			eventually(t, hanging+" hangs", func() bool {
				call(t, c, "SET path=/a rev=-1 value=before")
				text, err := os.ReadFile(trace)
				return err == nil && strings.Contains(string(text), hanging+"(")
			})

			call(t, c, "SET path=/a rev=-1 value=after")
			assert.T(t, strings.Contains(call(t, c, "GET path=/a"), "after"))
			p.serves(t)
			status, _ := fetch(p.web + "/metrics")
			assert.Equal(t, http.StatusOK, status)
		})
	}
}

// tracerOf returns the id of the process that traces another.
func tracerOf(t *testing.T, pid int) (tracer int) {
	t.Helper()
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	assert.Equal(t, nil, err)
	_, rest, _ := strings.Cut(string(status), "TracerPid:")
	if _, err := fmt.Sscan(rest, &tracer); err != nil || tracer <= 0 {
		t.Fatalf("process %d has no tracer", pid)
	}
	return tracer
}
