package web

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/internal/test/manual"
	"github.com/ha/doozerd/store"
)

// open writes the file of a session.
func (tr *tree) open(id string, s ctl.Session) {
	tr.t.Helper()
	tr.set(store.SessionDir+id, string(s.Append(nil)))
}

// bind sets a file that is bound to a session.
func (tr *tree) bind(id, path string) {
	tr.t.Helper()
	tr.apply(store.Mutation{Op: store.Set, Path: path, Guard: store.Clobber, Session: id})
}

// end deletes a session with its files.
func (tr *tree) end(id string) {
	tr.t.Helper()
	t := store.Transaction{{Op: store.Del, Path: store.SessionDir + id, Guard: store.Clobber}}
	assert.Equal(tr.t, nil, tr.store.Apply(t.Append(nil)).Err)
}

// wantBindings compares what the page of a file shows with what its scripts load.
func wantBindings(t *testing.T, v *View, path string, want bindings) {
	t.Helper()
	assert.Equal(t, want, getJSON[fileView](t, v, "/_/file?sessions=1&path="+path).bindings)
	assert.Equal(t, want, bootOf(t, get(v, path).Body.String()).File.bindings)
}

func TestPageOfLock(t *testing.T) {
	tr := newTree(t, 100, "/plain", "x")
	v := viewOf(t, Config{Node: tr})
	since := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	tr.open("M", ctl.Session{Owner: "nightly on web1", Addr: "10.0.0.5:3306", Since: since, Marked: true})
	for _, id := range []string{"A", "Z"} {
		tr.open(id, ctl.Session{Owner: "waits " + id})
	}
	tr.bind("M", "/lock/a")
	tr.bind("M", "/service/web")
	tr.bind("Z", "/lock/a.line/Z")
	tr.bind("A", "/lock/a.line/A")

	holder := &clientSession{ID: "M", Owner: "nightly on web1", Addr: "10.0.0.5:3306", Since: since, Marked: true, Files: []string{"/lock/a", "/service/web"}}
	first, second := &clientSession{ID: "Z", Owner: "waits Z"}, &clientSession{ID: "A", Owner: "waits A"}
	wantBindings(t, v, "/lock/a", bindings{Session: holder, Line: []*clientSession{first, second}, Waiting: 2})
	wantBindings(t, v, "/service/web", bindings{Session: holder})
	wantBindings(t, v, "/ctl/session/M", bindings{Session: holder, EndsWithin: 12000})
	wantBindings(t, v, "/plain", bindings{})

	// Those who wait are still there when the holder is gone.
	tr.end("M")
	wantBindings(t, v, "/ctl/session/M", bindings{})
	wantBindings(t, v, "/lock/a", bindings{Line: []*clientSession{first, second}, Waiting: 2})
}

// A directory that only has the name of a line is not shown as one.
func TestOtherDirectoryIsNoLine(t *testing.T) {
	tr := newTree(t, 100, "/a", "", "/a.line/S", "")
	v := viewOf(t, Config{Node: tr})
	wantBindings(t, v, "/a", bindings{})
	tr.open("S", ctl.Session{})
	wantBindings(t, v, "/a", bindings{})
	tr.bind("S", "/a.line/entry")
	wantBindings(t, v, "/a", bindings{})
	tr.bind("S", "/a.line/S")
	wantBindings(t, v, "/a", bindings{Line: []*clientSession{{ID: "S"}}, Waiting: 1})
}

func TestLongLine(t *testing.T) {
	tr := newTree(t, 1000)
	for i := range MaxWaiting + 5 {
		id := fmt.Sprint("S", i)
		tr.open(id, ctl.Session{})
		tr.bind(id, "/lock.line/"+id)
	}
	b := bindingsAt(tr.store.Snapshot(), "/lock")
	assert.Equal(t, []any{MaxWaiting + 5, MaxWaiting, "S0", "S99"}, []any{b.Waiting, len(b.Line), b.Line[0].ID, b.Line[MaxWaiting-1].ID})
	manual.Section(t, "webview.md").States("waiters", manual.Number(MaxWaiting))
}

// A session's file may have anything in it if a client of an earlier release wrote it.
func TestOwnerCannotDisturbPage(t *testing.T) {
	tr := newTree(t, 100, "/ctl/session/S", "owner a\u202eb\x00\xff<b>\nsince never\n", "/ctl/session/T", "owner "+strings.Repeat("x", 5000))
	snap := tr.store.Snapshot()
	assert.Equal(t, &clientSession{ID: "S", Owner: "a�b��<b>"}, bindingsAt(snap, "/ctl/session/S").Session)
	assert.Equal(t, ctl.MaxSessionText, len(bindingsAt(snap, "/ctl/session/T").Session.Owner))
}

func TestRowsOfBoundFiles(t *testing.T) {
	tr := newTree(t, 100, "/d/plain", "")
	tr.open("S", ctl.Session{})
	v := viewOf(t, Config{Node: tr})
	page := openPageStream(t, v, 2)
	tr.bind("S", "/d/bound")
	for _, r := range nextFrame(t, page).Rows {
		assert.Equal(t, r.Name == "bound", r.Now.Bound == "S", r.Name)
	}
	rows := getJSON[listing](t, v, "/_/list?dir=/d&sessions=1").Rows
	assert.Equal(t, []string{"S", ""}, []string{rows[0].Bound, rows[1].Bound})
	rows = bootOf(t, get(v, "/d").Body.String()).Lists[0].Rows
	assert.Equal(t, []string{"S", ""}, []string{rows[0].Bound, rows[1].Bound})
	tr.end("S")
	for _, r := range nextFrame(t, page).Rows {
		assert.Equal(t, r.Name == "d", r.Now != nil, r.Name)
	}
}

// Scripts that do not ask for sessions get what the first release has sent.
func TestSessionsOnlyOnRequest(t *testing.T) {
	tr := newTree(t, 100)
	tr.open("S", ctl.Session{})
	tr.bind("S", "/d/f")
	v := viewOf(t, Config{Node: tr})
	for url, want := range map[string]string{
		"/_/file?path=/d/f":  `{"path":"/d/f","at":2,"rev":2,"size":0,"text":true}`,
		"/_/list?dir=/d":     `{"rev":2,"dir":"/d","count":1,"first":0,"rows":[{"n":"f","r":2}]}`,
		"/_/find?glob=/d/**": `{"rev":2,"glob":"/d/**","more":false,"files":[{"n":"/d/f","r":2}]}`,
	} {
		assert.Equal(t, want, get(v, url).Body.String())
	}
	event := next(t, openStream(t, v, "/events?rev=2"))
	assert.Equal(t, `{"rev":2,"op":"set","path":"/d/f","value":""}`, event.data)
}
