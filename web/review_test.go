package web

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/backend"
	"github.com/ha/doozerd/internal/copyplan"
	"github.com/ha/doozerd/internal/test/need"
	"github.com/ha/doozerd/internal/test/testnode"
	"github.com/ha/doozerd/peer"
	"github.com/ha/doozerd/store"
)

// A shown has what a reader sees of the directory dir. One command, from the rev first to last, has changed its file a, deleted
// its file new, and created its file b. The directory source is as dir was before.
type shown struct {
	*testing.T
	*View
	source, dir      string
	first, last, ofA int64
}

// reviews has, for each operation, the functions that load a preview and return the fields of its edit.
var reviews = map[string][]func(shown) string{
	"set": {
		func(s shown) string { return fmt.Sprintf(`"path":"%s/a","rev":%d,"value":"mine"`, s.dir, s.ofA) },
		func(s shown) string { return fmt.Sprintf(`"path":"%s/a","rev":%d,"from":%d`, s.dir, s.ofA, s.first-1) },
		func(s shown) string { return fmt.Sprintf(`"path":"%s/new","rev":0,"value":"mine"`, s.dir) },
	},
	"del": {func(s shown) string { return fmt.Sprintf(`"path":"%s/a","rev":%d`, s.dir, s.ofA) }},
	"copy": {func(s shown) string {
		p := getJSON[planPreview](s.T, s.View, "/_/plan?op=copy&from="+s.source+"&to="+s.dir)
		return fmt.Sprintf(`"source":%q,"path":%q,"chosen":%q`, s.source, s.dir, idsOf(p.Changes))
	}},
	"move": {func(s shown) string {
		p := getJSON[planPreview](s.T, s.View, "/_/plan?op=move&from="+s.dir+"&to="+s.dir+"-moved")
		return fmt.Sprintf(`"source":%q,"path":"%[1]s-moved","plan":%q`, s.dir, p.Plan)
	}},
	"deltree": {func(s shown) string {
		p := getJSON[deltreePreview](s.T, s.View, "/_/file?plan=deltree&path="+s.dir)
		return fmt.Sprintf(`"path":%q,"rev":%d,"plan":%q`, s.dir, p.Rev, p.Plan)
	}},
	"undo": {
		func(s shown) string {
			p := getJSON[undoPreview](s.T, s.View, fmt.Sprintf("/_/undo?path=%s&rev=%d", s.dir, s.first-1))
			return fmt.Sprintf(`"path":%q,"from":%d,"chosen":%q`, s.dir, s.first-1, idsOf(p.Changes))
		},
		func(s shown) string {
			p := getJSON[undoPreview](s.T, s.View, fmt.Sprintf("/_/undo?path=%s&command=%d-%d", s.dir, s.first, s.last))
			return fmt.Sprintf(`"path":%q,"command":"%d-%d","plan":%q`, s.dir, s.first, s.last, p.Plan)
		},
	},
	"end": nil, // it names a session, and writes no file of a client
}

func TestNothingUnseenIsWrittenAfterAPreview(t *testing.T) {
	assert.Equal(t, slices.Sorted(maps.Keys(operations)), slices.Sorted(maps.Keys(reviews)), "each operation needs a row in reviews")
	need.Long(t)
	trio := testnode.StartTrio(t)
	ahead, lagging := trio.Nodes[0], trio.Nodes[2]
	v := viewOf(t, Config{Node: lagging, Writer: lagging, CatchUp: backend.CatchUp(lagging)})
	commit := func(build func(*client.Txn)) []int64 { // each on its own connection, so that it is a command of its own
		cl, err := client.Dial(t.Context(), trio.Addrs[0])
		assert.Equal(t, nil, err)
		defer cl.Close()
		txn := cl.Txn()
		build(txn)
		revs, err := txn.Commit(t.Context())
		assert.Equal(t, nil, err)
		return revs
	}
	rivals := map[string]func(txn *client.Txn, dir string){
		"nobody":  nil,
		"changes": func(txn *client.Txn, dir string) { txn.Set(dir+"/a", client.Clobber, []byte("hotfix")) },
		"creates": func(txn *client.Txn, dir string) { txn.Set(dir+"/new", client.Clobber, []byte("hotfix")) },
		"deletes": func(txn *client.Txn, dir string) { txn.Del(dir+"/a", client.Clobber) },
		"renames": func(txn *client.Txn, dir string) {
			txn.Del(dir+"/a", client.Clobber).Set(dir+"/c", client.Missing, nil)
		},
	}
	cases := 0
	for op, previews := range reviews {
		for _, preview := range previews {
			for name, rival := range rivals {
				cases++
				root := fmt.Sprint("/case", cases)
				s := shown{T: t, View: v, source: root + "/s", dir: root + "/d"}
				contents := func() (files []string) {
					assert.Equal(t, nil, backend.CatchUp(ahead)(t.Context()))
					for f := range filesOf(ahead.Store().Snapshot(), root) {
						files = append(files, fmt.Sprint(f.Path, f.Rev))
					}
					return files
				}
				commit(func(txn *client.Txn) {
					for _, path := range []string{"/s/a", "/s/new", "/d/a", "/d/new"} {
						txn.Set(root+path, client.Missing, []byte("old"))
					}
				})
				revs := commit(func(txn *client.Txn) {
					txn.Set(s.dir+"/a", client.Clobber, nil).Del(s.dir+"/new", client.Clobber).Set(s.dir+"/b", client.Missing, nil)
				})
				s.ofA, s.first, s.last = revs[0], revs[0], revs[2]
				assert.Equal(t, nil, backend.CatchUp(lagging)(t.Context()))
				fields := preview(s)
				before := contents()
				if rival != nil {
					trio.Lag(func() {
						rev := commit(func(txn *client.Txn) { rival(txn, s.dir) })[0]
						before = contents()
						assert.T(t, lagging.Store().Snapshot().Rev() < rev, "the node must lag")
					})
				}
				status, a := postEdit(t, v, fmt.Sprintf(`{"op":%q,%s}`, op, fields))
				isOfOneFile := op == "set" || op == "del"
				isUnrelated := rival == nil || isOfOneFile && strings.Contains(fields, "/new") != (name == "creates")
				want := map[bool]int{true: http.StatusOK, false: http.StatusConflict}[isUnrelated]
				assert.Equal(t, []any{want, !isUnrelated}, []any{status, slices.Equal(before, contents())}, op, fields, name, a)
			}
		}
	}
}

