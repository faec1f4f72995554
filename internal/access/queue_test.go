package access_test

import (
	"slices"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/access"
	"github.com/ha/doozerd/store"
)

func writesKeys(key, end string) access.Rule {
	return access.Rule{Key: []byte(key), End: []byte(end), Read: true, Write: true}
}

// The queue takes the place of the key KEY.line, and decides who gets KEY. So it needs the rights to both.
func TestRightToKeyIncludesItsQueueAndNoOtherDirectory(t *testing.T) {
	const queue = "/etcd/kv/:db:master.line"
	const place = queue + "/1"
	c := newCluster(t)
	c.set(place, "standby", "")
	for user, row := range map[string]struct {
		rules    []access.Rule
		hasQueue bool
	}{
		"path":          {[]access.Rule{writes("/db")}, true},
		"file":          {[]access.Rule{writes("/etcd/kv/:db:master")}, true},
		"prefix":        {[]access.Rule{writesKeys("/d", "/e")}, true},
		"range":         {[]access.Rule{writesKeys("/db/a", "/db/z")}, true},
		"both-keys":     {[]access.Rule{writesKeys("/db/master", ""), writesKeys("/db/master.line", "")}, true},
		"key-and-range": {[]access.Rule{writesKeys("/db/master", ""), writesKeys("/db/master.line", "/db/master.linez")}, true},
		"only-key":      {[]access.Rule{writesKeys("/db/master", "")}, false},
		"short-range":   {[]access.Rule{writesKeys("/db/a", "/db/master.line")}, false},
		"late-range":    {[]access.Rule{writesKeys("/db/master.a", "/db/z")}, false},
	} {
		rights := c.rights(c.grant(user, row.rules...))
		_, rev, _ := rights.View(c.node.Store().Snapshot()).Get(place)
		got := []bool{rights.MayWrite(place), rights.SeesAll(place), rights.MayLookFor(store.MustParseGlob(queue + "/*")), rev > store.Missing}
		assert.Equal(t, slices.Repeat([]bool{row.hasQueue}, len(got)), got, user)
		for _, other := range []string{
			"/etcd/kv/:db:file/1", "/etcd/kv/:db:file/a.line/1", "/etcd/kv/:db:master.lines/1", "/etcd/kv/:db:master%.line/1",
			"/etcd/kv/:other.line/1", "/etcd/kv/.line/1", "/etcd/about/:db:master.line/1",
		} {
			assert.T(t, !rights.MayWrite(other) && !rights.SeesAll(other) && !rights.MayLook(other), user, other)
		}
	}
	reader := c.rights(c.grant("reader", reads("/db")))
	assert.Equal(t, []bool{true, false}, []bool{reader.SeesAll(place), reader.MayWrite(place)})
}
