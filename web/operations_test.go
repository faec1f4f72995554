package web

import (
	"fmt"
	"io/fs"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/internal/keyspace"
	"github.com/ha/doozerd/store"
)

// A reach is what an operation may change.
type reach int

const (
	namedFile reach = iota // one file, even a lock: the reader has named it, and the page has warned
	freeFiles              // only files that no running program holds
	mark                   // the file of a session or a lease. Its locks stay until their holder has stopped
)

// reaches has each operation of the page. In a request, FIRST and FORMER stand for the revs of a command that wrote
// ordinary files at all heldPaths, BEFORE for the rev before it, and NOW for the newest. ALL stands for each change of
// the preview. All run beside live locks.
var reaches = []struct {
	op       string
	reach    reach
	requests []string
}{
	{"set", namedFile, []string{`"path":"/app/master","rev":NOW`}},
	{"del", namedFile, []string{`"path":"/app/master","rev":NOW`}},
	{"set", freeFiles, []string{ // a revert
		`"path":"/app/conf","rev":NOW,"from":FORMER`,
		`"path":"/app/master","rev":NOW,"from":FORMER`,
		`"path":"/app/master","rev":-1,"from":FORMER,"shown":true,"value":""`,
		`"path":"/etcd/kv/lock:1","rev":NOW,"from":FORMER`,
		`"path":"/etcd/kv/leader","rev":NOW,"from":FORMER`,
	}},
	{"copy", freeFiles, []string{
		`"source":"/app","path":"/copy"`,
		`"source":"/etcd/kv","path":"/copy"`,
		`"source":"/app/conf","path":"/app/master"`,
		`"source":"/app/conf","path":"/etcd/kv/leader"`,
		`"source":"/app/master","path":"/copy/master"`,
		`"source":"/plain","path":"/app","chosen":"ALL"`,
		`"source":"/plain","path":"/etcd/kv","chosen":"ALL"`,
	}},
	{"move", freeFiles, []string{
		`"source":"/app/conf","path":"/moved"`,
		`"source":"/app","path":"/copy"`,
		`"source":"/app/master","path":"/copy/master"`,
		`"source":"/etcd/kv","path":"/copy"`,
		`"source":"/plain/master","path":"/app/master"`,
		`"source":"/plain/leader","path":"/etcd/kv/leader"`,
		`"source":"/ctl/session/S","path":"/copy"`,
	}},
	{"deltree", freeFiles, []string{
		`"path":"/app","rev":NOW`,
		`"path":"/app/master","rev":NOW`,
		`"path":"/etcd","rev":NOW`,
		`"path":"/etcd/kv/lock:1","rev":NOW`,
		`"path":"/ctl/session","rev":NOW`,
		`"path":"/ctl/session/S","rev":NOW`,
		`"path":"/ctl/lease","rev":NOW`,
	}},
	{"undo", freeFiles, []string{
		`"path":"/","from":FORMER`,
		`"path":"/","from":BEFORE`,
		`"path":"/","from":BEFORE,"chosen":"ALL"`,
		`"path":"/app/master","from":FORMER`,
		`"path":"/etcd/kv/lock:*","from":BEFORE`,
		`"path":"/","command":"FIRST-FORMER"`,
	}},
	{"end", mark, []string{
		`"path":"/ctl/session/S"`,
		`"path":"/ctl/lease/0000000000000001"`,
		`"path":"/ctl/lease/0000000000000002"`,
	}},
}

const (
	longLease  = 1 // has a lock, which its name gives away
	shortLease = 2
	dataLease  = 3
)

var heldPaths = []string{"/app/master", "/app/master.line/T", "/etcd/kv/lock:1", "/etcd/kv/leader"}

func (tr *tree) do(ops ...keyspace.Op) {
	tr.t.Helper()
	e := tr.store.Apply(keyspace.Do(ops...).Append(nil))
	_, err := e.KeyResult()
	assert.Equal(tr.t, nil, err)
}

func (tr *tree) grant(id, ttl int64) {
	tr.t.Helper()
	tr.do(keyspace.Lease{ID: id, TTL: ttl}.Op(keyspace.Grant))
}

