package access_test

import (
	"context"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/access"
)

// A slow node may apply a new user long before its barrier passes.
func TestTokenThatArrivesDuringAFailedBarrierIsAccepted(t *testing.T) {
	c := newCluster(t)
	user := access.User{Name: "shop"}
	replaced := user.NewToken()
	token := user.NewToken()
	authority := access.New(access.Config{Store: c.node.Store(), RWSecret: "rw", TryBarrier: func(context.Context) error {
		c.set(access.UserPath(user.Name), string(user.Marshal()), "")
		return context.DeadlineExceeded
	}})
	assert.T(t, !authority.ByNewSecret(t.Context(), token).IsZero(), "the node has refused a token that it knows")
	assert.T(t, authority.ByNewSecret(t.Context(), replaced).IsZero())
}
