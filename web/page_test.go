package web

import (
	"encoding/json"
	"fmt"
	"html"
	"mime"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/bmizerany/assert"
)

// bootOf returns the data with which the scripts of a page start.
func bootOf(t *testing.T, page string) (b boot) {
	t.Helper()
	_, data, found := strings.Cut(page, `id="boot">`)
	assert.T(t, found, page)
	data, _, _ = strings.Cut(data, "</script>")
	assert.Equal(t, nil, json.Unmarshal([]byte(data), &b))
	return b
}

func TestPageContainsItsData(t *testing.T) {
	tr := newTree(t, 10, "/a/b/c", "hello, world", "/a/empty", "")
	v := viewOf(t, Config{
		Node: tr, Name: "test", Addr: "10.0.0.1:8046", Version: "1.2", RWSecret: "w",
		ClusterID: func() string { return "cluster" },
	})
	w := get(v, "/", "Authorization", "bearer w")
	assert.Equal(t, http.StatusOK, w.Code)
	b := bootOf(t, w.Body.String())
	b.Lists, b.Path = nil, ""
	assert.Equal(t, boot{
		ClusterID: "cluster", Name: "test", Node: nodeID, Addr: "10.0.0.1:8046", Version: "1.2", CommandPrefix: "doozer -a '10.0.0.1:8046'", MaxValue: DefaultMaxValue,
		SignoutCookie: "doozer-8000-signout=; Path=/; Max-Age=604800; SameSite=Lax",

		QueueSuffix: ".line", Rev: 2, Oldest: 1, reader: reader{MayWrite: true, Who: "admin", Rights: "the administrator's secret"},
	}, b)
	v = viewOf(t, Config{Node: tr})
	b = bootOf(t, get(v, "/").Body.String())
	assert.Equal(t, "/", b.Path)
	assert.Equal(t, int64(2), b.Rev)
	assert.Equal(t, nodeID, b.ClusterID)
	assert.Equal(t, false, b.Edit)
	var dirs []string
	for _, l := range b.Lists {
		dirs = append(dirs, fmt.Sprint(l.Dir, l.Rev, l.Count, len(l.Rows)))
	}
	assert.Equal(t, []string{"/2 1 1", "/a2 2 2", "/a/b2 1 1"}, dirs)
	assert.Equal(t, "hello, world", b.Lists[2].Rows[0].Text)

	b = bootOf(t, get(v, "/a/b/c").Body.String())
	assert.Equal(t, "/a/b/c", b.File.Path)
	assert.Equal(t, "hello, world", b.File.Text)
	assert.Equal(t, "/a/b", b.Lists[0].Dir)
}

// Browsers resolve /a/.., and /events has another meaning here. Such paths are given as a
// parameter.
func TestPathAsParameter(t *testing.T) {
	tr := newTree(t, 10)
	for _, p := range []string{"/a/../b", "/./x", "/events", "/metrics"} {
		tr.set(p, "value of "+p)
		b := bootOf(t, get(viewOf(t, Config{Node: tr}), "/?path="+url.QueryEscape(p)).Body.String())
		assert.Equal(t, p, b.Path)
		assert.Equal(t, "value of "+p, b.File.Text)
	}
}

// Every path has a page, whatever its characters mean in a URL, and the requests of the page find it, too.
func TestNamesInURLs(t *testing.T) {
	tr := newTree(t, 100)
	v := viewOf(t, Config{Node: tr, Writer: tr})
	for _, p := range []string{
		"/_/x", "/_/cluster", "/_/a%2Fb", "/n/my_app.yml", "/n/10.0.0.1:8080", "/n/a%20b", "/n/%2e%2e", "/n/100%", "/n/%", "/n/a+b", "/n/~a=b,c@d",
	} {
		status, _ := postEdit(t, v, fmt.Sprintf(`{"op":"set","path":%q,"rev":0,"value":"value of %s"}`, p, p))
		assert.Equal(t, http.StatusOK, status, p)
		hasPage := func(url string) {
			t.Helper()
			b := bootOf(t, get(v, url).Body.String())
			assert.Equal(t, p, b.Path, url)
			assert.Equal(t, "value of "+p, b.File.Text, url)
		}
		hasPage(plainLink(t, v, parent(p), base(p)))
		if !strings.HasPrefix(p, "/_/") {
			hasPage((&url.URL{Path: p}).EscapedPath())
		}
		arg := url.QueryEscape(p)
		hasPage("/?path=" + arg)
		assert.Equal(t, "value of "+p, getJSON[fileView](t, v, "/_/file?path="+arg).Text)
		assert.Equal(t, p, getJSON[searchResult](t, v, "/_/find?glob="+arg).Files[0].Name)
		assert.Equal(t, 1, len(getJSON[fileHistory](t, v, "/_/history?path="+arg).Versions))
		w := get(v, "/_/raw?path="+arg)
		assert.Equal(t, "value of "+p, w.Body.String())
		_, header, err := mime.ParseMediaType(w.Header().Get("Content-Disposition"))
		assert.Equal(t, nil, err)
		assert.Equal(t, base(p), header["filename"])
		event := next(t, openStream(t, v, "/events?rev=1&glob="+arg))
		contains(t, event.data, fmt.Sprintf(`"path":%q`, p))
	}
}

