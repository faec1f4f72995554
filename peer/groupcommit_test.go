package peer

import (
	"testing"
	"time"

	"github.com/bmizerany/assert"
)

// groupOf returns a group of writes that the node has taken at that time.
func groupOf(writes int, at time.Duration) *groupCommit {
	g := new(groupCommit)
	g.taken(at)
	for range writes {
		g.begun()
	}
	return g
}

func TestGroupCommit(t *testing.T) {
	const takenAt, fast, slow = time.Second, time.Millisecond, 5 * GroupDelay
	for _, c := range []struct {
		name                              string
		writes, answers, queued, forDisks int
		took, after, want                 time.Duration
	}{
		{name: "writes are under way", writes: 20, queued: 1, forDisks: 1, want: GroupDelay},
		{name: "most clients are missing", writes: 20, answers: 20, queued: 1, forDisks: 1, took: fast, want: returnFactor * fast},
		{name: "one is missing", writes: 20, answers: 20, queued: 19, forDisks: 19, took: fast, after: fast, want: (returnFactor - 1) * fast},
		{name: "the disks are slow", writes: 20, answers: 20, queued: 1, forDisks: 1, took: slow, want: GroupDelay},
		{name: "all are back", writes: 20, answers: 20, queued: 20, forDisks: 20, took: fast},
		{name: "a write comes long after a group", writes: 20, answers: 20, queued: 1, forDisks: 1, took: slow, after: GroupDelay},
		{name: "a proposal needs no disk", writes: 20, queued: 5, forDisks: 4},
		{name: "few clients write", writes: minGroup - 2, queued: 1, forDisks: 1},
		{name: "nobody writes", writes: 20},
	} {
		g := groupOf(c.writes, takenAt)
		for range c.answers {
			g.answered(takenAt + c.took)
		}
		assert.Equal(t, c.want, g.delay(takenAt+c.took+c.after, queueLength{c.queued, c.forDisks}), c.name)
	}
}

// Neither disks that do not answer nor writes that keep coming may keep a write in the queue.
func TestGroupCommitEndsItsWait(t *testing.T) {
	const begin, steps = time.Second, 10
	g := groupOf(20, begin)
	for k := range steps + 1 {
		waited := time.Duration(k) * GroupDelay / steps
		assert.Equal(t, GroupDelay-waited, g.delay(begin+waited, queueLength{k + 1, k + 1}), k)
	}
}

// A client that begins to write joins the group, and does not form one of its own.
func TestGroupCommitMergesGroups(t *testing.T) {
	const takenAt, answeredAt = time.Second, time.Second + time.Millisecond
	g := groupOf(minGroup, takenAt)
	assert.T(t, g.delay(takenAt, queueLength{1, 1}) > 0)
	for range minGroup {
		g.answered(answeredAt)
	}
	assert.T(t, g.delay(answeredAt, queueLength{minGroup, minGroup}) > 0)
	assert.Equal(t, time.Duration(0), g.delay(answeredAt, queueLength{minGroup + 1, minGroup + 1}))
}
