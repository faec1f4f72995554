package manual

import (
	"testing"

	"github.com/bmizerany/assert"
)

func TestRoff(t *testing.T) {
	assert.Equal(t, "One para\\-graph.\n\n  a  table\n  \\e\n.br\nIts end.\n\n\\&.x\n", Roff("\nOne\npara-graph.\n\n  a  table\n  \\\nIts\nend.\n\n.x\n"))
}
