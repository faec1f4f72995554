package web

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/past"
)

func postUndo(v *View, path string, from int64, plan string) int {
	body := fmt.Sprintf(`{"op":"undo","path":%q,"from":%d,"plan":%q}`, path, from, plan)
	return request(v, "POST", "/_/edit", body, "Content-Type", "application/json").Code
}

func TestUndoWritesWhatItHasShown(t *testing.T) {
	tr := newTree(t, 100, "/c/changed", "old", "/c/deleted", "old", "/c/same", "old")
	v := viewOf(t, Config{Node: tr, Writer: tr})
	tr.set("/c/changed", "bad")
	tr.del("/c/deleted")
	tr.set("/c/deleted/below", "bad")
	tr.set("/other", "stays")
	p := getJSON[undoPreview](t, v, "/_/undo?path=/c&rev=3")
	assert.Equal(t, 3, len(p.Changes))
	assert.Equal(t, []string{"/c/changed", "bad", "old"}, []string{p.Changes[1].Path, p.Changes[1].Before.Text, p.Changes[1].After.Text})

	tr.set("/c/same", "meanwhile")
	before := tr.store.Snapshot().Rev()
	assert.Equal(t, http.StatusConflict, postUndo(v, "/c", 3, p.Plan))
	assert.Equal(t, before, tr.store.Snapshot().Rev())

	p = getJSON[undoPreview](t, v, "/_/undo?path=/c&rev=3")
	tr.set("/other", "does not matter")
	assert.Equal(t, http.StatusOK, postUndo(v, "/c", 3, p.Plan))
	for _, name := range []string{"changed", "deleted", "same"} {
		assert.Equal(t, "old", get(v, filesRoute+"c/"+name).Body.String())
	}
	assert.Equal(t, 0, len(getJSON[undoPreview](t, v, "/_/undo?path=/c&rev=3").Changes))
}

func TestUndoByTimeAndByKeyPrefix(t *testing.T) {
	tr := newTree(t, 2*MaxChanged)
	v := viewOf(t, Config{Node: tr, Writer: tr})
	start := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	for i, value := range []string{"good", "bad"} {
		tr.store.SetTime(start.Add(time.Duration(i) * time.Hour))
		for _, path := range []string{"/etcd/about/:a:k", "/etcd/kv/:a:k", "/etcd/kv/:b:k"} {
			tr.set(path, value)
		}
	}
	for path, want := range map[string]int{"/etcd/kv/:a:*": 1, "/etcd/kv/:a:k": 1, "/": 2} {
		assert.Equal(t, want, len(getJSON[undoPreview](t, v, "/_/undo?since=2026-01-01T00:30:00Z&path="+path).Changes), path)
	}
	for query, status := range map[string]int{
		"path=/&since=2020-01-01T00:00:00Z": 410, "path=/&rev=999": 410, "path=/": 400, "path=/&since=x": 400, "path=/ctl&rev=1": 400, "path=x&rev=1": 400,
	} {
		assert.Equal(t, status, get(v, "/_/undo?"+query).Code, query)
	}
	for i := range MaxChanged + 1 {
		tr.set(fmt.Sprint("/many/", i), "")
	}
	assert.Equal(t, http.StatusConflict, get(v, "/_/undo?path=/many&since=2026-01-01T00:30:00Z").Code)
}

// doozer undo warns of a rev inside a transaction, or fails. The page shows the state after the transaction.
func TestUndoCommandNamesTheEndOfATransaction(t *testing.T) {
	tr := newTree(t, 100, "/first", "")
	v := viewOf(t, Config{Node: tr})
	tr.transact("/c/a", "/c/b")
	tr.set("/c/b", "later")
	contains(t, getJSON[undoPreview](t, v, "/_/undo?path=/c&rev=2").Command, " undo /c 3")
	contains(t, getJSON[undoPreview](t, v, "/_/undo?path=/c/b&rev=2").Command, " undo /c/b 3")
}

func TestUndoCanKeepWhatHasChangedAgain(t *testing.T) {
	tr := newTree(t, 100, "/ctl/name", "test", "/app/limit", "old", "/app/password", "leaked")
	v := viewOf(t, Config{Node: tr, Writer: tr})
	setAll(tr, "deploy:1", "/app/limit=new", "/app/password=released")
	_, id := newestCommand(t, v, "/app")
	setAll(tr, "person:1", "/app/password=rotated")
	for _, want := range []int{http.StatusOK, http.StatusConflict} {
		p := getJSON[undoPreview](t, v, "/_/undo?path=/app&command="+id)
		status, _ := postEdit(t, v, fmt.Sprintf(`{"op":"undo","path":"/app","command":%q,"plan":%q,"keepLater":true}`, id, p.Plan))
		assert.Equal(t, want, status)
		assert.Equal(t, "old rotated", get(v, filesRoute+"app/limit").Body.String()+" "+get(v, filesRoute+"app/password").Body.String())
	}
}

func TestCommandThatIsTooLargeForThePageGetsItsRange(t *testing.T) {
	tr := newTree(t, 2*maxCommandFiles, "/ctl/name", "test")
	v := viewOf(t, Config{Node: tr})
	var want past.Tally
	for i := range maxCommandFiles + 1 {
		path := fmt.Sprint("/zones/", i)
		setAll(tr, "import:1", path+"=1")
		want.Add(path, tr.rev())
	}
	_, id := newestCommand(t, v, "/zones")
	setAll(tr, "person:1", "/zones/later=1")
	contains(t, get(v, "/_/undo?path=/zones&command="+id).Body.String(), fmt.Sprintln(" undo /zones", want.Range(v.config.ClusterID())))
}
