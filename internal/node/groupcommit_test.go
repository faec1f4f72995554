package node

import (
	"testing"
	"time"

	"github.com/bmizerany/assert"
)

func TestGroupCommit(t *testing.T) {
	const answeredAt = time.Second
	for _, c := range []struct {
		name                      string
		answers, queued, forDisks int
		after, want               time.Duration
	}{
		{name: "most clients are missing", answers: 20, queued: 1, forDisks: 1, want: GroupDelay},
		{name: "one is missing", answers: 20, queued: 19, forDisks: 19, after: GroupDelay / 2, want: GroupDelay / 2},
		{name: "all are back", answers: 20, queued: 20, forDisks: 20},
		{name: "the others do not come", answers: 20, queued: 1, forDisks: 1, after: GroupDelay + 1},
		{name: "a proposal needs no disk", answers: 20, queued: 5, forDisks: 4},
		{name: "few clients write", answers: minGroup - 1, queued: 1, forDisks: 1},
		{name: "nobody writes", answers: 20},
	} {
		var g groupCommit
		for range c.answers {
			g.answered(answeredAt)
		}
		assert.Equal(t, c.want, g.delay(answeredAt+c.after, queueLength{c.queued, c.forDisks}), c.name)
	}
}

// Answers that keep coming must not keep a write in the queue, and old ones must not add up to a group.
func TestGroupCommitForgetsOldAnswers(t *testing.T) {
	var g groupCommit
	for now := time.Second; now < 2*time.Second; now += GroupDelay / 2 {
		g.answered(now)
		assert.Equal(t, time.Duration(0), g.delay(now, queueLength{1, 1}), now)
	}
}