// plainLink returns the link to an entry in the page of a directory, as a browser without JavaScript reads it.
func plainLink(t *testing.T, v *View, dir, name string) string {
	t.Helper()
	page := get(v, "/?path="+url.QueryEscape(dir)).Body.String()
	for _, link := range regexp.MustCompile(`<a href="([^"]*)">([^<]*)</a>`).FindAllStringSubmatch(page, -1) {
		if html.UnescapeString(link[2]) == name {
			return "/" + strings.TrimPrefix(html.UnescapeString(link[1]), "./")
		}
	}
	t.Fatalf("no link to %s in:\n%s", name, page)
	return ""
}

// A path in the tree is no request for a page of the WebView itself, and the other way round.
func TestReservedURLs(t *testing.T) {
	tr := newTree(t, 10)
	tr.set("/_/cluster", "a file")
	v := viewOf(t, Config{Node: tr})
	assert.Equal(t, "", bootOf(t, get(v, "/_/cluster").Body.String()).Path)
	for _, url := range []string{"/_%2Fcluster", "/?path=/_/cluster"} {
		assert.Equal(t, "/_/cluster", bootOf(t, get(v, url).Body.String()).Path, url)
	}
}

func TestPageStatus(t *testing.T) {
	v := viewOf(t, Config{Node: newTree(t, 2, "/a", "1")})
	for url, want := range map[string]int{
		"/": 200, "/a": 200, "/a/": 200, "/none": 404, "/b;ad": 404, "/a%20b": 404, "/?path=x": 404, "/?path=/100%": 404, "/a?x=100%": 200, "/?rev=1": 200, "/?rev=9": 410, "/?rev=x": 410,
		"/_/none": 404, "/_/cluster": 200,
	} {
		assert.Equal(t, want, get(v, url).Code, url)
	}
	assert.NotEqual(t, "", bootOf(t, get(v, "/b;ad").Body.String()).Bad)
}

// An old link to a file shows what is there now. If a path has a mistake in it, the page shows what is near it.
func TestPageOfWrongLink(t *testing.T) {
	v := viewOf(t, Config{Node: newTree(t, 10, "/app/web/config", "1")})
	b := bootOf(t, get(v, "/app/web/config?rev=9").Body.String())
	assert.T(t, b.Gone)
	assert.Equal(t, "1", b.File.Text)
	for path, want := range map[string]string{"/app/web/confg": "/app/web", "/app/wbe/config": "/app", "/ap/web/config": "/", "/app/web/config/x": "/app/web"} {
		b := bootOf(t, get(v, path).Body.String())
		assert.Equal(t, path, b.File.Path)
		assert.Equal(t, want, b.Lists[0].Dir)
	}
}

func TestPageOfEmptyTree(t *testing.T) {
	b := bootOf(t, get(viewOf(t, Config{Node: newTree(t, 10)}), "/").Body.String())
	assert.Equal(t, int64(0), b.Rev)
	assert.Equal(t, 0, b.Lists[0].Count)
}

func TestStoredValuesAreEscaped(t *testing.T) {
	tr := newTree(t, 10, "/x", `</script><script>alert("1")</script><!--`)
	v := viewOf(t, Config{Node: tr, Name: "<b>", Addr: "<i>", Version: "<u>"})
	for _, url := range []string{"/", "/x", "/?path=</script><script>alert(1)", "/?rev=</script><script>alert(1)"} {
		page := get(v, url).Body.String()
		for _, bad := range []string{"<script>alert", "<b>", "<i>", "<u>", "<!--"} {
			containsNot(t, page, bad)
		}
	}
	assert.Equal(t, `</script><script>alert("1")</script><!--`, bootOf(t, get(v, "/x").Body.String()).File.Text)
}

func TestPlainPageLinks(t *testing.T) {
	contains(t, get(viewOf(t, Config{Node: newTree(t, 10, "/..", "x")}), "/").Body.String(), `<a href="./?path=/..">..</a> x`)
}
