package need

import (
	"fmt"
	"os"
)

// suiteVariable selects the tests that run. Without a value, only those run that are quick and need nothing but Go.
const suiteVariable = "TEST_SUITE"

// The values of suiteVariable.
const (
	longSuite = "long" // make test
	allSuite  = "all"  // make test-slow
)

// suite panics at an unknown value, because a misspelled one would let skipped tests pass.
func suite() string {
	name := os.Getenv(suiteVariable)
	if name != "" && name != longSuite && name != allSuite {
		panic(fmt.Sprintf("%s is %q, but must be %s, %s or empty", suiteVariable, name, longSuite, allSuite))
	}
	return name
}

// Long leaves the test out of a plain go test: the test takes seconds, or needs more than Go. make test runs it.
func Long(t T) {
	if !LongTestsRun() {
		t.Skip("a long test: make test runs it, and so does " + suiteVariable + "=" + allSuite)
	}
}

// Slow also leaves the test out of make test. make test-slow finds the test by this call.
func Slow(t T) {
	if !SlowTestsRun() {
		t.Skip("a slow test: make test-slow runs it, and so does " + suiteVariable + "=" + allSuite)
	}
}

// LongTestsRun is [Long] for TestMain, and for a test that otherwise tries fewer cases.
func LongTestsRun() bool { return suite() != "" }

// SlowTestsRun is [Slow] for TestMain, and for a test that otherwise tries fewer cases.
func SlowTestsRun() bool { return suite() == allSuite }
