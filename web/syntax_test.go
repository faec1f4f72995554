package web

import (
	"net/http"
	"strings"
	"testing"

	"github.com/bmizerany/assert"
)

func TestSyntaxOfADraft(t *testing.T) {
	tr := newTree(t, 10)
	v := viewOf(t, Config{Node: tr, Writer: tr})
	for name, want := range map[string]string{"a.yml": `"line 3: `, "a.YAML": `"line 3: `, "a.toml": `"line 1: `, "a": "{}"} {
		contains(t, request(v, "POST", "/_/syntax?path=/"+name, "a:\n  b: 1\n c: 2\n").Body.String(), want)
	}
	const url = "/_/syntax?path=/a.yml"
	assert.Equal(t, http.StatusRequestEntityTooLarge, request(v, "POST", url, strings.Repeat("x", MaxShown+1)).Code)
	assert.Equal(t, http.StatusForbidden, request(viewOf(t, Config{Node: tr}), "POST", url, "").Code)
}
