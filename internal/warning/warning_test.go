package warning

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/test/manual"
)

// The alert DoozerdWarning either has words for a kind, or leaves the kind out.
func TestEachKindIsInTheManualAndInTheRule(t *testing.T) {
	source, err := os.ReadFile("warning.go")
	assert.Equal(t, nil, err)
	rules, err := os.ReadFile("../../doc/prometheus-rules.yml")
	assert.Equal(t, nil, err)
	var withoutWords []string
	for _, match := range regexp.MustCompile(`= "(\w+)"`).FindAllStringSubmatch(string(source), -1) {
		kind := match[1]
		manual.Says(t, "reference.md", "`"+kind+"`")
		if !strings.Contains(string(rules), `eq $labels.kind "`+kind+`"`) {
			withoutWords = append(withoutWords, kind)
		}
	}
	manual.Says(t, "prometheus-rules.yml", `doozerd_warning{kind!~"`+strings.Join(withoutWords, "|")+`"}`)
}
