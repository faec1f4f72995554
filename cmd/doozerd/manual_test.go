package main

import (
	"flag"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/bmizerany/assert"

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
	manual.Holds(t, "doozerd.1", "environment", ".EX\n"+manual.Roff(environment)+".EE\n")
	manual.Holds(t, "doozerd.1", "examples", ".EX\n"+manual.Roff(examples)+".EE\n")
}

// withDefault matches what the manual says an option is by default: in reference.md, and anywhere as `-timeout` (60 seconds).
var (
	limitRow    = regexp.MustCompile("(?m)^\\| [^|]*\\(`-([a-z-]+)`\\) \\| ([^|]*) \\|")
	withDefault = regexp.MustCompile("`-([a-z-]+)` \\(([0-9.,]+)( [a-z]+)?\\)")
)

// All pages of the manual state the defaults of the options, and reference.md has each of them.
func TestManualDefaults(t *testing.T) {
	defaults := map[string]string{}
	defaultOptions().flags().VisitAll(func(f *flag.Flag) {
		if n, err := strconv.Atoi(f.DefValue); err == nil {
			defaults[f.Name] = manual.Number(n)
		} else if _, err := strconv.ParseFloat(f.DefValue, 64); err == nil {
			defaults[f.Name] = f.DefValue
		}
	})
	listed := map[string]bool{}
	pages, err := filepath.Glob("../../doc/*.md")
	assert.Equal(t, nil, err)
	for _, file := range pages {
		text, err := os.ReadFile(file)
		assert.Equal(t, nil, err)
		for _, m := range withDefault.FindAllStringSubmatch(string(text), -1) {
			assert.Equal(t, defaults[m[1]], m[2], file, m[0])
		}
		if filepath.Base(file) != "reference.md" {
			continue
		}
		for _, m := range limitRow.FindAllStringSubmatch(string(text), -1) {
			listed[m[1]] = true
			number := regexp.MustCompile(`(^|[ (])` + regexp.QuoteMeta(defaults[m[1]]) + `($|,? |\))`)
			assert.T(t, number.MatchString(m[2]), m[0], defaults[m[1]])
		}
	}
	for name := range defaults {
		assert.T(t, listed[name], "not in doc/reference.md: -"+name)
	}
}
