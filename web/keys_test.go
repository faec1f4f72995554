package web

import (
	"fmt"
	"net/http"
	"net/url"
	"testing"

	"github.com/bmizerany/assert"
)

func newKeys(t *testing.T) *View {
	tr := newTree(t, 100, "/etcd/about/:service:pg:leader", "1 2 0", "/service/file", "")
	for _, name := range []string{":service:", ":service:pg:leader", ":service:pg:members:a", ":service:pg:members:b", ":service:pg-2", ":service::x", "plain", "a:b"} {
		tr.set("/etcd/kv/"+name, "v")
	}
	return viewOf(t, Config{Node: tr})
}

func rowNames(rows []*row) (names []string) {
	for _, r := range rows {
		if r.Dir {
			names = append(names, fmt.Sprint(r.Name, " ", r.Count))
		} else {
			names = append(names, r.Name)
		}
	}
	return names
}

func TestKeysFormATree(t *testing.T) {
	v := newKeys(t)
	for dir, want := range map[string][]string{
		"/etcd/kv":                       {":service:", ":service:* 5", "a:* 1", "plain"},
		"/etcd/kv/:service:*":            {":x", "pg-2", "pg:* 3"},
		"/etcd/kv/:service:pg:*":         {"leader", "members:* 2"},
		"/etcd/kv/:service:pg:members:*": {"a", "b"},
		"/etcd/kv/:none:*":               nil,
	} {
		l := getJSON[listing](t, v, "/_/list?keys=1&dir="+url.QueryEscape(dir))
		assert.Equal(t, want, rowNames(l.Rows), dir)
		assert.Equal(t, len(want), l.Count)
		assert.Equal(t, http.StatusOK, get(v, dir).Code)
	}
	assert.Equal(t, 8, getJSON[listing](t, v, "/_/list?dir=/etcd/kv").Count)
	assert.Equal(t, 0, len(getJSON[listing](t, v, "/_/list?keys=1&dir=/etcd/kv&first=99").Rows))
	for _, bad := range []string{"/_/list?dir=/etcd/kv/a*", "/_/list?dir=/etcd/kv/*:*", "/_/history?path=/etcd/kv/a:*"} {
		assert.Equal(t, http.StatusBadRequest, get(v, bad).Code, bad)
	}
	assert.Equal(t, 3, len(getJSON[recentChanges](t, v, "/_/recent?dir=/etcd/kv/:service:pg:*").Changes))
}

func TestSearchFindsKeysByTheirNames(t *testing.T) {
	v := newKeys(t)
	const leader = "/etcd/kv/:service:pg:leader"
	for query, want := range map[string][]string{
		"keys=1&glob=/service/pg/leader": {leader},
		"keys=1&text=pg/leader":          {leader},
		"keys=1&glob=/**leader**":        {leader},
		"keys=1&glob=/service/*":         {"/service/file", "/etcd/kv/:service:", "/etcd/kv/:service:pg-2"},
		"keys=1&glob=/etcd/about/**":     {"/etcd/about/:service:pg:leader"},
		"glob=/service/**":               {"/service/file"}, // what the deletion of this directory would delete
	} {
		assert.Equal(t, want, rowNames(getJSON[searchResult](t, v, "/_/find?"+query).Files), query)
	}
}
