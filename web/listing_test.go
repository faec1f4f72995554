package web

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/bmizerany/assert"
)

func TestListing(t *testing.T) {
	const files = 2*MaxRows + 50
	tr := newTree(t, 10)
	for i := range files {
		tr.set(fmt.Sprintf("/big/%06d", i), "x")
	}
	v := viewOf(t, Config{Node: tr})
	assert.Equal(t, 1, len(bootOf(t, get(v, "/").Body.String()).Lists)) // /big is too large to be open
	seen := 0
	for first := 0; first < files; first += MaxRows {
		l := getJSON[listing](t, v, fmt.Sprintf("/_/list?dir=/big&first=%d", first))
		assert.Equal(t, files, l.Count)
		assert.Equal(t, fmt.Sprintf("%06d", first), l.Rows[0].Name)
		seen += len(l.Rows)
	}
	assert.Equal(t, files, seen)
	assert.Equal(t, 300-MaxRows/2, getJSON[listing](t, v, "/_/list?dir=/big&near=000300").First)
	assert.Equal(t, 0, getJSON[listing](t, v, "/_/list?dir=/big&near=0").First)
	assert.Equal(t, 0, getJSON[listing](t, v, "/_/list?dir=/none&near=0").Count)
	assert.Equal(t, 0, len(getJSON[listing](t, v, "/_/list?dir=/big&first=2000000000").Rows))
	assert.Equal(t, 0, getJSON[listing](t, v, "/_/list?dir=/none").Count)
	assert.Equal(t, 0, getJSON[listing](t, v, "/_/list?dir=/big/000001").Count)
	for _, bad := range []string{"dir=/big&first=-1", "dir=/big&first=x", "dir=/big&first=99999999999", "dir=", "dir=x", "dir=/a%3Bb"} {
		assert.Equal(t, http.StatusBadRequest, get(v, "/_/list?"+bad).Code)
	}
}

func TestOldRevs(t *testing.T) {
	tr := newTree(t, 3, "/a", "1", "/b", "2", "/a", "3")
	v := viewOf(t, Config{Node: tr})
	assert.Equal(t, 1, getJSON[listing](t, v, "/_/list?dir=/&rev=1").Count)
	assert.Equal(t, "1", getJSON[fileView](t, v, "/_/file?path=/a&rev=2").Text)
	assert.Equal(t, "3", getJSON[fileView](t, v, "/_/file?path=/a").Text)
	assert.Equal(t, "1", get(v, "/_/raw?path=/a&rev=2").Body.String())
	assert.Equal(t, 1, len(getJSON[searchResult](t, v, "/_/find?glob=/**&rev=1").Files))
	assert.Equal(t, eventView{Rev: 2, Path: "/b"}, getJSON[eventView](t, v, "/_/event?rev=2"))

	tr.del("/b")
	assert.Equal(t, eventView{Rev: 4, Path: "/b", Del: true}, getJSON[eventView](t, v, "/_/event?rev=4"))
	assert.Equal(t, int64(2), v.history.oldestRev())
	live := getJSON[listing](t, v, "/_/list?dir=/&rev=1&live=1") // a live page gets another rev rather than an error
	assert.Equal(t, int64(4), live.Rev)
	for _, gone := range []string{"1", "99", "x", "-1"} {
		for _, url := range []string{"/_/list?dir=/", "/_/file?path=/a", "/_/raw?path=/a", "/_/history?path=/a", "/_/find?glob=/**", "/_/event?"} {
			assert.Equal(t, http.StatusGone, get(v, url+"&rev="+gone).Code, url, gone)
		}
	}
}

func TestOldestRev(t *testing.T) {
	tr := newTree(t, 7)
	p := historyOf(tr.store)
	assert.Equal(t, int64(1), p.oldestRev())
	for i := range 30 {
		tr.set("/a", "x")
		assert.Equal(t, max(1, int64(i+1)-6), p.oldestRev())
	}
}

// The recovery from a lost majority begins with a rev that has no event.
func TestRevWithoutEvent(t *testing.T) {
	tr := newTree(t, 10, "/a", "1")
	v := viewOf(t, Config{Node: tr})
	tr.store.Jump(nil)
	assert.Equal(t, http.StatusGone, get(v, fmt.Sprint("/_/event?rev=", tr.store.Snapshot().Rev())).Code)
}
