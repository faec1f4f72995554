package secret_test

import (
	"strings"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/cmd/internal/secret"
)

func TestMistake(t *testing.T) {
	for _, text := range []string{"", "x", `"`, `a"b'c`, "a b", "a\nb"} {
		assert.Equal(t, "", secret.Mistake(text), text)
	}
	for text, want := range map[string]string{
		"x\n": "line feed", "x\r": "carriage return", "x\r\n": "carriage return", `"x"`: "quotes", "'x'": "quotes", " x": "space", "x ": "space",
	} {
		assert.T(t, strings.Contains(secret.Mistake(text), want), text)
	}
}
