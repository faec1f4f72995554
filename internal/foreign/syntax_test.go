package foreign

import (
	"fmt"
	"strings"
	"testing"

	"github.com/bmizerany/assert"
)

func TestSyntaxErrorsHaveTheirLine(t *testing.T) {
	for format, lines := range map[Format]map[string]int{
		YAML: {
			"# comment\na:\n  b: 1\n  c: 2\n d: 3\n\ne: 4\n": 5,
			"a:\n  b:\n    c: 1\n    d: 2\n   e: 3":          5,
			"a:\n  b: 1\n   c: 2\nd: 3\n":                    3,
			"a:\n  - 1\n  - 2\n  b: 3\nc: 4\n":               4,
			"a:\n  b: 1\n\tc: 2\nd: 3\n":                     3,
			"a: 1\nb\nc: 2\n":                                2,
			"a: 'x\nb: 1\nc: 2\n":                            1,
			"a: 'x\n  y'\nb: 'z\nc: 2\n":                     3,
			"a: 1\nb: [1, 2\nc: 2\n":                         2,
			"a: 1\n---\nport: 1\ndb:\nport: 2\n":             5,
			"\ufeffa: 1\nb: *c\n":                            2,
			strings.Repeat("[", 256<<10):                     1,
		},
		TOML: {"a = 1\nb = x\n": 2, "a = 1\n\na = 2\n": 3, "a = " + strings.Repeat("[", 256<<10): 1},
	} {
		for text, line := range lines {
			if err := CheckSyntax(format, []byte(text)); !strings.HasPrefix(fmt.Sprint(err), fmt.Sprintf("line %d: ", line)) {
				t.Errorf("%.80q: want line %d, got %v", text, line, err)
			}
		}
	}
}

func TestValidYAMLOfOtherProgramsPassesTheCheck(t *testing.T) {
	for _, text := range []string{
		"", "# nothing", "- a\n- a\n- a", "a: 1\n---\na: 2", "a: !Ref b", "a: {{ b }}", "a: |\n  all:\n  \tmake", "1: a\n'1': b", "a: &x [*x]",
	} {
		assert.Equal(t, nil, CheckSyntax(YAML, []byte(text)), text)
	}
}
