package e2e

import (
	"fmt"
	"testing"

	"github.com/bmizerany/assert"
	"github.com/ha/doozerd/internal/test/e2e/browser"
	"github.com/ha/doozerd/internal/test/need"
)

// These tests check that the page never calls a write off while it can still happen.

// script runs statements in the page.
func (s *site) script(statements string) {
	s.t.Helper()
	eval[bool](s, "(() => {"+statements+"; return true})()")
}

// holdWrites collects the writes of the page in the list held. Each can be delivered to the node, and be answered.
func (s *site) holdWrites() {
	s.t.Helper()
	s.script(`const fetched = fetch;
		window.held = [];
		window.fetch = (...request) => !request[0].startsWith("/_/edit") ? fetched(...request) :
			new Promise((answer) => held.push({answer, deliver: () => fetched(...request)}))`)
}

func TestBrowserSaveCannotBeCancelled(t *testing.T) {
	s := newSite(t, Options{Flags: []string{"-web-edit"}}, browser.Options{})
	s.set("/a", "old")
	s.show("/a")
	s.holdWrites()
	s.must(s.page.Click(`[data-key="edit"]`))
	s.must(s.page.Type("textarea", "er"))
	s.must(s.page.Click(`[data-key="save"]`))
	s.says("#writes", "The write of /a is on its way")
	s.says(".edit .actions", "waiting for an answer") // the quorum is not missing
	assert.Equal(t, false, s.offers(`[data-key="cancel"]`))

	s.script(`held[0].answer(Response.json({error: "closed", mayHappen: true}, {status: 503}))`)
	s.says(".edit .problem", "Not confirmed: closed.")

	// The refusal of a second attempt says nothing about the first.
	s.must(s.page.Click(`[data-key="save"]`))
	s.wait(`held.length === 2`)
	s.script(`held[1].answer(new Response("", {status: 401}))`)
	s.says(".edit .problem", "This page is signed out.")
	s.says("#note", "The save is not confirmed.")
	s.says(`[data-key="cancel"]`, "Close")
	s.says("#writes", "may still happen")

	s.script(`held[0].deliver()`)
	s.says(".panel .body", "older")
	s.wait(`!document.querySelector("#writes p")`)
}

func TestBrowserDeletesAndUndosStayInSight(t *testing.T) {
	need.Slow(t)
	s := newSite(t, Options{Flags: []string{"-web-edit"}}, browser.Options{})
	s.set("/app/a", "1")
	for _, c := range []struct{ page, button, name, answer string }{
		{"/app/a", `[data-key="delete"]`, "The deletion of /app/a", `Promise.reject(new TypeError("no network"))`},
		{"/app", "#delete-dir", "The deletion of /app", `Response.json({message: "of a proxy"}, {status: 503})`},
		{"/app?history=1", `[data-key="undo"]`, "The undo of /app", `new Response("of a proxy", {status: 504})`},
	} {
		s.show(c.page)
		s.holdWrites()
		s.must(s.page.Click(c.button))
		s.says("dialog [autofocus]", "Keep")
		s.must(s.page.Click(`[data-key="confirm"]`))
		s.says("#writes", c.name+" is on its way")
		s.must(s.page.Click(c.button))
		s.says("dialog [autofocus]", "Close")
		s.must(s.page.Click("dialog [autofocus]"))
		s.script(`held[0].answer(` + c.answer + `)`)
		s.says("#writes", c.name+" is not confirmed")
		s.must(s.page.Click("#writes button"))
		s.wait(`!document.querySelector("#writes p")`)
	}
}

// A browser resends a request by itself if the connection breaks before the response.
func TestBrowserDoesNotDenyAResentWrite(t *testing.T) {
	need.Slow(t)
	s := newSite(t, Options{Flags: []string{"-web-edit"}}, browser.Options{})
	confirmTwice := func(want string) {
		t.Helper()
		s.holdWrites()
		s.must(s.page.Click(`[data-key="confirm"]`))
		s.wait(`held.length === 1`)
		s.script(`held[0].deliver().then(held[0].deliver).then(held[0].answer)`)
		s.wait(`document.querySelector("#note").textContent`)
		assert.Equal(t, want, eval[string](s, `document.querySelector("#note").textContent`))
		assert.Equal(t, "one", ask(t, s.conn, "GET path=/app/a").Value)
		s.page.Errors() // status 409
	}
	rev := s.set("/app/a", "one")
	s.set("/app/a", "two")
	s.show("/app/a")
	s.must(s.page.Click(`[data-key="tab-history"]`))
	s.must(s.page.Click(`[data-key^="revert"]`))
	confirmTwice("This change may already have been made. Check the file's history.")

	s.set("/app/a", "three")
	s.show(fmt.Sprint("/app?rev=", rev))
	s.must(s.page.Click("#undo-dir"))
	confirmTwice("These files have already been put back.")
}
