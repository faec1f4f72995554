package cluster

import (
	"flag"
	"fmt"
	"os"
	"testing"

	"github.com/ha/doozerd/internal/test/e2e"
	"github.com/ha/doozerd/internal/test/need"
	"github.com/ha/doozerd/internal/test/reaper"
)

// RunTests is [e2e.RunTests] for a package that tests whole clusters. TestMain calls it first.
func RunTests(m *testing.M, parallel int, bins *e2e.Binaries) (status int) {
	flag.Parse()
	if testing.Short() || !need.LongTestsRun() {
		fmt.Println("whole clusters take minutes: make test runs them")
		return 0
	}
	reaper.Supervise()
	if err := EnterTestNamespaces(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return e2e.RunTests(m, parallel, bins)
}

// missingHosts is what a system lacks if [HaveHosts] is false.
const missingHosts = "network namespaces, which take root or user namespaces, iproute2 and nftables"

// EnterTestNamespaces is [EnterNamespaces] for tests. Without namespaces they leave out partitions, so it reports that.
func EnterTestNamespaces() error {
	if err := EnterNamespaces(); err != nil || HaveHosts() {
		return err
	}
	return need.Report(missingHosts)
}