func (tr *tree) putKey(key, value string, lease int64) {
	tr.t.Helper()
	tr.do(keyspace.Op{Kind: keyspace.Put, Range: keyspace.Range{Key: []byte(key)}, Value: []byte(value), Lease: lease})
}

func (tr *tree) rev() int64 { return tr.store.Snapshot().Rev() }

// treeWithLocks returns a tree in which programs hold heldPaths, and a replacer for the revs in reaches.
func treeWithLocks(t *testing.T) (*markingTree, *strings.Replacer) {
	tr := newTree(t, 1000)
	tr.apply(store.RaiseLevel())
	before := tr.rev()
	tr.transact(append([]string{"/app/conf", "/etcd/kv/conf"}, heldPaths...)...)
	former := tr.rev()
	tr.set("/app/conf", "new")
	tr.set("/plain/master", "")
	tr.set("/plain/leader", "")
	tr.open("S", ctl.Session{})
	tr.open("T", ctl.Session{})
	tr.bind("S", "/app/master")
	tr.bind("T", "/app/master.line/T")
	tr.grant(longLease, 3600)
	tr.grant(shortLease, keyspace.ShortTTL)
	tr.putKey("lock/1", "", longLease)
	tr.putKey("leader", "", shortLease)
	return &markingTree{tree: tr}, strings.NewReplacer("BEFORE", fmt.Sprint(before), "FIRST", fmt.Sprint(before+1), "FORMER", fmt.Sprint(former), "NOW", fmt.Sprint(tr.rev()))
}

func TestEachOperationSaysWhatItMayChange(t *testing.T) {
	listed := map[string]bool{}
	for _, row := range reaches {
		listed[row.op] = len(row.requests) > 0
	}
	assert.Equal(t, slices.Sorted(maps.Keys(operations)), slices.Sorted(maps.Keys(listed)), "each operation needs a row in reaches")

	// The scripts have no other way to write.
	scripts, _ := fs.Glob(embedded, "assets/*.js")
	for _, name := range scripts {
		text, _ := embedded.ReadFile(name)
		for _, op := range regexp.MustCompile(`\bop: "(\w+)"`).FindAllSubmatch(text, -1) {
			assert.T(t, listed[string(op[1])], name, string(op[1]))
		}
		for _, request := range regexp.MustCompile(`.*method: "(POST|PUT|DELETE)".*`).FindAllString(string(text), -1) {
			assert.T(t, strings.Contains(request, `"/_/edit"`) || strings.Contains(request, `"/_/syntax"`), name, request)
		}
	}
}

func TestOnlyAWriteByNameChangesALock(t *testing.T) {
	for _, row := range reaches {
		hasWorked := false
		for _, request := range row.requests {
			t.Run(row.op+" "+request, func(t *testing.T) {
				tr, revs := treeWithLocks(t)
				before := tr.store.Snapshot()
				status, a := sendAsPage(t, viewOf(t, Config{Node: tr, Writer: tr}), row.op, revs.Replace(request))
				assert.T(t, status == http.StatusOK || status == http.StatusConflict, status, a)
				hasWorked = hasWorked || status == http.StatusOK

				var changed []string
				for _, path := range heldPaths {
					was, _ := before.Stat(path)
					is, _ := tr.store.Snapshot().Stat(path)
					copied, _ := tr.store.Snapshot().Stat(strings.NewReplacer("/app", "/copy", "/etcd/kv", "/copy").Replace(path))
					if is != was || copied != store.Missing {
						changed = append(changed, path)
					}
				}
				assert.Equal(t, row.reach == namedFile, len(changed) > 0, changed)
				assert.Equal(t, row.reach == mark, tr.marked != "")
			})
		}
		assert.T(t, hasWorked, row.op, "needs a request that succeeds")
	}
}

