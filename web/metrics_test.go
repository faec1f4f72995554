package web

import (
	"net/http"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/access"
	"github.com/ha/doozerd/store"
)

// A user without paths may read the metrics, so they must show nothing that clients have stored.
func TestMetricsShowNoStoredPathOrValue(t *testing.T) {
	tr := newTree(t, 100, "/hidden/a", "hidden", "/etcd/kv/:hidden:k", "hidden", store.SessionDir+"S", "owner hidden\naddr hidden\nuser hidden\n")
	tr.apply(store.Mutation{Op: store.Set, Path: "/hidden/lock", Guard: store.Clobber, Body: []byte("hidden"), Session: "S"})
	tr.set(store.SessionDir+"R", reportFile("hidden", "/hidden/a", "hidden"))
	user, other := access.User{Name: "prometheus"}, access.User{Name: "hidden"}
	token := []string{"Authorization", "Bearer " + user.NewToken()}
	tr.set(access.UserPath(user.Name), string(user.Marshal()))
	tr.set(access.UserPath(other.Name), string(other.Marshal()))
	v := viewOf(t, Config{Node: tr, RWSecret: "w", ROSecret: "r", Profile: true})
	for _, url := range []string{filesRoute + "hidden/a", "/debug/pprof/heap"} {
		assert.Equal(t, http.StatusForbidden, get(v, url, token...).Code, url)
	}

	metrics := get(v, "/metrics", token...).Body.String()
	contains(t, metrics, "\ndoozerd_sessions 2\n")
	contains(t, metrics, "\ndoozerd_failure_reports 1\n")
	containsNot(t, metrics, "hidden")

	assert.Equal(t, http.StatusUnauthorized, get(v, "/metrics").Code)
	tr.del(access.UserPath(user.Name))
	assert.Equal(t, http.StatusUnauthorized, get(v, "/metrics", token...).Code)
}
