package peer

import (
	"strings"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/store"
)

// grant proposes the file of a user at a node, and waits for the result.
func (r *rig) grant(at string) (err error) {
	answered := false
	m := store.Mutation{Op: store.Set, Path: ctl.AccessDir + "/user/a", Guard: store.Clobber}
	r.cores[at].propose(proposal{mutation: m.Append(nil), grants: true, done: func(_ store.Event, failure error) { answered, err = true, failure }})
	r.until("an answer to a grant", 20*time.Second, func() bool { return answered })
	return err
}

func TestEarlierReleasePreventsUsers(t *testing.T) {
	r := founded(t, 2, 3)
	r.tune = func(c *Config) { c.withoutLimit = true }
	r.join("C", "10.0.0.3:1", "A")
	r.until("C is a voter", 10*time.Second, r.areVoters("A", "B", "C"))
	err := r.grant("A")
	assert.T(t, err != nil && strings.Contains(err.Error(), "member C at 10.0.0.3:1 runs a release before 1.3.0"), err)
	assert.Equal(t, false, r.cores["A"].hasUsers())
}

func TestEarlierReleaseCannotJoinWhileThereAreUsers(t *testing.T) {
	r := founded(t, 2, 3)
	assert.Equal(t, nil, r.grant("A"))
	assert.Equal(t, levelUsers, r.cores["A"].Status().Level)
	r.tune = func(c *Config) { c.withoutLimit = true }
	r.join("C", "10.0.0.3:1", "A")
	r.run(time.Second)
	assert.Equal(t, false, r.cores["C"].Joined())
	assert.Equal(t, nil, r.write("A", store.Mutation{Op: store.Del, Path: ctl.AccessDir + "/user/a", Guard: store.Clobber}))
	r.join("D", "10.0.0.4:1", "A")
	r.until("D has joined", 10*time.Second, r.cores["D"].Joined)
}
