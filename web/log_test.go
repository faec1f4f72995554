package web

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/bmizerany/assert"
)

func TestUndoOfOneCommandLeavesTheOthers(t *testing.T) {
	tr := newTree(t, 100, "/ctl/name", "test", "/c/a", "good", "/c/b", "good")
	v := viewOf(t, Config{Node: tr, Writer: tr})
	tr.set("/c/a", "bad")
	tr.del("/c/b")
	tr.set("/c/b", "later")
	tr.set("/c/new", "stays")
	commands := getJSON[logPage](t, v, "/_/log?dir=/c").Commands
	assert.Equal(t, commandView{First: 4, Last: 5, Changed: 1, Deleted: 1, Paths: []string{"/c/a", "/c/b"}, Dir: "/c"}, commands[1])
	changes := getJSON[commandChanges](t, v, "/_/command?dir=/c&command=4-5").Changes
	assert.Equal(t, []diffLine{{Kind: "-", Text: "good"}, {Kind: "+", Text: "bad"}}, changes[0].Diff)

	p := getJSON[undoPreview](t, v, "/_/undo?path=/c&command=4-5")
	assert.Equal(t, []any{2, 1, true}, []any{p.Files, p.Later, p.Changes[1].Later})
	body := fmt.Sprintf(`{"op":"undo","path":"/c","command":"4-5","plan":%q}`, p.Plan)
	assert.Equal(t, http.StatusOK, request(v, "POST", "/_/edit", body, "Content-Type", "application/json").Code)
	for name, want := range map[string]string{"a": "good", "b": "good", "new": "stays"} {
		assert.Equal(t, want, get(v, filesRoute+"c/"+name).Body.String())
	}
	for query, status := range map[string]int{
		"log?dir=x": 400, "log?dir=/&before=x": 400, "log?dir=/&since=1": 400,
		"command?dir=/c&command=4-3": 400, "command?dir=/c&command=98-99": 410, "command?dir=/other&command=4-5": 410,
	} {
		assert.Equal(t, status, get(v, "/_/"+query).Code, query)
	}
}

func TestDiffMasksOnlySecrets(t *testing.T) {
	const key = "-----BEGIN PRIVATE KEY-----\nhunter\n-----END PRIVATE KEY-----\n"
	zone := strings.Repeat("host\n", 2000)
	var shown []string
	for _, l := range diffOf([]byte("password=a\n"+zone+"port=1\n"), []byte("password=b\n"+zone+"port=2\n"+key), false) {
		if l.Redacted != "" {
			l.Text = l.Redacted
		}
		if l.Kind != " " {
			shown = append(shown, l.Kind+l.Text)
		}
	}
	assert.Equal(t, []string{
		"-password=" + dots, "+password=" + dots, "…1994 equal lines", "-port=1", "+port=2",
		"+-----BEGIN PRIVATE KEY-----", "+" + dots, "+-----END PRIVATE KEY-----",
	}, shown)
	assert.Equal(t, []diffLine{{"+", "hunter", dots}}, diffOf(nil, []byte("hunter"), true))
}
