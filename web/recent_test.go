package web

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/bmizerany/assert"
)

var midnight = time.Date(2026, 1, 2, 0, 0, 0, 0, time.UTC)

// setAt sets a file at a number of seconds after midnight.
func (tr *tree) setAt(seconds int, path string) {
	tr.t.Helper()
	tr.store.SetTime(midnight.Add(time.Duration(seconds) * time.Second))
	tr.set(path, fmt.Sprint(seconds))
}

// A night: somebody changes a few files, and the members write into /ctl all the time.
func night(t *testing.T) (*tree, *View) {
	tr := newTree(t, 50)
	for s := range 10000 {
		if s%1000 == 0 {
			tr.setAt(s, fmt.Sprintf("/%c/file", "abctz"[s/1000%5]))
		}
		tr.setAt(s, "/ctl/node/A/applied")
	}
	return tr, viewOf(t, Config{Node: tr, Writer: tr})
}

// summary returns the times and the paths of changes.
func summary(c recentChanges) string {
	var words []string
	for _, e := range c.Changes {
		at, _ := time.Parse(time.RFC3339, e.Time)
		words = append(words, fmt.Sprint(at.Sub(midnight).Seconds(), e.Path))
	}
	return strings.Join(words, " ")
}

func TestRecentChanges(t *testing.T) {
	tr, v := night(t)
	for query, want := range map[string]string{
		"":                                       "9000/z/file 8000/t/file 7000/c/file 6000/b/file 5000/a/file 4000/z/file 3000/t/file 2000/c/file 1000/b/file 0/a/file",
		"?dir=/a":                                "5000/a/file 0/a/file",
		"?rev=2002":                              "1000/b/file 0/a/file",
		"?at=2026-01-02T00:40:00Z":               "2000/c/file 1000/b/file 0/a/file",
		"?at=2026-01-02T02:00:00%2B01:00&dir=/b": "1000/b/file",
		"?at=2025-01-02T00:40:00Z":               "",
	} {
		assert.Equal(t, want, summary(getJSON[recentChanges](t, v, "/_/recent"+query)), query)
	}
	found := getJSON[recentChanges](t, v, "/_/recent?at=2026-01-02T00:40:00Z")
	assert.Equal(t, found.Changes[0].Rev, found.Rev)
	assert.Equal(t, MaxRecent, len(getJSON[recentChanges](t, v, "/_/recent?dir=/ctl").Changes))
	for _, bad := range []string{"?rev=x", "?at=yesterday", "?dir=a", "?dir=/a/**"} {
		assert.Equal(t, 400, get(v, "/_/recent"+bad).Code, bad)
	}

	// A further change is added to those that are remembered. What has left the store is forgotten.
	before := summary(getJSON[recentChanges](t, v, "/_/recent"))
	tr.setAt(10000, "/new")
	assert.Equal(t, "10000/new "+before, summary(getJSON[recentChanges](t, v, "/_/recent")))
	assert.Equal(t, "/new", bootOf(t, get(v, "/").Body.String()).Last.Path)

	// The files outside /ctl can be seen as they were, too, and come back.
	rev := fmt.Sprint(found.Rev)
	assert.Equal(t, "2000", getJSON[fileView](t, v, "/_/file?path=/c/file&rev="+rev).Text)
	assert.Equal(t, "/c/file", getJSON[eventView](t, v, "/_/event?rev="+rev).Path)
	assert.Equal(t, 410, get(v, fmt.Sprint("/_/event?rev=", found.Rev+1)).Code)
	assert.Equal(t, 410, get(v, "/_/file?path=/ctl/node/A/applied&rev="+rev).Code)
	assert.Equal(t, 410, get(v, "/_/find?glob=/ctl/**&rev="+rev).Code)
	assert.Equal(t, 3, len(getJSON[searchResult](t, v, "/_/find?glob=/**&rev="+rev).Files))
	versions := getJSON[fileHistory](t, v, "/_/history?path=/c/file&time=1").Versions
	assert.Equal(t, []string{"2026-01-02T01:56:40.000Z", "2026-01-02T00:33:20.000Z"}, []string{versions[0].Time, versions[1].Time})
	status, _ := postEdit(t, v, fmt.Sprintf(`{"op":"set","path":"/c/file","rev":%d,"from":%s}`, versions[0].Rev, rev))
	assert.Equal(t, 200, status)
	body, _, _ := tr.store.Snapshot().Get("/c/file")
	assert.Equal(t, "2000", string(body))
}

// Scripts that do not ask for times get what the first release has sent.
func TestTimesOnlyOnRequest(t *testing.T) {
	tr := newTree(t, 100)
	tr.setAt(1, "/a")
	v := viewOf(t, Config{Node: tr})
	const at = `,"time":"2026-01-02T00:00:01.000Z"`
	for url, want := range map[string]string{
		"/_/event?rev=1":     `{"rev":1,"path":"/a"%s}`,
		"/_/file?path=/a":    `{"path":"/a","at":1,"rev":1,"size":1,"text":true,"t":"1"%s}`,
		"/_/history?path=/a": `{"path":"/a","at":1,"oldest":1,"more":false,"versions":[{"rev":1,"size":1,"t":"1"%s}]}`,
	} {
		assert.Equal(t, fmt.Sprintf(want, ""), get(v, url).Body.String())
		assert.Equal(t, fmt.Sprintf(want, at), get(v, url+"&time=1").Body.String())
	}
	assert.Equal(t, `{"rev":1,"op":"set","path":"/a","value":"1"}`, next(t, openStream(t, v, "/events?rev=1")).data)
	assert.Equal(t, `{"rev":1,"op":"set","path":"/a","value":"1"`+at+`}`, next(t, openStream(t, v, "/events?rev=1&time=1")).data)
}
