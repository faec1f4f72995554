package cluster

import (
	"flag"
	"fmt"
	"os"
	"testing"

	"github.com/ha/doozerd/internal/test/e2e"
)

// RunTests is [e2e.RunTests] for a package that tests whole clusters. TestMain calls it first.
func RunTests(m *testing.M, parallel int, bins *e2e.Binaries) (status int) {
	flag.Parse()
	if testing.Short() {
		fmt.Println("whole clusters take minutes: they are not for -short")
		return 0
	}
	if err := EnterNamespaces(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return e2e.RunTests(m, parallel, bins)
}
