package web

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/access"
	"github.com/ha/doozerd/internal/keyspace"
	"github.com/ha/doozerd/store"
)

// revertTo asks for a revert of the present version of a file. more has further fields of the request.
func revertTo(t *testing.T, tr *tree, path string, from int64, more string) (status int, value string) {
	t.Helper()
	rev, _ := tr.store.Snapshot().Stat(path)
	status, _ = postEdit(t, viewOf(t, Config{Node: tr, Writer: tr}), fmt.Sprintf(`{"op":"set","path":%q,"rev":%d,"from":%d%s}`, path, rev, from, more))
	body, _, _ := tr.store.Snapshot().Get(path)
	return status, string(body)
}

// The history moves on while the reader decides. The version before it is still known.
func TestRevertToVersionBeforeHistory(t *testing.T) {
	tr := newTree(t, 3, "/a", "good", "/b", "", "/b", "", "/b", "", "/a", "bad")
	oldest := getJSON[fileHistory](t, viewOf(t, Config{Node: tr}), "/_/history?path=/a").Oldest
	tr.set("/b", "")
	status, value := revertTo(t, tr, "/a", oldest, "")
	assert.Equal(t, []any{http.StatusOK, "good"}, []any{status, value})
}

func TestRevertToVersionThatOnlyThePageHas(t *testing.T) {
	for _, c := range []struct {
		more   string
		status int
		value  string
	}{
		{``, http.StatusGone, "bad"},
		{`,"value":"good"`, http.StatusGone, "bad"},
		{`,"shown":true,"value":"good"`, http.StatusOK, "good"},
		{`,"shown":true,"value":""`, http.StatusOK, ""},
		{`,"shown":true,"hex":true,"value":"00ff"`, http.StatusOK, "\x00\xff"},
		{`,"shown":true,"hex":true,"value":"0"`, http.StatusGone, "bad"},
	} {
		tr := newTree(t, 3, "/a", "good", "/a", "bad", "/b", "", "/b", "", "/b", "", "/b", "")
		status, value := revertTo(t, tr, "/a", 1, c.more)
		assert.Equal(t, []any{c.status, c.value}, []any{status, value}, c.more)
	}
}

// Nobody would release the copy of a lock. But the key of a long lease is data, also after that lease has ended.
func TestRevertBringsNoLockBack(t *testing.T) {
	node, _ := treeWithLocks(t)
	tr := node.tree
	tr.grant(dataLease, 3600)
	tr.putKey("flag", "on", dataLease)
	held := tr.rev()
	tr.end("S")
	tr.end("T")
	for _, id := range []int64{longLease, shortLease, dataLease} {
		tr.del(keyspace.LeasePath(id))
	}
	v := viewOf(t, Config{Node: tr})
	for _, path := range heldPaths {
		versions := getJSON[fileHistory](t, v, "/_/history?path="+path).Versions
		assert.Equal(t, []bool{false, true, false}, []bool{versions[0].Held, versions[1].Held, versions[2].Held}, path)
		for _, more := range []string{"", `,"shown":true,"value":""`} {
			status, _ := revertTo(t, tr, path, held, more)
			assert.Equal(t, http.StatusGone, status, path, more)
		}
	}
	status, _ := revertTo(t, tr, store.SessionDir+"S", held, "")
	assert.Equal(t, http.StatusConflict, status)

	flag := getJSON[fileHistory](t, v, "/_/history?path=/etcd/kv/flag").Versions[1]
	assert.T(t, flag.Leased && !flag.Held)
	status, value := revertTo(t, tr, "/etcd/kv/flag", held, "")
	assert.Equal(t, []any{http.StatusOK, "on"}, []any{status, value})
}

// A user may not read the files of leases, whose ttl tells data from locks.
func TestUserRevertsLeasedDataButNoLock(t *testing.T) {
	tr, _ := treeWithLocks(t)
	tr.grant(dataLease, 3600)
	tr.putKey("flag", "on", dataLease)
	former := tr.rev()
	tr.putKey("flag", "off", dataLease)
	user := access.User{Name: "team", Rules: []access.Rule{{Path: "/etcd", Read: true, Write: true}}}
	token := []string{"Authorization", "Bearer " + user.NewToken()}
	tr.set(access.UserPath(user.Name), string(user.Marshal()))
	v := viewOf(t, Config{Node: tr, Writer: tr, RWSecret: "w", ROSecret: "r"})
	for path, want := range map[string]int{"/etcd/kv/flag": http.StatusOK, "/etcd/kv/lock:1": http.StatusConflict, "/etcd/kv/leader": http.StatusConflict} {
		listed := get(v, "/_/history?path="+path, token...).Body.String()
		assert.Equal(t, want != http.StatusOK, strings.Contains(listed, `"held":true`), listed)
		status, a := postEdit(t, v, fmt.Sprintf(`{"op":"set","path":%q,"rev":%d,"from":%d}`, path, tr.rev(), former), token...)
		assert.Equal(t, want, status, path, a)
	}
}
