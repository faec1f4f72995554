package e2e

import (
	"fmt"
	"os"
	"strings"
)

// LogTail returns the last lines of a log.
func LogTail(log string) string {
	const most = 60
	lines := strings.SplitAfter(log, "\n")
	return strings.Join(lines[max(0, len(lines)-most):], "")
}

// ReportExit prints the exit status and the end of the log of a node that has ended unexpectedly. The test or measurement
// itself usually sees only a refused connection, and then removes the log.
func ReportExit(node string, status any, log string) {
	fmt.Fprintf(os.Stderr, "--- the node at %s has ended unexpectedly: %v\n%s", node, status, LogTail(log))
}
