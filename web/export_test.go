package web

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/store"
)

func TestExportOfADirectory(t *testing.T) {
	tr := newTree(t, 100, "/a/b", "<ü>", "/a/c/d", "1", store.SessionDir+"S", "owner job\n")
	tr.apply(store.Mutation{Op: store.Set, Path: "/a/lock", Guard: store.Clobber, Session: "S"})
	tr.set("/ab/binary", "\xff")
	v := viewOf(t, Config{Node: tr})
	for url, want := range map[string][2]string{
		"a?export":        {"5", `{"b":"<ü>","c":{"d":"1"}}`},
		"a/?export&rev=1": {"1", `{"b":"<ü>"}`},
		"?export&rev=4":   {"4", `{"a":{"b":"<ü>","c":{"d":"1"}}}`},
	} {
		w := get(v, filesRoute+url)
		assert.Equal(t, want, [2]string{w.Header().Get("Doozer-Tree-Rev"), strings.Join(strings.Fields(w.Body.String()), "")})
	}
	for dir, want := range map[string]int{"none": 404, "a/b": 409, "ab": 422, "ctl": 422} {
		assert.Equal(t, want, get(v, filesRoute+dir+"?export").Code, dir)
	}
	tag := get(v, "/_/files/a?export").Header().Get("ETag")
	assert.Equal(t, http.StatusNotModified, get(v, "/_/files/a?export", "If-None-Match", tag).Code)
	tr.set("/a/c/d", "2")
	assert.Equal(t, http.StatusOK, get(v, "/_/files/a?export", "If-None-Match", tag).Code)
}

func TestExportIsLimited(t *testing.T) {
	tr := newTree(t, 10, "/large/a", strings.Repeat("x", maxExportBytes-100))
	for i := range maxExportFiles {
		tr.set(fmt.Sprint("/many/", i), "")
	}
	v := viewOf(t, Config{Node: tr})
	for _, dir := range []string{"large", "many"} {
		assert.Equal(t, http.StatusOK, get(v, filesRoute+dir+"?export").Code)
		tr.set("/"+dir+"/more", strings.Repeat("x", 100))
		w := get(v, filesRoute+dir+"?export")
		assert.Equal(t, http.StatusUnprocessableEntity, w.Code)
		contains(t, w.Body.String(), "the limit")
	}
}

func TestExportLimitCountsEscapes(t *testing.T) {
	for text, written := range map[string]int{"\x00": 6, "\u2028": 6, `"`: 2, "\n": 2, "ü<": 3} {
		fits := strings.Repeat(text, (maxExportBytes-100)/written)
		v := viewOf(t, Config{Node: newTree(t, 10, "/a/f", fits, "/b/f", fits+strings.Repeat(text, 50))})
		w := get(v, filesRoute+"a?export")
		assert.T(t, w.Code == http.StatusOK && w.Body.Len() <= maxExportBytes, text)
		assert.Equal(t, http.StatusUnprocessableEntity, get(v, filesRoute+"b?export").Code, text)
	}
}

func TestLargeDownloadSuggestsOnlyACommandThatKnowsTheRev(t *testing.T) {
	tr := newTree(t, 10, "/large/a", strings.Repeat("x", maxExportBytes))
	v := viewOf(t, Config{Node: tr})
	old := tr.store.Snapshot()
	contains(t, get(v, filesRoute+"large?export&download").Body.String(), " export -json /large\n")
	contains(t, get(v, filesRoute+"large?export&download&rev=1").Body.String(), " export -json -r 1 /large\n")
	for v.history.HasFiles(old.Rev()) {
		tr.set("/other", "")
	}
	contains(t, v.tooLargeToDownload(old, "/large", true).Error(), "download its subdirectories")
}
