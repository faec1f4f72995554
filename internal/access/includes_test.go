package access_test

import (
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/access"
)

// revoke must know that a role of etcd still gives the keys of a path.
func TestARangeOfKeysCanIncludeAPath(t *testing.T) {
	keys := func(key, end string) access.Rule { return access.Rule{Key: []byte(key), End: []byte(end), Write: true} }
	for _, c := range []struct {
		wider    access.Rule
		path     string
		includes bool
	}{
		{access.Rule{Path: "/", Write: true}, "/app", true},
		{access.Rule{Path: "/app/db", Write: true}, "/app", false},
		{access.Rule{Path: "/apple", Write: true}, "/app", false},
		{keys("\x00", "\x00"), "/app", true},
		{keys("/", "0"), "/app", true},
		{keys("/app/", "/app0"), "/app", true},
		{keys("/app/db/", "/app/db0"), "/app", false},
		{keys("/other/", "/other0"), "/app", false},
		{keys("/app/", "/app0"), "/", false},
		{keys("port", ""), "/etcd/kv/port", true},
	} {
		assert.Equal(t, c.includes, c.wider.IncludesKeys(access.Rule{Path: c.path, Write: true}), c)
	}
}
