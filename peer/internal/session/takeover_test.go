package session

import (
	"errors"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/store"
)

// newClusterLedBy returns the voters A, B and C with a session S, and with a session leader.
func newClusterLedBy(t *testing.T, leader string) *cluster {
	c := newCluster(t, "A", "B", "C")
	c.putInCharge(leader)
	c.open("A", "S")
	c.pass(time.Second, "A", "B", "C")
	return c
}

func (c *cluster) putInCharge(id string) {
	m := store.Mutation{Op: store.Set, Path: store.KeeperPath, Guard: store.Clobber, Body: []byte(id)}
	assert.Equal(c.t, nil, c.apply(m.Append(nil)).Err)
}

// The link between A and C was cut during an import at A. C lagged and stayed the session leader: only B saw the lag, but A was first.
func TestLaggingKeeperIsReplacedIfTheFirstVoterDoesNotHearIt(t *testing.T) {
	c := newClusterLedBy(t, "C")
	b := c.keepers["B"]
	applied := b.config.Applied()
	b.config.AppliedBy = func(string) (uint64, time.Duration) { return applied, 0 }
	c.bind("S", "/lock") // the lag begins
	leaderAfter := func(d time.Duration) string {
		c.pass(d, "B", "C")
		id, _ := b.keeper()
		return id
	}
	assert.Equal(t, "C", leaderAfter(maxLag-scanInterval))
	assert.Equal(t, "B", leaderAfter(2*scanInterval))
}

// The leader C was behind a thin link during an import. Sessions with the shortest ttl ended before C was replaced.
func TestKeeperWithABacklogIsReplacedSooner(t *testing.T) {
	for hasBacklog, want := range map[bool]string{false: "C", true: "B"} {
		c := newClusterLedBy(t, "C")
		b := c.keepers["B"]
		applied := b.config.Applied()
		b.config.AppliedBy = func(string) (uint64, time.Duration) { return applied, 0 }
		b.config.HasBacklog = func(string) bool { return hasBacklog }
		c.bind("S", "/lock")                         // the lag begins
		for _, leader := range []string{"C", want} { // one large write in a LAN is a backlog, too, but only for a moment
			c.pass(scanInterval, "B", "C")
			id, _ := b.keeper()
			assert.Equal(t, leader, id, hasBacklog)
		}
	}
}

// The leader C was killed just after an import. A was first, but lagged, and did not even know that C was the leader.
func TestNobodyWaitsForASuccessorThatLags(t *testing.T) {
	for name, test := range map[string]struct {
		appliedByA uint64
		leader     string
	}{"A keeps up": {7, "C"}, "A lags": {6, "B"}} {
		c := newClusterLedBy(t, "C")
		b := c.keepers["B"]
		applied := map[string]uint64{"A": test.appliedByA, "C": 7}
		b.config.Applied = func() uint64 { return 7 }
		b.config.AppliedBy = func(id string) (uint64, time.Duration) { return applied[id], 0 }
		c.pass(maxLag, "B", "C")
		c.heard = []string{"A", "B"}
		c.pass(scanInterval, "B")
		id, _ := b.keeper()
		assert.Equal(t, test.leader, id, name)
	}
}

// Any progress of the session leader reset its measured lag. So a leader that granted no renewals was not replaced.
func TestLagOfTheKeeperCountsAcrossItsProgress(t *testing.T) {
	c := newClusterLedBy(t, "C")
	b := c.keepers["B"]
	var ours, theirs uint64
	b.scans = nil
	b.config.Applied = func() uint64 { return ours }
	b.config.AppliedBy = func(string) (uint64, time.Duration) { return theirs, 0 }
	for _, theirs = range []uint64{0, 0, 1, 1, 1} { // C lacks instance 2 from the second scan on
		ours++
		c.pass(scanInterval, "B", "C")
	}
	id, _ := b.keeper()
	assert.Equal(t, "B", id)
}