// sendAsPage sends an edit. For an undo or a choice, it gets the preview first.
func sendAsPage(t *testing.T, v *View, op, fields string) (int, editAnswer) {
	t.Helper()
	query := strings.NewReplacer(`"from":`, "rev=", `":"`, "=", `"`, "", ",", "&").Replace(fields)
	switch {
	case op == "undo":
		preview := getJSON[undoPreview](t, v, "/_/undo?"+query)
		if preview.Files == 0 {
			return http.StatusConflict, editAnswer{Error: "nothing to undo"}
		}
		fields = strings.Replace(fields, "ALL", idsOf(preview.Changes), 1) + fmt.Sprintf(`,"plan":%q`, preview.Plan)
	case strings.Contains(fields, "ALL"):
		preview := getJSON[planPreview](t, v, "/_/plan?op=copy&"+strings.NewReplacer("source=", "from=", "path=", "to=").Replace(query))
		fields = strings.Replace(fields, "ALL", idsOf(preview.Changes), 1)
	}
	return postEdit(t, v, fmt.Sprintf(`{"op":%q,%s}`, op, fields))
}

// The margin of a lease is not always a fifth of its ttl, so the page promised an end too early.
func TestShortLeaseIsShownWithItsWholeMargin(t *testing.T) {
	tr, _ := treeWithLocks(t)
	tr.grant(dataLease, 3)
	v := viewOf(t, Config{Node: tr, Writer: tr})
	assert.Equal(t, int64(4100), getJSON[fileView](t, v, "/_/file?sessions=1&path="+keyspace.LeasePath(dataLease)).EndsWithin)
}

func TestOnlyALeaseOfDataEndsAtOnce(t *testing.T) {
	tr, _ := treeWithLocks(t)
	tr.grant(dataLease, 86400)
	tr.putKey("flag", "on", dataLease)
	v := viewOf(t, Config{Node: tr, Writer: tr})
	for path, want := range map[string]time.Duration{
		store.SessionDir + "S": 12 * time.Second, keyspace.LeasePath(longLease): 3612 * time.Second, keyspace.LeasePath(dataLease): 0,
	} {
		assert.Equal(t, want.Milliseconds(), getJSON[fileView](t, v, "/_/file?sessions=1&path="+path).EndsWithin, path)
	}
	status, _ := sendAsPage(t, v, "end", fmt.Sprintf(`"path":%q`, keyspace.LeasePath(dataLease)))
	rev, _ := tr.store.Snapshot().Stat("/etcd/kv/flag")
	assert.Equal(t, []any{http.StatusOK, store.Missing, ""}, []any{status, rev, tr.marked})
}

func TestPreviewOfManyFiles(t *testing.T) {
	tr, _ := treeWithLocks(t)
	tr.set("/app-copy/taken", "")
	v := viewOf(t, Config{Node: tr, Writer: tr, Addr: "db1:8046"})
	const left = "/app/master /app/master.line/T"
	preview := getJSON[deltreePreview](t, v, "/_/file?plan=deltree&path=/app")
	assert.Equal(t, deltreePreview{Rev: tr.rev(), Plan: preview.Plan, Files: 1, First: []string{"/app/conf"}, Left: left}, preview)
	assert.Equal(t, "/app-copy2", getJSON[map[string]string](t, v, "/_/file?plan=copy&path=/app")["target"])
	assert.Equal(t, http.StatusBadRequest, get(v, "/_/file?plan=end&path=/app").Code)

	before := tr.rev()
	for i := range store.MaxChanges + 1 {
		tr.set(fmt.Sprint("/many/", i), "")
		tr.putKey(fmt.Sprint("-it's/", i), "", 0)
	}
	const doozer = "doozer -a 'db1:8046'"
	undo := fmt.Sprintf("/_/undo?rev=%d&path=", before)
	for url, want := range map[string]string{
		"/_/file?plan=deltree&path=/many":  "/many has more than 256 files\n" + doozer + " del -r /many\n",
		"/_/plan?op=copy&from=/many&to=/b": "this copy writes more than 256 files\n" + doozer + " cp /many /b\n",
		"/_/plan?op=move&from=/many&to=/b": "/many has more than 128 files\n" + doozer + " mv /many /b\n",
		undo + "/many":                     fmt.Sprintf("more than 200 files differ\n%s undo /many %d\n", doozer, before),
		undo + "/etcd/kv/-it%2527s:*":      fmt.Sprintf("more than 200 files differ\n%s undo -etcd -- '-it'\\''s/' %d\n", doozer, before),
	} {
		w := get(v, url)
		assert.Equal(t, []any{http.StatusConflict, want}, []any{w.Code, w.Body.String()})
	}
}
