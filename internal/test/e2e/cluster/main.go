package cluster

import (
	"fmt"
	"os"

	"github.com/ha/doozerd/internal/test/e2e"
)

// Main is what main does after it has parsed the flags, in a program that needs hosts (see [EnterNamespaces]). It builds doozerd and
// doozer for run. If that fails, it exits with status 1.
func Main(name string, run func(e2e.Binaries) error) {
	err := EnterNamespaces()
	if err == nil {
		err = e2e.WithPrograms(run)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, name+":", err)
		os.Exit(1)
	}
}
