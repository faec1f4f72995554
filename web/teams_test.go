package web

import (
	"encoding/json"
	"net/http"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/access"
	"github.com/ha/doozerd/store"
)

// Plain HTTP, undo, the page of locks and the tree of keys show a user only its own part of the tree, and write only there.
func TestTeamsStayApart(t *testing.T) {
	tr := newTree(t, 100, "/mine/a", "1", "/shared/a", "1", "/hidden/a", "hidden", "/etcd/kv/:mine:k", "1", "/etcd/kv/:hidden:k", "hidden")
	user := access.User{Name: "team", Rules: []access.Rule{{Path: "/mine", Read: true, Write: true}, {Path: "/shared", Read: true}}}
	token := []string{"Authorization", "Bearer " + user.NewToken(), "Content-Type", "application/json"}
	tr.set(access.UserPath(user.Name), string(user.Marshal()))
	tr.set(store.SessionDir+"S", "owner hidden\naddr hidden\n")
	for _, path := range []string{"/hidden/lock", "/shared/lock"} {
		tr.apply(store.Mutation{Op: store.Set, Path: path, Guard: store.Clobber, Session: "S"})
	}
	for _, path := range []string{"/mine/a", "/shared/a", "/hidden/a"} {
		tr.set(path, "2")
	}
	v := viewOf(t, Config{Node: tr, Writer: tr, RWSecret: "w", ROSecret: "r"})
	for url, visible := range map[string]string{
		filesRoute: "mine", filesRoute + "etcd/kv": ":mine:k", filesRoute + "?rev=5": "shared", "/_/held": "/shared/lock",
		"/_/undo?path=/&rev=5": "/mine/a", "/_/list?keys=1&dir=/etcd/kv": ":mine:*", "/_/find?keys=1&glob=/*/k": ":mine:k",
	} {
		body := get(v, url, token...).Body.String()
		contains(t, body, visible)
		containsNot(t, body, "hidden")
		assert.Equal(t, http.StatusUnauthorized, get(v, url).Code, url)
	}
	for _, method := range []string{"GET", "PUT", "DELETE"} { // the status must not tell whether the file exists
		for _, path := range []string{"hidden/a", "hidden/none", "none"} {
			assert.Equal(t, http.StatusForbidden, request(v, method, filesRoute+path, "", append(token, "If-Match", "*")...).Code, method, path)
		}
	}
	assert.Equal(t, http.StatusForbidden, request(v, "PUT", filesRoute+"shared/a", "", token...).Code)
	for _, step := range []struct {
		path   string
		status int
	}{{"/", http.StatusForbidden}, {"/shared", http.StatusForbidden}, {"/mine", http.StatusOK}} {
		var p undoPreview
		assert.Equal(t, nil, json.Unmarshal(get(v, "/_/undo?rev=5&path="+step.path, token...).Body.Bytes(), &p))
		edit, _ := json.Marshal(editRequest{Op: "undo", Path: step.path, From: 5, Plan: p.Plan})
		assert.Equal(t, step.status, request(v, "POST", "/_/edit", string(edit), token...).Code, step.path)
	}
	assert.Equal(t, http.StatusNoContent, request(v, "PUT", filesRoute+"mine/a", "3", token...).Code)
	tr.del(access.UserPath(user.Name))
	assert.Equal(t, http.StatusUnauthorized, request(v, "PUT", filesRoute+"mine/a", "4", token...).Code)
}

// The holder's session is hidden from a user that may only read the lock.
func TestReaderSeesLockAndItsUser(t *testing.T) {
	tr := newTree(t, 100, store.SessionDir+"S", "owner cron on h1\naddr hidden\nuser billing\n", store.SessionDir+"W", "owner hidden\nuser search\n")
	user := access.User{Name: "auditor", Rules: []access.Rule{{Path: "/lock", Read: true}}}
	token := []string{"Authorization", "Bearer " + user.NewToken()}
	tr.set(access.UserPath(user.Name), string(user.Marshal()))
	tr.apply(store.Mutation{Op: store.Set, Path: "/lock", Guard: store.Clobber, Body: []byte("cron on h1"), Session: "S"})
	tr.apply(store.Mutation{Op: store.Set, Path: "/lock.line/W", Guard: store.Clobber, Session: "W"})
	v := viewOf(t, Config{Node: tr, RWSecret: "w", ROSecret: "r"})
	var held holdings
	assert.Equal(t, nil, json.Unmarshal(get(v, "/_/held", token...).Body.Bytes(), &held))
	holder, line := &clientSession{ID: "S", Foreign: true, User: "billing"}, []*clientSession{{ID: "W", Foreign: true, User: "search"}}
	assert.Equal(t, []any{kindLock, holder, line}, []any{held.All[0].Kind, held.All[0].Holder, held.All[0].Line})
	var file fileView
	assert.Equal(t, nil, json.Unmarshal(get(v, "/_/file?path=/lock&sessions", token...).Body.Bytes(), &file))
	assert.Equal(t, bindings{Session: holder, Line: line, Waiting: 1}, file.bindings)
}
