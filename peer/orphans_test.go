package peer

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/peer/internal/core"
	"github.com/ha/doozerd/store"
)

// A client left a partitioned node, repeated its write elsewhere, and deleted the file. The file came back with the node.
func TestWriteOfAClientThatHasLeftDoesNotFollowThePartition(t *testing.T) {
	r := newRig(t)
	r.timeout = time.Minute
	r.settle(3, 3)
	a := r.cores["A"]
	write := func(path string, gone chan struct{}) *error {
		result := new(errPending)
		a.ProposeWith(core.Proposal{Mutation: setting(path, "1").Append(nil), Held: core.Weight{Count: 1}, Gone: gone, Done: func(_ store.Event, err error) { *result = err }})
		r.turn()
		return result
	}
	gone := make(chan struct{})
	r.cut["A"] = true
	orphan, patient := write("/orphan", gone), write("/patient", nil)
	close(gone)
	assert.Equal(t, nil, r.set("B", "/x", "1"))
	r.run(core.QuorumSilence*DefaultFillDelay, a.WithdrawOrphans) // after a longer time, a snapshot may cover both writes
	r.cut["A"] = false
	r.until("an answer", 2*time.Second, func() bool { return *patient != errPending })
	r.run(time.Second)
	assert.T(t, errors.Is(*orphan, ErrOutcomeUnknown), *orphan)
	assert.Equal(t, []any{nil, "1", ""}, []any{*patient, r.file("B", "/patient"), r.file("B", "/orphan")})
}

// A node that is cut off from its clients, too, does not see them leave.
func TestIsolatedNodeWithdrawsWritesOfClientsThatSeemToWait(t *testing.T) {
	r := newRig(t)
	r.timeout = time.Minute
	r.tune = func(c *Config) { c.Engine.MaxInFlight = 2 }
	r.settle(3, 3)
	a := r.cores["A"]
	r.cut["A"] = true
	results := make([]error, 8) // more than a voter sends at a time
	for i := range results {
		results[i] = errPending
		done := func(_ store.Event, err error) { results[i] = err }
		a.ProposeWith(core.Proposal{Mutation: setting("/master", "old").Append(nil), Held: core.Weight{Count: 1}, Done: done})
		r.turn()
	}
	assert.Equal(t, nil, r.set("B", "/master", "new"))
	r.until("A holds writes", 3*time.Second, a.WaitsForMajority)
	r.cut["A"] = false
	r.until("all answers", 3*time.Second, func() bool { return !slices.Contains(results, errPending) })
	r.run(time.Second)
	assert.Equal(t, "new", r.file("B", "/master"))
	assert.Equal(t, false, slices.Contains(results, nil))
}

func TestHeldWriteOfAClientThatHasLeftIsNeverProposed(t *testing.T) {
	r := founded(t, 3, 3)
	s := &running{nodeState: &nodeState{queue: newQueue(1 << 20)}, core: r.cores["A"]}
	results := map[string]error{}
	left, leave := context.WithCancel(t.Context())
	for path, ctx := range map[string]context.Context{"/orphan": left, "/patient": t.Context()} {
		done := func(_ store.Event, err error) { results[path] = err }
		assert.Equal(t, nil, s.queue.put(ctx, core.Proposal{Mutation: setting(path, "1").Append(nil), Done: done}))
	}
	for _, p := range s.queue.take() {
		s.hold(p)
	}
	leave()
	s.takeHeld()
	r.run(time.Second)
	assert.Equal(t, map[string]error{"/orphan": ErrNoMajority, "/patient": nil}, results)
	assert.Equal(t, []string{"", "1"}, []string{r.file("B", "/orphan"), r.file("B", "/patient")})
}

// The heartbeats of a node wait behind its large write in the queue of a router, so it misses its quorum. But the other voters
// tell it that the write is arriving. That takes longer than the write timeout.
func TestLargeWriteOnASlowLinkIsNotWithdrawn(t *testing.T) {
	r := newRig(t)
	r.timeout = time.Minute
	r.tune = func(c *Config) {
		c.Attach, c.Engine.Window = []string{"10.0.0.1:1", "10.0.0.2:1", "10.0.0.3:1"}, 1024
		c.WriteTimeout = time.Second
	}
	r.settle(3, 3)
	a, sentAt := r.cores["A"], r.now+3*time.Second
	block := func() { r.delays = map[string]time.Duration{"A B": sentAt - r.now, "A C": sentAt - r.now} }
	arrive := func() {
		block()
		r.cores["B"].Engine().Arriving("A")
		r.cores["C"].Engine().Arriving("A")
	}
	block()
	result := errPending
	large := setting("/large", strings.Repeat("x", 64<<10)).Append(nil)
	a.ProposeWith(core.Proposal{Mutation: large, Held: core.Weight{Count: 1}, Done: func(_ store.Event, err error) { result = err }})
	r.run(sentAt-r.now-rigTurn, arrive)
	assert.T(t, a.WaitsForMajority())
	assert.T(t, strings.Contains(strings.Join(a.Status().Advice, "\n"), "sending a large value"))
	r.delays = nil
	r.until("an answer", time.Second, func() bool { return result != errPending })
	assert.Equal(t, nil, result)
	assert.Equal(t, uint64(0), a.Counters().Lost)
}

// A write that its client has given up must not take effect long after the write timeout.
func TestOrphanTimesOutDuringAnUpload(t *testing.T) {
	r := newRig(t)
	r.timeout = time.Minute
	r.tune = func(c *Config) {
		c.Attach, c.Engine.Window = []string{"10.0.0.1:1", "10.0.0.2:1", "10.0.0.3:1"}, 1024
		c.WriteTimeout = time.Second
	}
	r.settle(3, 3)
	r.delays = map[string]time.Duration{"A B": 2 * time.Second, "A C": 2 * time.Second}
	gone := make(chan struct{})
	close(gone)
	result := errPending
	large := setting("/large", strings.Repeat("x", 64<<10)).Append(nil)
	done := func(_ store.Event, err error) { result = err }
	r.cores["A"].ProposeWith(core.Proposal{Mutation: large, Held: core.Weight{Count: 1}, Gone: gone, Done: done})
	r.run(1500*time.Millisecond, func() { r.cores["B"].Engine().Arriving("A") })
	assert.Equal(t, ErrNoMajority, result)
}
