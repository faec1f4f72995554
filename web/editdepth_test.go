package web

import (
	"fmt"
	"strings"
	"testing"

	"github.com/bmizerany/assert"
)

// The decoder would take megabytes of stack, which no gate counts. A value is a string, and may be nested at will.
func TestDeeplyNestedEditIsRefused(t *testing.T) {
	deep := strings.Repeat("[", 9000) + strings.Repeat("]", 9000)
	decode := func(text string) string { return fmt.Sprint(new(editRequest).decode(strings.NewReader(text))) }
	assert.Equal(t, "it is nested more than 100 deep", decode(`{"op":"set","x":`+deep+`}`))
	assert.Equal(t, "<nil>", decode(`{"op":"set","value":"`+deep+`"}`))
}
