// Package need skips a test if it belongs to a longer suite, or if this machine lacks something that the test needs.
// It is the only package that may skip.
//
// Where the variable CI is set, a test that lacks something fails instead: a green run there means that every test of
// the suite has run.
package need

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
)

// Variables of the environment.
const (
	ciVariable    = "CI"
	skipsVariable = "TEST_SKIPS" // a file that gets a line for each skip, because go test shows skips only with -v
)

// T is the part of testing.TB that this package uses. The test of a transcript has it, too.
type T interface {
	Skip(args ...any)
	Fatal(args ...any)
}

// Missing skips the test because something is missing, or fails it in CI.
func Missing(t T, what string) {
	if err := Report(what); err != nil {
		t.Fatal(err)
		return
	}
	t.Skip("missing: " + what)
}

// Report is Missing for code that has no test at hand, or that continues with fewer checks. In CI it returns an error.
func Report(what string) error {
	if os.Getenv(ciVariable) != "" {
		return fmt.Errorf("missing: %s (%s is set, so no test may be skipped)", what, ciVariable)
	}
	line := fmt.Sprintf("%s lacks %s\n", filepath.Base(os.Args[0]), what)
	name := os.Getenv(skipsVariable)
	if name == "" {
		_, err := fmt.Fprint(os.Stderr, line)
		return err
	}
	skips, err := os.OpenFile(name, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	defer skips.Close()
	_, err = skips.WriteString(line)
	return err
}

// Programs requires programs in PATH.
func Programs(t T, names ...string) {
	Long(t)
	for _, name := range names {
		if _, err := exec.LookPath(name); err != nil {
			Missing(t, "the program "+name+", which make deps installs")
		}
	}
}

const rootPrivileges = "the privileges of root"

// Root requires the privileges of root.
func Root(t T) {
	Long(t)
	if os.Geteuid() != 0 {
		Missing(t, rootPrivileges)
	}
}

// IsRoot is Root for a test that leaves out only some of its steps.
func IsRoot() (bool, error) {
	switch {
	case !LongTestsRun():
		return false, nil
	case os.Geteuid() == 0:
		return true, nil
	}
	return false, Report(rootPrivileges)
}

// Namespaces requires that unshare works with these options.
func Namespaces(t T, options ...string) {
	Programs(t, "unshare")
	if out, err := exec.Command("unshare", append(options, "true")...).CombinedOutput(); err != nil {
		Missing(t, fmt.Sprintf("namespaces: unshare %v says %q", options, out))
	}
}
