package web

import (
	"net/http"
	"slices"
	"testing"

	"github.com/bmizerany/assert"
)

func TestConflictIsDefiniteOnlyIfTheHistoryRulesOutAnEarlierCopy(t *testing.T) {
	const (
		mine   = `{"op":"set","path":"/a","rev":1,"value":"mine"}`
		del    = `{"op":"del","path":"/a","rev":1}`
		theirs = `{"op":"set","path":"/a","rev":-1,"value":"theirs"}`
	)
	fillHistory := slices.Repeat([]string{`{"op":"set","path":"/other","rev":-1}`}, 30)
	for name, c := range map[string]struct {
		earlier   []string
		request   string
		mayHappen bool
	}{
		"conflict":                {[]string{theirs}, mine, false},
		"resent conflict":         {[]string{theirs, mine}, mine, false},
		"conflict in an old file": {slices.Concat(fillHistory, []string{theirs}), mine, false},
		"applied":                 {[]string{mine}, mine, true},
		"applied and overwritten": {[]string{mine, theirs}, mine, true},
		"applied and forgotten":   {slices.Concat([]string{mine}, fillHistory, []string{theirs}), mine, true},
		"deleted and recreated":   {[]string{del, theirs}, del, true},
	} {
		tr := newTree(t, 10, "/a", "old")
		first, second := viewOf(t, Config{Node: tr, Writer: tr}), viewOf(t, Config{Node: tr, Writer: tr})
		for _, request := range c.earlier {
			postEdit(t, first, request)
		}
		status, a := postEdit(t, second, c.request)
		assert.Equal(t, http.StatusConflict, status, name)
		assert.Equal(t, c.mayHappen, a.MayHappen, name)
	}
}
