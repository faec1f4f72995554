package cmdline

import (
	"flag"
	"strings"
	"testing"

	"github.com/bmizerany/assert"
)

func TestParseTellsValuesFromOptions(t *testing.T) {
	for line, isValid := range map[string]bool{
		"-file -n":             false,
		"--file --n":           false,
		"-file -help":          false,
		"-file -text=hush":     false,
		"-n -text=a -file -n":  false,
		"-text -- -file -n":    false,
		"-file=-n":             true,
		"-file= -n":            true,
		"-file n":              true,
		"-file - -n":           true,
		"-file -unknown":       true,
		"-text -file -n":       true,
		"-- -file -n":          true,
		"-n argument -file -n": true,
	} {
		var f flag.FlagSet
		f.String("file", "", "")
		f.String("text", "", "")
		f.Bool("n", false, "")
		err := Parse(&f, strings.Fields(line), "text")
		assert.Equal(t, isValid, err == nil, line, err)
		assert.T(t, isValid || !strings.Contains(err.Error(), "hush"), "the error shows a value, which may be a secret")
	}
}
