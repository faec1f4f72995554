package cluster

import (
	"os"
	"testing"

	"github.com/ha/doozerd/internal/test/e2e"
	"github.com/ha/doozerd/internal/test/need"
)

var bins e2e.Binaries

// parallelTests is more than the number of processors, because the tests mostly wait.
const parallelTests = 5

func TestMain(m *testing.M) { os.Exit(RunTests(m, parallelTests, &bins)) }

// newCluster makes hosts that are removed at the end of the test. If the test fails, it logs what their nodes have
// logged.
func newCluster(t testing.TB, o Options) *Cluster {
	t.Helper()
	c, err := New(bins, o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.Complaints(); err != nil {
			t.Error(err)
		}
		if t.Failed() {
			t.Log(c.Logs())
		}
		c.Close()
	})
	return c
}

// needHosts skips the test if this process cannot make network namespaces.
func needHosts(t *testing.T) {
	t.Helper()
	if !HaveHosts() {
		need.Missing(t, missingHosts)
	}
}

// sh runs a script with the functions of doc/firedrill.sh.
func (c *Cluster) sh(t testing.TB, script string) string {
	t.Helper()
	out, err := c.Sh(script)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// work starts a workload whose clients know hosts 1 to n. It ends with the test at the latest.
func (c *Cluster) work(t *testing.T, n int) *Workload {
	t.Helper()
	w, err := c.StartWorkload(n)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(w.Close)
	return w
}

// progress waits for writes to go on.
func (w *Workload) progress(t *testing.T) {
	t.Helper()
	const enough = 10 * clientCount
	if err := w.Progress(enough); err != nil {
		t.Fatal(err)
	}
}

// end ends the work and judges it.
func (w *Workload) end(t *testing.T, voters ...int) {
	t.Helper()
	if err := w.End(voters...); err != nil {
		t.Fatal(err)
	}
}
