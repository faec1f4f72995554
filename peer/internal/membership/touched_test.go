package membership

import (
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/store"
)

// A forged summary could hide changes from etcd's watches. Without a summary, they only get "compacted".
func TestClientsMayDeleteTheSummaryOfKeysButNotWriteIt(t *testing.T) {
	empty := store.New(10).Snapshot()
	for _, path := range []string{"/ctl/touched", "/ctl/touched/a"} {
		assert.NotEqual(t, nil, CheckClientWrite(empty, store.Mutation{Op: store.Set, Path: path}), path)
		assert.Equal(t, nil, CheckClientWrite(empty, store.Mutation{Op: store.Del, Path: path}), path)
	}
	assert.Equal(t, nil, CheckClientWrite(empty, store.Mutation{Op: store.Set, Path: "/ctl/touched2"}))
}
