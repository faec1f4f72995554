package web

import (
	"net/http"
	"path"
	"strings"

	"github.com/ha/doozerd/internal/access"
	"github.com/ha/doozerd/internal/foreign"
)

// A syntaxAnswer has the first mistake in a text, which begins with "line N: ".
type syntaxAnswer struct {
	Mistake string `json:"mistake,omitempty"`
}

// checkSyntax checks the draft of a file for the editor, by the extension of its path. It changes nothing.
func (v *View) checkSyntax(w http.ResponseWriter, r *http.Request) {
	p := r.URL.Query().Get("path")
	if v.config.Writer == nil || !v.rights.MayWrite(p) {
		http.Error(w, denial(v.caller, access.ToWrite), http.StatusForbidden)
		return
	}
	pass, _, err := v.largeEdits.EnterHTTP(w, r, MaxShown)
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	defer pass.Release()
	text, ok := readValue(w, r, MaxShown)
	if !ok {
		return
	}
	parsing, err := v.parsing.Enter(r.Context(), MaxShown)
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	defer parsing.Release()
	format, _ := foreign.ParseFormat(strings.TrimPrefix(path.Ext(p), ".")) // an unknown format has no mistakes
	var answer syntaxAnswer
	if err := foreign.CheckSyntax(format, text); err != nil {
		answer.Mistake = err.Error()
	}
	parsing.Release() // before a slow client gets its answer
	sendJSON(w, r, http.StatusOK, answer)
}
