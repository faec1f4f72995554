package peer

import (
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/memory"
	"github.com/ha/doozerd/peer/internal/core"
	"github.com/ha/doozerd/store"
)

// An orderTest proposes requests at A in one turn, and records the order of their answers.
type orderTest struct {
	*rig
	proposed int
	answered []string
}

// propose proposes a write of some bytes for a connection, or a barrier if size is 0. The node itself has no connection.
func (o *orderTest) propose(name string, connection chan struct{}, size int) {
	p := core.Proposal{Gone: connection, Done: func(_ store.Event, err error) {
		assert.Equal(o.t, nil, err, name)
		o.answered = append(o.answered, name)
	}}
	if size > 0 {
		p.Mutation = setting("/"+name, strings.Repeat("x", size)).Append(nil)
	}
	if connection != nil {
		p.Held.Count = 1
	}
	o.proposed++
	o.cores["A"].ProposeWith(p)
}

func (o *orderTest) order() []string {
	o.until("all answers", time.Second, func() bool { return len(o.answered) == o.proposed })
	return o.answered
}

func TestSmallRequestsPassTheLargeWritesOfOtherConnections(t *testing.T) {
	o := &orderTest{rig: founded(t, 3, 3)}
	importer, other := make(chan struct{}), make(chan struct{})
	o.propose("before", importer, 1)
	o.propose("large", importer, memory.LargeMessage)
	o.propose("after", importer, 1)
	o.propose("barrier", importer, 0)
	o.propose("other", other, 1)
	o.propose("renewal", nil, 0)
	assert.Equal(t, []string{"before", "other", "renewal", "large", "after", "barrier"}, o.order())

	o.propose("second", other, memory.LargeMessage)
	o.propose("later", importer, 1)
	assert.Equal(t, []string{"later", "second"}, o.order()[6:])
}

// An abandoned value must not replace a later one that was acknowledged.
func TestNoWriteOfAClientPassesAnAbandonedOne(t *testing.T) {
	o := &orderTest{rig: founded(t, 3, 3)}
	first := make(chan struct{})
	o.propose("abandoned", first, memory.LargeMessage)
	close(first)
	o.propose("next", make(chan struct{}), 1)
	o.propose("read", make(chan struct{}), 0)
	o.propose("renewal", nil, 0)
	assert.Equal(t, []string{"read", "renewal", "abandoned", "next"}, o.order())

	o.propose("awaited", make(chan struct{}), memory.LargeMessage)
	o.propose("later", make(chan struct{}), 1)
	assert.Equal(t, []string{"later", "awaited"}, o.order()[4:])
}

func TestManySmallWritesDoNotDelayARenewal(t *testing.T) {
	const size = memory.LargeMessage / 4
	o := &orderTest{rig: founded(t, 3, 3)}
	for range 100 {
		o.propose("write", make(chan struct{}), size)
	}
	o.propose("renewal", nil, 0)
	assert.Equal(t, 3, slices.Index(o.order(), "renewal"))
}

func TestSmallProposalsDoNotWaitForTheRoomOfLargeOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newQueue(MaxProposalBytes)
		large := core.Proposal{Mutation: make([]byte, MaxProposalBytes)}
		assert.Equal(t, nil, q.put(t.Context(), large))
		go func() { _ = q.put(t.Context(), large) }() // it waits until the test ends
		synctest.Wait()

		brief, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		const size = 1 << 10
		small := core.Proposal{Mutation: make([]byte, size)}
		for range MaxProposalBytes / reserveFraction / size {
			assert.Equal(t, nil, q.put(brief, small))
		}
		assert.Equal(t, nil, q.put(brief, core.Proposal{}))
		assert.Equal(t, context.DeadlineExceeded, q.put(brief, small))
		q.release(q.take()[1].Held)
		assert.Equal(t, nil, q.put(t.Context(), small))
	})
}
