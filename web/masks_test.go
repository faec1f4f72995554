package web

import (
	"strings"
	"testing"

	"github.com/bmizerany/assert"
)

func TestNamesThatLookLikeSecrets(t *testing.T) {
	for _, p := range strings.Fields("/db_password /a/DB_PASS /apiKey /tls.key /x/AWS_SECRET_ACCESS_KEY /authToken /secrets/db /etcd/kv/:secrets:db /etcd/kv/:a:pwd%") {
		assert.T(t, looksSecret(p), p)
	}
	for _, p := range strings.Fields("/port /bypass /monkey /keyspace /key/size /tokenizer/config /ctl/keeper /etcd/kv/:a:leader") {
		assert.T(t, !looksSecret(p), p)
	}
}

func TestListsHaveNoSecrets(t *testing.T) {
	v := viewOf(t, Config{Node: newTree(t, 10, "/app/db_password", "hunter2", "/app/user", "alice")})
	for _, url := range []string{"/", "/app", "/app/user", "/_/list?dir=/app", "/_/find?text=db", "/_/find?glob=/**"} {
		containsNot(t, get(v, url).Body.String(), "hunter2")
	}
	f := getJSON[fileView](t, v, "/_/file?path=/app/db_password")
	assert.Equal(t, []any{true, "hunter2"}, []any{f.Secret, f.Text})
}
