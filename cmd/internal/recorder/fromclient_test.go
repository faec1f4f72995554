package recorder

import (
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/store"
)

// A joining node tells the id of its cluster before it has installed the tree. Without the origin in that tree, the
// recorder would take its own segment for the data of another cluster.
func TestNodeWithoutItsTreeIsNotDescribed(t *testing.T) {
	c, s := startCluster(t, 10), store.New(10)
	c.shown.Store(s)
	source := clientSource{c.client()}
	d, err := source.Describe(t.Context())
	assert.Equal(t, errChanging, err, d)

	b := store.NewBuilder(store.JumpSize + 1)
	assert.Equal(t, nil, b.Add(store.Event{Rev: store.JumpSize + 1, Op: store.Set, Path: ctl.OriginPath, Body: []byte("FORMER 3\n")}))
	assert.Equal(t, nil, s.Install(b))
	d, err = source.Describe(t.Context())
	assert.T(t, err == nil && d.Origin.Includes("FORMER", 3), d, err)
}
