package web

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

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

func TestDraftBeyondALimitIsNotChecked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tr := newTree(t, 10)
		v := viewOf(t, Config{Node: tr, Writer: tr, Memory: 256 << 20})
		refuses := func(draft, why string) {
			w := request(v, "POST", "/_/syntax?path=/a.yml", draft)
			assert.Equal(t, http.StatusUnprocessableEntity, w.Code)
			contains(t, w.Body.String(), why)
		}
		refuses("%TAG ! "+strings.Repeat("a", 1000)+"\n---\n", "%TAG")
		refuses(strings.Repeat("a", MaxShown), "memory")
		other, _ := v.parsing.Enter(t.Context(), MaxShown)
		defer other.Release()
		refuses("a: 1", "seconds")
	})
}

func TestSmallNodeChecksOrdinaryYAML(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // the fake clock keeps a busy machine from reaching syntaxTimeout
		tr := newTree(t, 10)
		v := viewOf(t, Config{Node: tr, Writer: tr, Memory: 192 << 20})
		services := strings.Repeat("- host: application.internal.example\n  port: 8080\n  tags: [production, europe]\n", 600)
		draft := services + "  certificate: " + strings.Repeat("A", 3000) + "\n port: 1\n"
		contains(t, request(v, "POST", "/_/syntax?path=/a.yml", draft).Body.String(), `"mistake":"line 1802: `)
	})
}