// A voter that lagged did not know for many seconds that it was replaced, and its clients lost their locks.
func TestLaggingKeeperRenewsThroughItsSuccessor(t *testing.T) {
	c := newClusterLedBy(t, "C")
	former := c.keepers["C"]
	former.config.Barrier = func(func(error)) {} // the barrier waits behind the missing instances
	former.config.Store = store.New(10)
	m := store.Mutation{Op: store.Set, Path: store.KeeperPath, Guard: store.Clobber, Body: []byte("C")}
	assert.Equal(t, nil, former.config.Store.Apply(m.Append(nil)).Err)
	c.putInCharge("A")

	var granted time.Duration
	former.Renew("S", func(left time.Duration, err error) {
		assert.Equal(t, nil, err)
		granted = left
	})
	former.Flush()
	assert.Equal(t, 0, len(c.mail), "a session leader first asks nobody else")
	for range (relayAfter + 2*retryInterval) / step {
		c.pass(step, "A", "B", "C")
		former.Flush()
	}
	assert.T(t, granted > 9*time.Second, granted)
}

// Seed 454219564: the leader crashed while all links were full, so the takeover took seconds. Its successor then waited as
// long again for a barrier, and doozer began to end its program.
func TestSlowTakeoverGrantsWithoutAnotherBarrier(t *testing.T) {
	for name, test := range map[string]struct {
		ttl, takes, later time.Duration
		granted           string
	}{
		"slow":            {ctl.DefaultTTL, 2 * time.Second, 0, "8s"},
		"too slow":        {ctl.DefaultTTL, 4 * time.Second, 0, "none"},
		"a later renewal": {ctl.DefaultTTL, time.Second, 1100 * time.Millisecond, "none"},
		"a short ttl":     {6 * time.Second, time.Second, 0, "none"},
	} {
		c := newClusterLedBy(t, "C")
		b := c.keepers["B"]
		b.Open("T", ctl.Session{TTL: test.ttl}, func(_ int64, err error) { assert.Equal(t, nil, err) })
		c.decide()
		b.proposeTakeover()
		b.config.Barrier = func(func(error)) {} // further ones take long
		c.clock += test.takes
		c.decide()
		c.clock += test.later
		assert.Equal(t, test.granted, c.renew("B", "T"), name)
		assert.Equal(t, "none", c.renew("B", "T"), name, "a second short grant would add no time")
	}
}

// In a durable cluster, a barrier fails if no quorum of the disks confirms the epoch.
func TestFailedBarrierOfATakeoverIsNoContact(t *testing.T) {
	c := newClusterLedBy(t, "C")
	b := c.keepers["B"]
	b.config.Barrier = func(done func(error)) { c.queue = append(c.queue, func() { done(errors.New("not confirmed")) }) }
	b.proposeTakeover()
	c.decide()
	leader, _ := b.keeper()
	assert.Equal(t, "B", leader)
	assert.Equal(t, "none", c.renew("B", "S"))
}

// The leader C was killed just after an import. A lagged, but its takeover came before that of B. In a durable cluster, the answer
// to B waited for the disk of A. B made no second attempt meanwhile, and all locks were lost.
func TestLostTakeoverIsRepeatedBeforeItsCommit(t *testing.T) {
	c := newClusterLedBy(t, "C")
	b := c.keepers["B"]
	var attempts [][]byte
	var answers []func(store.Event, error)
	b.config.Propose = func(mutation []byte, done func(store.Event, error)) {
		attempts = append(attempts, mutation)
		answers = append(answers, done)
	}
	b.config.AppliedBy = func(string) (uint64, time.Duration) { return 0, 0 }
	c.heard = []string{"A", "B"}
	c.pass(2*maxLag, "B")
	assert.Equal(t, 1, len(attempts), "an attempt that can still succeed is not repeated")

	c.putInCharge("A")
	lost := c.apply(attempts[0])
	c.pass(scanInterval, "B")
	assert.Equal(t, 2, len(attempts))

	answers[0](lost, nil)
	c.pass(scanInterval, "B")
	assert.Equal(t, 2, len(attempts), "the late answer does not end the second attempt")
	c.apply(attempts[1])
	assert.Equal(t, "10s", c.renew("B", "S"))
}
