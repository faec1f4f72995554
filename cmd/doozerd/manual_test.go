package main

import (
	"strings"
	"testing"

	"github.com/ha/doozerd/internal/test/manual"
)

// The manual page has the options with their defaults, the environment and the examples, in the words of doozerd -h.
func TestManualPage(t *testing.T) {
	var usage strings.Builder
	printUsage(&usage)
	_, text, _ := strings.Cut(usage.String(), "Options:\n")
	options, text, _ := strings.Cut(text, "\n\n")
	remarks, text, _ := strings.Cut(text, "\nEnvironment:\n")
	environment, examples, found := strings.Cut(text, "\nExamples:\n")
	if !found {
		t.Fatal("not the expected usage:", usage.String())
	}
	manual.Holds(t, "doozerd.1", "options", ".EX\n"+manual.Roff(options)+".EE\n\n"+manual.Roff(remarks))
	manual.Holds(t, "doozerd.1", "environment", manual.Roff(environment))
	manual.Holds(t, "doozerd.1", "examples", ".EX\n"+manual.Roff(examples)+".EE\n")
}
