package web

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/secrets"
)

func TestSearchForWords(t *testing.T) {
	tr := newTree(t, 100, "/app/web/My_Config", "port 8080", "/app/web/other", "", "/app/web-old/x", "", "/db/master", "10.0.0.7", "/ctl/app", "")
	v := viewOf(t, Config{Node: tr})
	for _, c := range []struct{ text, options, want string }{
		{"my-config", "", "/app/web/My_Config"},
		{"CONFIG app", "", "/app/web/My_Config"},
		{"web", "", "/app/web /app/web-old"},
		{"app", "", "/app /ctl/app"},
		{"app other", "", "/app/web/other"},
		{"/WEB/", "", "/app/web/My_Config /app/web/other"},
		{"8080", "", ""},
		{"8080", "&values=1", "/app/web/My_Config"},
		{"app port", "&values=1", "/app/web/My_Config"},
		{"web old", "&rev=3", "/app/web-old"},
		{"db", "&rev=3", ""},
	} {
		var found []string
		for _, row := range getJSON[searchResult](t, v, "/_/find?text="+url.QueryEscape(c.text)+c.options).Files {
			found = append(found, row.Name)
		}
		assert.Equal(t, c.want, strings.Join(found, " "), c.text)
	}
}

func TestFind(t *testing.T) {
	tr := newTree(t, 10)
	for i := range MaxFound + 10 {
		tr.set(fmt.Sprintf("/many/%d", i), "x")
	}
	tr.set("/app/web/config", "c")
	v := viewOf(t, Config{Node: tr})
	f := getJSON[searchResult](t, v, "/_/find?glob=/**/config")
	assert.Equal(t, 1, len(f.Files))
	assert.Equal(t, "/app/web/config", f.Files[0].Name)
	f = getJSON[searchResult](t, v, "/_/find?glob=/many/*")
	assert.T(t, f.More)
	assert.Equal(t, MaxFound, len(f.Files))
	assert.Equal(t, http.StatusBadRequest, get(v, "/_/find?glob=[").Code)
}

func TestFindKeysWithAnyCharacters(t *testing.T) {
	v := viewOf(t, Config{Node: newTree(t, 10, "/etcd/kv/:k%C3%B6ln:a%20b%3A1", "", "/etcd/kv/:koeln", "")})
	for _, glob := range []string{"/köln/a b:**", "/**a b**", "/etcd/kv/:kö**"} {
		found := getJSON[searchResult](t, v, "/_/find?keys=1&glob="+url.QueryEscape(glob))
		assert.Equal(t, []any{glob, 1}, []any{found.Glob, len(found.Files)})
	}
}

func TestHitsInCtlCrowdOutNoOthers(t *testing.T) {
	tr := newTree(t, 10, "/web/app", "", "/ctl/name", "")
	for i := range MaxFound {
		tr.set(fmt.Sprintf("/ctl/node/%d/applied", i), "")
	}
	v := viewOf(t, Config{Node: tr})
	for _, search := range []string{"/_/find?text=app", "/_/find?glob=/**app**"} {
		found := getJSON[searchResult](t, v, search+"&ctllast=1")
		assert.Equal(t, []any{"/web/app", "/ctl/node/0/applied", true}, []any{found.Files[0].Name, found.Files[1].Name, found.More})
		assert.Equal(t, "/ctl/node/0/applied", getJSON[searchResult](t, v, search).Files[0].Name)
	}
}

func TestSearchInValuesShowsTheLineOfAHit(t *testing.T) {
	tr := newTree(t, 100, "/app/conf", "a = 1\nlog = /var/log/a.log\ncron = */5 * * * *\nurl = pg://u:hunter2@db/api?ssl=on\n",
		"/app/long", strings.Repeat("İ", 500)+" needle", "/app/password", "a\nhunter3", "/var/log/a.log", "")
	v := viewOf(t, Config{Node: tr})
	for _, c := range []struct{ text, paths, want string }{
		{"/var/log/a.log", "/var/log/a.log**", "/var/log/a.log:0:|/app/conf:2:log = /var/log/a.log"},
		{"*/5 * * * *", "/***/5 * * * ***", "/app/conf:3:cron = */5 * * * *"},
		{"api?ssl", "/**api?ssl**", "/app/conf:4:url = pg://u:" + secrets.Dots + "@db/api?ssl=on"},
		{"hunter", "", "/app/conf:4:url = pg://u:" + secrets.Dots + "@db/api?ssl=on|/app/password:0:"},
		{"/var/*/a.log", "/var/*/a.log", "/var/log/a.log:0:"},
		{"needle", "", "/app/long:0:…" + strings.Repeat("İ", hitContext-1) + " needle"},
	} {
		var found []string
		query := url.Values{"text": {c.text}, "paths": {c.paths}, "values": {"1"}, "keys": {"1"}}
		for _, row := range getJSON[searchResult](t, v, "/_/find?"+query.Encode()).Files {
			found = append(found, fmt.Sprintf("%s:%d:%s", row.Name, row.Line, row.Text))
		}
		assert.Equal(t, c.want, strings.Join(found, "|"), c.text)
	}
}
