package peer

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/peer/internal/membership"
)

// changeMembers repeats a change at a node, as doozer member does.
func (r *rig) changeMembers(at, add, remove string) (err error) {
	r.t.Helper()
	r.until("the change is over", 10*time.Second, func() bool {
		err = r.cores[at].ChangeMembers(membership.Change{Add: add, Remove: remove})
		return !errors.As(err, new(membership.Pending))
	})
	return err
}

func TestReplaceMember(t *testing.T) {
	for name, v := range map[string]struct {
		at     string
		before func(*rig)
	}{
		"that runs":        {"A", func(*rig) {}},
		"that is asked":    {"C", func(*rig) {}},
		"that has crashed": {"A", func(r *rig) { r.kill("C") }},
		"that was evicted": {"A", func(r *rig) { r.kill("C"); r.run(2 * rigTimeout) }},
	} {
		t.Run(name, func(t *testing.T) {
			r := founded(t, 3, 3)
			v.before(r)
			r.join("D", "10.0.0.4:1", "A")
			assert.Equal(t, nil, r.changeMembers(v.at, "10.0.0.4:1", "10.0.0.3:1"))
			assert.Equal(t, nil, r.changeMembers("A", "10.0.0.4:1", "10.0.0.3:1"))
			assert.Equal(t, 3, r.cores["A"].Members().Slots())
			assert.Equal(t, 1, *r.cores["A"].Status().Tolerates)
			r.kill("B")
			assert.Equal(t, 0, *r.cores["A"].Status().Tolerates)
			assert.Equal(t, nil, r.set("D", "/a", "x"))
		})
	}
}

func TestRemovedMemberTakesNoSlotUntilItIsAdded(t *testing.T) {
	r := founded(t, 4, 4)
	assert.Equal(t, nil, r.changeMembers("A", "", "10.0.0.4:1"))
	r.cores["C"].Leave()
	r.until("C has left", 10*time.Second, r.cores["C"].Left)
	r.kill("C")
	r.run(time.Second)
	assert.Equal(t, []string{"A", "B"}, r.voters())
	assert.Equal(t, nil, r.changeMembers("A", "10.0.0.4:1", ""))
	assert.Equal(t, []string{"A", "B", "D"}, r.voters())
}

func TestChangesThatAreRefused(t *testing.T) {
	three := founded(t, 3, 3)
	three.kill("C")
	for _, v := range []struct {
		r                 *rig
		add, remove, want string
	}{
		{founded(t, 1, 1), "", "10.0.0.1:1", "last voter"},
		{three, "", "10.0.0.2:1", "no quorum"},
		{three, "10.0.0.2:1", "10.0.0.2:1", "two different hosts"},
		{three, "a\nb:1", "", "no HOST:PORT"},
		{three, "10.0.0.9:1", "10.0.0.2:1", "10.0.0.9:1 to join"},
	} {
		err := v.r.cores["A"].ChangeMembers(membership.Change{Add: v.add, Remove: v.remove})
		assert.T(t, strings.Contains(fmt.Sprint(err), v.want), err)
	}
}

// Without -durable, the list of disks exists once a client has waited for them. The next cluster needs a majority of it.
func TestMemberChangesFollowIntoTheListOfDisks(t *testing.T) {
	r := founded(t, 3, 3)
	r.sync("A", r.rev("A"))
	old := r.storing(threeHosts, "A", "B", "C")
	r.run(4*time.Second, old)
	change := func(add, remove string, reports ...func()) {
		var err error = membership.Pending("")
		for tries := 0; errors.As(err, new(membership.Pending)) && tries < 200; tries++ {
			r.run(100*time.Millisecond, reports...)
			err = r.cores["A"].ChangeMembers(membership.Change{Add: add, Remove: remove})
		}
		assert.Equal(t, nil, err)
	}
	change("", "10.0.0.3:1", old)
	r.run(5*time.Second, old) // the removed host still runs, and all have the former -a
	assert.Equal(t, "10.0.0.1:1 10.0.0.2:1\n", r.file("A", ctl.DisksPath))

	r.join("D", "10.0.0.4:1", "A")
	change("10.0.0.4:1", "10.0.0.2:1", old, func() {
		if r.cores["D"].Writable() { // an observer does not mark a new disk
			r.storing("10.0.0.1:1 10.0.0.4:1", "D")()
		}
	})
	assert.Equal(t, "10.0.0.1:1 10.0.0.4:1\n", r.file("A", ctl.DisksPath))
}

func TestEscapeWithoutDurableGivesUpTheListOfDisks(t *testing.T) {
	r := founded(t, 3, 3)
	r.sync("A", r.rev("A"))
	r.run(4*time.Second, r.storing(threeHosts, "A", "B", "C"))
	r.kill("A", "B")
	r.cores["C"].Escape("SECOND")
	assert.Equal(t, "", r.file("C", ctl.DisksPath))
}
