// Package isolated runs a test in a process of its own. A fault that stops a whole process, such as a garbage collection
// that never ends, then fails that test only.
package isolated

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"regexp"
	"testing"
	"time"

	"github.com/ha/doozerd/internal/test/need"
	"github.com/ha/doozerd/internal/test/reaper"
)

// patience is how long the process may take. It needs less than a second if nothing is wrong.
const patience = 3 * time.Minute

// variable is set in the process that Run starts.
const variable = "DOOZER_TEST_ISOLATED"

// Run runs test in a second process of the same test binary. The test that calls it must do nothing else.
func Run(t *testing.T, test func(*testing.T)) {
	t.Helper()
	run(t, test, os.Args[0])
}

// RunInNetwork is Run in a new network namespace, which the test may configure.
func RunInNetwork(t *testing.T, test func(*testing.T)) {
	t.Helper()
	need.Namespaces(t, "--net", "--map-root-user")
	run(t, test, "unshare", "--net", "--map-root-user", os.Args[0])
}

func run(t *testing.T, test func(*testing.T), program string, args ...string) {
	t.Helper()
	if os.Getenv(variable) != "" {
		test(t)
		return
	}
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	args = append(args, "-test.run=^"+regexp.QuoteMeta(t.Name())+"$", "-test.count=1")
	process := exec.CommandContext(ctx, program, args...)
	process.Env = append(os.Environ(), variable+"=1")
	out, err := reaper.CombinedOutput(process)
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		t.Fatalf("the process still runs after %v, and was killed\n%s", patience, out)
	}
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}