func TestEditLeavesADeletedFileAway(t *testing.T) {
	tr := newTree(t, 10, "/a", "1", "/a", "2", "/ctl/x", "3")
	tr.del("/a")
	tr.del("/ctl/x")
	v := viewOf(t, Config{Node: tr, Writer: tr})
	for body, want := range map[string]string{
		`{"op":"set","path":"/a","rev":2,"value":"x"}`:     "rev mismatch",
		`{"op":"set","path":"/a","rev":2,"from":1}`:        "rev mismatch",
		`{"op":"set","path":"/ctl/x","rev":3,"value":"x"}`: "rev mismatch",
		`{"op":"del","path":"/a","rev":2}`:                 "this file has already been deleted or renamed",
	} {
		status, a := postEdit(t, v, body)
		assert.Equal(t, []any{http.StatusConflict, want, false}, []any{status, a.Error, a.MayHappen}, body)
	}
}

func TestIDOfAChoiceIsThatOfTheCommand(t *testing.T) {
	tr, v := newStages(t)
	url := copyPreview + "&pin=" + strings.ReplaceAll(idsOf(getJSON[planPreview](t, v, copyPreview).Changes, "/d/host"), " ", "+")
	treeOf := func(root string) copyplan.Tree {
		return copyplan.Tree{Root: root, Files: slices.Collect(filesOf(tr.store.Snapshot(), root))}
	}
	exclusions, _ := copyplan.Exclude([]string{"host"})
	changes, _, err := copyplan.Copy(treeOf("/s"), treeOf("/d"), exclusions, true)
	assert.Equal(t, []any{copyplan.ID(v.config.ClusterID(), changes), nil}, []any{getJSON[map[string]string](t, v, url)["id"], err})
	tr.set("/d/port", "hotfix")
	assert.Equal(t, http.StatusConflict, get(v, url).Code)
}

func TestPageNeitherMergesNorHidesFiles(t *testing.T) {
	tr := newTree(t, 100, "/a/x", "on", "/b/x", "on")
	v := viewOf(t, Config{Node: tr, Writer: tr})
	for request, want := range map[string]string{
		`"op":"move","source":"/a","path":"/b"`:           "/b exists already",
		`"op":"move","source":"/a/x","path":"/b/x"`:       "/b/x exists already",
		`"op":"copy","source":"/a","path":"/etcd/kv/foo"`: "/etcd/kv/foo/x would be no etcd key",
		`"op":"move","source":"/a","path":"/etcd/kv/foo"`: "/etcd/kv/foo/x would be no etcd key",
	} {
		_, a := postEdit(t, v, "{"+request+"}")
		contains(t, a.Error, want)
	}
	rev, _ := tr.store.Snapshot().Stat("/etcd")
	assert.Equal(t, []any{store.Missing, int64(2)}, []any{rev, tr.rev()})
}

// The first transaction of a plain node gives each key a new rev, which is nobody's change.
func TestSaveOfAKeyAtANewNode(t *testing.T) {
	node, _ := testnode.Start(t, peer.Config{})
	v := viewOf(t, Config{Node: node, Writer: node})
	var rev int64
	for range 2 {
		status, a := postEdit(t, v, fmt.Sprintf(`{"op":"set","path":"/etcd/kv/a","rev":%d}`, rev))
		assert.Equal(t, http.StatusOK, status, a)
		rev = a.Rev
	}
}
