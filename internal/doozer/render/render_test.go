package render

import (
	"context"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/doozer/paths"
	"github.com/ha/doozerd/internal/test/testnode"
	"github.com/ha/doozerd/peer"
)

// A template for all files does not read them again for each change in /ctl, where the servers write each second.
func TestRenderIgnoresOtherChanges(t *testing.T) {
	_, addr := testnode.Start(t, peer.Config{})
	cl, err := client.Dial(context.Background(), addr)
	assert.Equal(t, nil, err)
	defer cl.Close()
	set := func(path string) int64 {
		rev, err := cl.Set(context.Background(), path, client.Clobber, nil)
		assert.Equal(t, nil, err)
		return rev
	}

	r := &Renderer{client: cl}
	r.glob, r.has, _ = paths.Subtree("/")
	before := set("/a") // what was rendered
	set("/ctl/x")
	ctx, cancel := context.WithTimeout(context.Background(), 100*time.Millisecond)
	defer cancel()
	assert.NotEqual(t, nil, r.waitForChange(ctx, before, false)) // until ctx ended
	set("/b")
	assert.Equal(t, nil, r.waitForChange(context.Background(), before, false))
}
