package web

import (
	"net/http"
	"strings"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/clusterstatus"
)

func TestWaitingNodeNamesTheMissingHostsOnlyToReaders(t *testing.T) {
	members := statusFunc(func() *clusterstatus.Status {
		return &clusterstatus.Status{Problems: []clusterstatus.Problem{{Text: "no quorum", Urgent: true, Steps: []clusterstatus.Step{{Text: "start db2"}}}}}
	})
	open := viewOf(t, Config{Node: newTree(t, 10), Members: members})
	closed := viewOf(t, Config{Node: newTree(t, 10), Members: members, RWSecret: "w", ROSecret: "r"})
	session := signIn(t, closed, "r")
	for _, c := range []struct {
		view    *View
		cookie  string
		isNamed bool
	}{{open, "", true}, {closed, "", false}, {closed, session, true}, {closed, session + "; doozer-8000-signout=1", false}} {
		page := get(c.view.Waiting(), "/app", "Accept", "text/html", "Cookie", c.cookie)
		assert.Equal(t, []any{http.StatusServiceUnavailable, "2"}, []any{page.Code, page.Header().Get("Refresh")})
		assert.Equal(t, c.isNamed, strings.Contains(page.Body.String(), "Start db2."), c.cookie)
	}
	foreign := get(open.Waiting(), "/app", "Accept", "text/html", "Host", "other.example")
	assert.Equal(t, http.StatusMisdirectedRequest, foreign.Code)
}

// Some health checks ask for HTML.
func TestWaitingNodeAnswersProgramsWithoutAPage(t *testing.T) {
	waiting := viewOf(t, Config{Node: newTree(t, 10)}).Waiting()
	assert.Equal(t, "ok\n", get(waiting, "/livez", "Accept", "text/html").Body.String())
	for _, url := range []string{"/readyz", "/metrics", "/events", "/_/files/a"} {
		w := get(waiting, url, "Accept", "text/html")
		assert.Equal(t, []any{http.StatusServiceUnavailable, lookingForCluster + "\n"}, []any{w.Code, w.Body.String()})
	}
	assert.Equal(t, http.StatusServiceUnavailable, request(waiting, "PUT", "/_/files/a", "1").Code)
}
