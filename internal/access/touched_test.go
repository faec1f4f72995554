package access_test

import (
	"strings"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/keyspace"
	"github.com/ha/doozerd/internal/wire"
	"github.com/ha/doozerd/store"
)

// The summary has the names of the keys of all teams, also of deleted ones. A right to all files does not include it.
func TestOnlyReadersOfAllOfCtlSeeTheSummaryOfKeys(t *testing.T) {
	const path, name = keyspace.TouchedPath, "name-of-a-key"
	w := newWorld(t, false)
	w.secrets = []string{"", w.secrets[2], w.grant("all", writes("/")), "ro", "rw"}
	const firstReader = 3
	w.do(keyspace.Op{Kind: keyspace.Put, Range: keyspace.Range{Key: []byte(name)}})
	w.do(keyspace.Op{Kind: keyspace.Delete, Range: keyspace.Range{Key: []byte(name)}})
	tree := w.node.Store().Snapshot()
	body := keyspace.NewSummarizer(keyspace.ParseSummary(nil, nil), tree.Keys(), tree.Keys().Revision()).Step()
	w.node.Request(store.Mutation{Op: store.Set, Path: path, Body: body})
	since := func(r *wire.Request) { r.Rev = new(tree.Rev() + 1) }
	assert.Equal(t, body, w.dial("rw").call(&wire.Request{Verb: wire.Request_WAIT.Enum(), Path: new(path), Rev: new(tree.Rev() + 1)}).Value)
	w.set("/other/file", "ends the streams", "")

	// Each row has true if it shows the file to those who may read it.
	get := func(url string) row { return w.route("", "GET /", url, "") }
	for _, c := range []struct {
		row
		shows bool
	}{
		{w.verb("", wire.Request_GET, path), true},
		{w.verb("", wire.Request_WALK, "/ctl/tou*"), true},
		{w.verb("", wire.Request_WALK, "/**/touched"), true},
		{w.verb("", wire.Request_WATCH, "/ctl/*", since), true},
		{w.past("", `{"path":"/ctl/tou*","span":{}}`), true},
		{get("/_/file?path=" + path), true},
		{get("/_/raw?path=" + path), true},
		{get("/_/files" + path), true},
		{get("/_/history?path=" + path), false},
		{get("/_/list?dir=/ctl"), false},
		{get("/_/files/?export"), false},
		{get("/_/files/ctl?export"), false},
		{get(path), false},
	} {
		for caller := range w.secrets {
			request, answer, _ := c.try(caller)
			isShown := strings.Contains(answer, name) && strings.Contains(request+answer, "touched")
			if caller < firstReader && isShown || caller >= firstReader && c.shows && !isShown {
				t.Errorf("%s %s by caller %d: %.200q", c.name, request, caller, answer)
			}
		}
	}
}
