// Package scripts helps to define the commands of the transcripts in which the programs are tested.
package scripts

import (
	"slices"
	"strings"

	"github.com/rogpeppe/go-internal/testscript"
)

// Commands returns commands for [testscript.Params]. The key of each is its usage: the name, then the arguments, of which
// those in brackets are optional. None of them can be negated.
func Commands(table map[string]func(*testscript.TestScript, []string)) map[string]func(*testscript.TestScript, bool, []string) {
	commands := map[string]func(*testscript.TestScript, bool, []string){}
	for usage, run := range table {
		words := strings.Fields(usage)
		needed := slices.IndexFunc(append(words, "["), func(w string) bool { return w[0] == '[' }) - 1
		commands[words[0]] = func(ts *testscript.TestScript, neg bool, args []string) {
			if neg || len(args) < needed {
				ts.Fatalf("usage: %s", usage)
			}
			run(ts, args)
		}
	}
	return commands
}
